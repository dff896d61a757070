internal import MartletEssentials
internal import MartletPlacement

// The format of a partition's way to other replicas. On disk and on the wire, in a topology and in
// a step to the next one. Never reorder or reuse.
//
//     partition (varint), stage + 16 * kind (1)
//     newcomer and leaver (2 each, big-endian; 0 for nobody)
//     epoch at which the stage began (varint)

extension Transfer {
    func encode(into bytes: inout [UInt8]) {
        bytes.appendVarint(UInt64(partition.rawValue))
        bytes.append(stage.rawValue | kind.rawValue << 4)
        bytes.appendBigEndian(newcomer?.rawValue ?? 0)
        bytes.appendBigEndian(leaver?.rawValue ?? 0)
        bytes.appendVarint(since)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        let partition = try reader.readVarint()
        let marks = try reader.readByte()
        guard partition < UInt64(Partitioning.countMax), let stage = Stage(rawValue: marks & 15),
            let kind = Kind(rawValue: marks >> 4)
        else { throw .invalid("transfer") }
        let newcomer = try Self.readParty(from: &reader)
        let leaver = try Self.readParty(from: &reader)
        guard newcomer != leaver else { throw .invalid("transfer source and target") }
        self.init(
            partition: PartitionID(rawValue: UInt16(partition)), newcomer: newcomer,
            leaver: leaver, stage: stage, since: try reader.readVarint(), kind: kind)
    }

    private static func readParty(
        from reader: inout ByteReader
    ) throws(DecodingError) -> NodeNumber? {
        let number = try reader.readBigEndian(UInt16.self)
        return number == 0 ? nil : NodeNumber(rawValue: number)
    }
}
