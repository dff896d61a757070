internal import MartletCausality
internal import MartletObjects
internal import MartletRecords

/// A key that has not expired, although this replica has dropped values of it as expired.
struct DroppedValue: Sendable, Hashable {
    /// Leaves out keys that a replica with a slightly faster clock has rightly expired.
    private static let marginMs: UInt64 = 1000

    let key: ObjectKey
    private let dots: [Dot]

    /// Nil if the object lacks nothing.
    init?(of key: ObjectKey, _ object: Object, nowMs: UInt64) {
        guard object.hasDroppedValue, !object.isExpired(nowMs: nowMs + Self.marginMs) else {
            return nil
        }
        (self.key, dots) = (key, object.droppedDots)
    }
}
