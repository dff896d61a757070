public import MartletEssentials

/// How far the latest runs of one node have come, by the sequence number of its database.
///
/// Every frame carries the number up to which its sender's disk is synced, and members remember the
/// highest of each run. A node itself records the number at which it has found each run to end. A
/// crash loses nothing that was synced, so a member that remembers more proves a rollback.
///
/// On disk and on the wire: each run's number and sequence number (8 each, big-endian).
public struct RunSequences: Sendable, Equatable {
    /// Ascending by run.
    public private(set) var all: [Run] = []

    public struct Run: Sendable, Equatable {
        public let life: UInt64
        public var sequence: UInt64
    }

    /// The first byte of the control message, which shares the space of `ControlMessage`'s kinds.
    private static let kind: UInt8 = 43

    public init() {}

    public subscript(life: UInt64) -> UInt64? { all.last { $0.life == life }?.sequence }

    /// Forgets the oldest runs beyond `countMax`. Returns whether anything has changed.
    @discardableResult
    public mutating func raise(_ life: UInt64, to sequence: UInt64, countMax: Int) -> Bool {
        if let index = all.lastIndex(where: { $0.life == life }) {
            guard all[index].sequence < sequence else { return false }
            all[index].sequence = sequence
        } else {
            let index = all.firstIndex { $0.life > life } ?? all.count
            all.insert(Run(life: life, sequence: sequence), at: index)
            all.removeFirst(max(0, all.count - countMax))
        }
        return true
    }

    public var encoded: [UInt8] {
        all.reduce(into: []) { bytes, run in
            bytes.appendBigEndian(run.life)
            bytes.appendBigEndian(run.sequence)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodingError) {
        while !reader.isAtEnd {
            all.append(Run(life: try reader.readBigEndian(), sequence: try reader.readBigEndian()))
        }
    }

    /// What each side of a connection sends first about the other, so that a node which was rolled
    /// back learns so before it answers or counts anything there. Empty if nothing is known.
    public var frame: [UInt8] {
        guard !all.isEmpty else { return [] }
        var writer = PeerFrameWriter()
        writer.append(.control([Self.kind] + encoded))
        return writer.take(header: PeerFrameHeader(epoch: 0))
    }

    /// Nil for any other control message.
    public init?(control bytes: [UInt8]) {
        guard bytes.first == Self.kind else { return nil }
        var reader = ByteReader(bytes, in: 1..<bytes.count)
        guard let decoded = try? RunSequences(from: &reader) else { return nil }
        self = decoded
    }
}
