internal import MartletCommands

/// The keys that a transaction in `ordered` mode locks before its commands, and keeps locked.
///
/// Watched keys stay locked from their check to the end, so that no write comes between. To rule
/// out deadlock, locks are taken one at a time in key order. That order must also hold for the
/// locks of the commands, so their keys are included if they sort before a watched one.
struct WatchLocks: Sendable {
    /// A key, and its version if it is watched.
    typealias Key = (key: [UInt8], version: Int64?)

    /// Each lock takes a round trip. With more keys than this, only the watched ones are locked,
    /// all at once, and lock timeouts resolve deadlocks.
    static let orderedMax = 32

    private var keys: ArraySlice<Key> = []
    private var isOneAtATime = true

    init() {}

    init(_ transaction: SlotTransaction) {
        var watched: [Key] = transaction.watches.map { ($0.key, $0.version) }
        watched.sort { $0.key.lexicographicallyPrecedes($1.key) }
        (keys, isOneAtATime) = (watched[...], watched.count <= Self.orderedMax)
        guard let last = watched.last?.key, isOneAtATime,
            transaction.commands.count <= Self.orderedMax * Self.orderedMax
        else { return }
        var all = watched
        for key in transaction.commands.lazy.flatMap({ CommandTable.keys(in: $0.words) })
        where key.lexicographicallyPrecedes(last) && !all.contains(where: { $0.key == key }) {
            all.append((key, nil))
            guard all.count <= Self.orderedMax else { return }
        }
        keys = all.sorted { $0.key.lexicographicallyPrecedes($1.key) }[...]
    }

    /// The keys to lock next; nil when all are locked.
    mutating func next() -> [Key]? {
        guard !keys.isEmpty else { return nil }
        let some = keys.prefix(isOneAtATime ? 1 : keys.count)
        keys = keys.dropFirst(some.count)
        return Array(some)
    }
}
