public import MartletEssentials

// The format of a placement table. On disk (inside the topology) and on the wire. Never reorder or
// reuse.
//
//     version (1) = 1, or 2 where some partition has fewer replicas than others, or 3 where
//         partitions have been split
//     log2 of the partition count (1)
//     version 3: how often that was doubled since the cluster was founded (1)
//     replicas of a partition (1)
//     node count (varint), then each node's number (2, big-endian), ascending
//     for each partition, for each place: index among these nodes
//         (1 byte where there are at most 256 nodes, else 2, big-endian)
//
// From version 2 on an index as great as the number of nodes stands for nobody, after all others of
// its partition, and fits one byte where there are less than 256 nodes.
//
// A reader takes every version up to its own and refuses newer ones.

extension PlacementTable {
    static let version: UInt8 = 3
    private static let versionWithoutSplits: UInt8 = 2
    private static let versionWithoutVacancies: UInt8 = 1

    /// Whether an index fits one byte.
    private static func isNarrow(_ members: Int, _ version: UInt8) -> Bool {
        members + (version == versionWithoutVacancies ? 0 : 1) <= 256
    }

    public func encode(into bytes: inout [UInt8]) {
        let members = members
        let oldest = hasVacancies ? Self.versionWithoutSplits : Self.versionWithoutVacancies
        let version = partitioning.doublings > 0 ? Self.version : oldest
        bytes.append(version)
        bytes.append(UInt8(partitioning.count.trailingZeroBitCount))
        if version >= 3 { bytes.append(UInt8(partitioning.doublings)) }
        bytes.append(UInt8(replicaCount))
        bytes.appendVarint(UInt64(members.count))
        let numberMax = Int(members.last?.rawValue ?? 0)
        var indices = [UInt16](repeating: 0, count: numberMax + 1)
        for (index, node) in members.enumerated() {
            bytes.appendBigEndian(node.rawValue)
            indices[Int(node.rawValue)] = UInt16(index)
        }
        indices[Int(Self.vacancy.rawValue)] = UInt16(members.count)
        let isNarrow = Self.isNarrow(members.count, version)
        for node in nodes {
            let index = indices[Int(node.rawValue)]
            if isNarrow { bytes.append(UInt8(index)) } else { bytes.appendBigEndian(index) }
        }
    }

    public init(from reader: inout ByteReader) throws(DecodingError) {
        let version = try reader.readByte()
        guard (1...Self.version).contains(version) else { throw .unknownVersion(version) }
        let bits = try reader.readByte()
        let (count, doublings) = (1 << Int(bits), version >= 3 ? Int(try reader.readByte()) : 0)
        guard Partitioning.isValid(count: count), Partitioning.isValid(count: count >> doublings)
        else { throw .invalid("partition count") }
        let partitioning = Partitioning(count: count >> doublings).split(into: count)
        let replicaCount = Int(try reader.readByte())
        guard (1...Self.replicasMax).contains(replicaCount) else { throw .invalid("replicas") }
        let members = try Self.readMembers(from: &reader)
        let isNarrow = Self.isNarrow(members.count, version)
        let total = partitioning.count * replicaCount
        guard reader.remaining >= (isNarrow ? total : 2 * total) else { throw .truncated }
        var nodes: [NodeNumber] = []
        nodes.reserveCapacity(total)
        for offset in 0..<total {
            let index =
                isNarrow ? Int(try reader.readByte()) : Int(try reader.readBigEndian(UInt16.self))
            let start = offset - offset % replicaCount
            if index == members.count, version > 1, offset > start {
                nodes.append(Self.vacancy)
                continue
            }
            guard index < members.count, offset == start || nodes[offset - 1] != Self.vacancy else {
                throw .invalid("node index")
            }
            guard !nodes[start...].contains(members[index]) else {
                throw .invalid("duplicate node in a partition")
            }
            nodes.append(members[index])
        }
        self.init(partitioning: partitioning, replicaCount: replicaCount, nodes: nodes)
    }

    private static func readMembers(
        from reader: inout ByteReader
    ) throws(DecodingError) -> [NodeNumber] {
        let count = try reader.readCount(max: Int(UInt16.max) + 1)
        var members: [NodeNumber] = []
        members.reserveCapacity(count)
        for _ in 0..<count {
            let node = NodeNumber(rawValue: try reader.readBigEndian())
            guard node != vacancy, members.last.map({ $0 < node }) ?? true else {
                throw .invalid("nodes not ascending")
            }
            members.append(node)
        }
        return members
    }
}
