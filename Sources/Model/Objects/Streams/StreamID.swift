internal import MartletEssentials

/// The ID of a stream entry: a time in milliseconds and a sequence number.
public struct StreamID: Sendable, Hashable, Comparable, CustomStringConvertible {
    public static let zero = StreamID(ms: 0, sequence: 0)
    public static let max = StreamID(ms: .max, sequence: .max)
    /// The size of `bytes`.
    public static let size = 16

    public var ms: UInt64
    public var sequence: UInt64

    public init(ms: UInt64, sequence: UInt64) {
        self.ms = ms
        self.sequence = sequence
    }

    /// Reads the last 16 bytes.
    public init(bytes: ArraySlice<UInt8>) {
        let bytes = bytes.suffix(Self.size)
        ms = bytes.dropLast(8).reduce(0) { $0 << 8 | UInt64($1) }
        sequence = bytes.suffix(8).reduce(0) { $0 << 8 | UInt64($1) }
    }

    /// Big-endian, so that they sort like the IDs.
    public var bytes: [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendBigEndian(ms)
        bytes.appendBigEndian(sequence)
        return bytes
    }

    public var description: String { "\(ms)-\(sequence)" }

    public var successor: StreamID? {
        guard self != .max else { return nil }
        return StreamID(ms: sequence == .max ? ms + 1 : ms, sequence: sequence &+ 1)
    }

    public var predecessor: StreamID? {
        guard self != .zero else { return nil }
        return StreamID(ms: sequence == 0 ? ms - 1 : ms, sequence: sequence &- 1)
    }

    public static func < (left: StreamID, right: StreamID) -> Bool {
        (left.ms, left.sequence) < (right.ms, right.sequence)
    }
}
