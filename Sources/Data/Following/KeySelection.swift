internal import MartletCommands
internal import MartletHashSlots

/// The keys that are taken from one source.
public struct KeySelection: Sendable {
    public typealias Slots = [ClosedRange<Int>]

    /// The slots of a server that is not a member of a Redis Cluster.
    public static let allSlots: Slots = [0...slotCount - 1]
    public static let databaseCount = 16

    /// By slot; nil for all.
    private let isOwned: [Bool]?
    private let exclusions: [Glob]

    /// - Parameter exclusions: patterns as for `SCAN`.
    public init(slots: Slots = allSlots, exclusions: [String] = []) {
        var isOwned = [Bool](repeating: false, count: slotCount)
        for slot in slots.lazy.flatMap({ $0.clamped(to: Self.allSlots[0]) }) {
            isOwned[slot] = true
        }
        self.isOwned = slots == Self.allSlots ? nil : isOwned
        self.exclusions = exclusions.map { Glob($0) }
    }

    /// Whether the key is in the source's slots. While a slot migrates, its destination has keys
    /// that are not. They are copied when the slot map has changed.
    public func owns(_ key: [UInt8]) -> Bool { isOwned?[Int(slot(of: key))] ?? true }

    func ownsAny(of slots: ClosedRange<Int>) -> Bool { isOwned?[slots].contains(true) ?? true }

    public func excludes(_ key: [UInt8]) -> Bool { exclusions.contains { $0.matches(key) } }

    func mayExcludeKey(withPrefix prefix: ArraySlice<UInt8>) -> Bool {
        exclusions.contains { $0.mayMatch(prefix: prefix) }
    }

    public func includes(_ key: [UInt8]) -> Bool { owns(key) && !excludes(key) }
}
