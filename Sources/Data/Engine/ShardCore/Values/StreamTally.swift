// The summary of a streamed SST file, on the wire. Never reorder or reuse. Integers are varints,
// or little endian:
//
//     partitions of the ring, u64 timestamp of the last flush, u64 latest timestamp
//     count of leaves that have keys; each its distance from the leaf before, u64 sum of digests,
//         keys, tombstones
//     the census (see `KeyCensus.encode`)

internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// The Merkle tree and key census of the records streamed into a partition.
public struct StreamTally: Sendable {
    private let partition: PartitionID
    private let partitioning: Partitioning
    private let flushed: Timestamp
    /// Records with later timestamps are rejected.
    var stampLimit: Timestamp
    private(set) var tree: SumTree
    private(set) var census: KeyCensus
    private(set) var latestStamp = Timestamp.zero
    private var lastKey: [UInt8] = []

    init(of partition: PartitionID, scale: Int, _ context: ShardContext) {
        self.partition = partition
        partitioning = context.routing.partitioning
        flushed = context.routing.flushStamp
        stampLimit = context.clock.stampLimit(context.now)
        tree = SumTree(isKnown: true, scale: scale)
        census = KeyCensus(flushed: flushed, nowMs: context.now.wallMs)
    }

    /// Returns the valid records: usually the whole chunk.
    ///
    /// - Parameter step: is called for each record.
    mutating func take(_ chunk: PackedRecords, step: () -> Void = {}) -> PackedRecords {
        let (bytes, leaves) = (chunk.bytes, Segments.count(of: partitioning, scale: tree.scale))
        var sound: [PackedRecords.Place] = []
        var last = lastKey[...]
        for place in chunk.places {
            step()
            // Only whole objects are taken: anti-entropy brings whatever is left out.
            guard let position = RecordKey.position(ofHeadIn: bytes, at: place.key),
                partitioning.partition(of: position) == partition,
                last.lexicographicallyPrecedes(bytes[place.key]),
                let object = try? Object(skimming: bytes, at: place.value), accepts(object)
            else { continue }
            let leaf = Segments.index(of: position, partitioning, scale: tree.scale)
            tree.replace(.none, with: object.digest(at: position), in: leaf, of: leaves)
            census.add(
                object.lifetime, in: RecordKey.database(ofHead: bytes.span.extracting(place.key)))
            last = bytes[place.key]
            sound.append(place)
        }
        lastKey = Array(last)
        guard sound.count < chunk.count else { return chunk }
        var rest = PackedRecords()
        for place in sound {
            rest.append(
                key: bytes.span.extracting(place.key), value: bytes.span.extracting(place.value))
        }
        return rest
    }

    /// Whether a replica would store it as it is.
    private mutating func accepts(_ object: Object) -> Bool {
        let stamp = object.latestStamp
        guard stamp <= stampLimit,
            flushed == .zero || !object.hasEvent(upTo: flushed)
        else { return false }
        latestStamp = max(latestStamp, stamp)
        return true
    }
}

// MARK: SST files

extension StreamTally {
    /// What the receiver of a file would otherwise have to read all its records for.
    var summary: [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendVarint(UInt64(partitioning.count))
        bytes.appendLittleEndian(flushed.rawValue)
        bytes.appendLittleEndian(latestStamp.rawValue)
        let used = tree.leaves.indices.filter { tree[$0] != .zero }
        bytes.appendVarint(UInt64(used.count))
        var next = 0
        for leaf in used {
            bytes.appendVarint(UInt64(leaf - next))
            bytes.appendLittleEndian(tree[leaf].marks)
            bytes.appendVarint(UInt64(tree[leaf].count))
            bytes.appendVarint(UInt64(tree[leaf].tombstones))
            next = leaf + 1
        }
        census.encode(into: &bytes)
        return bytes
    }

    /// The tally of another node's file. Throws unless this node would accept all its records.
    init(
        summary: [UInt8], of partition: PartitionID, scale: Int, _ context: ShardContext
    ) throws(DecodingError) {
        guard scale <= Segments.scaleMax(of: context.routing.partitioning) else {
            throw .invalid("scale")
        }
        self.init(of: partition, scale: scale, context)
        var reader = ByteReader(summary)
        guard try reader.readVarint() == partitioning.count,
            try reader.readLittleEndian(UInt64.self) == flushed.rawValue
        else { throw .invalid("topology") }
        latestStamp = Timestamp(rawValue: try reader.readLittleEndian())
        guard latestStamp <= stampLimit else { throw .invalid("timestamp") }
        let leaves = Segments.count(of: partitioning, scale: scale)
        var next = 0
        for _ in 0..<(try reader.readCount(max: leaves)) {
            let distance = try reader.readVarint()
            let marks = try reader.readLittleEndian(UInt64.self)
            let (keys, tombstones) = (try reader.readVarint(), try reader.readVarint())
            guard distance < leaves - next, keys <= UInt32.max, tombstones <= keys else {
                throw .invalid("leaf")
            }
            let sum = KeySum(marks: marks, count: UInt32(keys), tombstones: UInt32(tombstones))
            tree.set(sum, of: next + Int(distance), of: leaves)
            next += Int(distance) + 1
        }
        try census.add(from: &reader)
        try reader.finish()
    }

    /// Adds the tally of a file. The tree gets the coarser of the two scales.
    mutating func add(_ file: StreamTally) {
        tree = tree.coarsened(to: file.tree.scale)
        let added = file.tree.coarsened(to: tree.scale).leaves
        for (leaf, var sum) in added.enumerated() where sum != .zero {
            sum += tree[leaf]
            tree.set(sum, of: leaf, of: added.count)
        }
        census.add(file.census)
        latestStamp = max(latestStamp, file.latestStamp)
    }
}
