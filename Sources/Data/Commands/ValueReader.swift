internal import MartletObjects
internal import MartletRESP

/// Reads the whole values of a multi-key command's sources, a few at a time: hundreds of large
/// values need not be in memory together.
struct ValueReader: Sendable {
    /// The first batch, whose sizes are unknown.
    private static let keysAtFirst = 4
    private static let keysAtOnceMax = 1024
    /// Of one batch, if its values are no larger than the earlier ones.
    private static let bytesAtOnceMax = 1 << 20

    private var unread: ArraySlice<[UInt8]>
    /// The size of the largest value so far; nil before the first batch.
    private var largest: Int?

    init(_ keys: [[UInt8]]) { unread = keys[...] }

    /// The requests for the next keys; nil after the last.
    mutating func next(keysMax: Int = .max) -> MultiKeyPlan.Step? {
        guard !unread.isEmpty else { return nil }
        let count = largest.map { min(Self.keysAtOnceMax, Self.bytesAtOnceMax / $0) }
        let batch = unread.prefix(max(1, min(keysMax, count ?? Self.keysAtFirst)))
        unread = unread.dropFirst(batch.count)
        return .each(Array(batch), Operation("martlet.read"))
    }

    /// Leaves out the next key.
    mutating func skip() { unread = unread.dropFirst() }

    /// The bytes of the values in replies to `next`.
    static func size(of replies: [Reply]) -> Int {
        replies.reduce(0) { $0 + (ValueTransfer.Snapshot($1)?.bytes.count ?? 0) }
    }

    /// The value in a reply to `next`; nil for an absent key.
    mutating func value(in reply: Reply) throws(CommandFailure) -> Value? {
        let snapshot = ValueTransfer.Snapshot(reply)
        largest = max(largest ?? 1, snapshot?.bytes.count ?? 0)
        return try snapshot?.value()
    }
}
