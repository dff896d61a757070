internal import MartletEssentials

/// Until when `CLIENT PAUSE` holds, in milliseconds of the cluster clock. It is part of the
/// topology so that a member that restarts or joins is paused too.
public struct PauseDeadlines: Hashable, Sendable {
    public static let lifted = PauseDeadlines(writesMs: 0, allMs: 0)

    public let writesMs: UInt64
    public let allMs: UInt64

    public init(writesMs: UInt64, allMs: UInt64) { (self.writesMs, self.allMs) = (writesMs, allMs) }

    /// As in Redis, a pause never shortens another. Only `lifted` does.
    public func applying(_ change: PauseDeadlines) -> PauseDeadlines {
        guard change != .lifted else { return .lifted }
        return PauseDeadlines(
            writesMs: max(writesMs, change.writesMs), allMs: max(allMs, change.allMs))
    }
}

// On disk and on the wire. Never reorder or reuse.
//
//     the deadline of writes, and that of all commands (2 varints)

extension PauseDeadlines {
    func encode(into bytes: inout [UInt8]) {
        bytes.appendVarint(writesMs)
        bytes.appendVarint(allMs)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        self.init(writesMs: try reader.readVarint(), allMs: try reader.readVarint())
    }
}
