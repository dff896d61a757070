internal import MartletCommands
internal import MartletEssentials
internal import MartletPlacement
internal import MartletRecords

/// What the parts share of the feed of changes.
extension ShardContext {
    /// The first reachable primary: it wakes the key's waiters and announces its expiry.
    mutating func home(of key: ObjectKey) -> NodeNumber? {
        let replicas = routing.replicas(of: key)
        return replicas.nodes.prefix(replicas.primaries).first {
            $0 == routing.node || routing.canReach($0)
        }
    }

    /// Emits a change, unless nobody wants it.
    mutating func emit(_ change: KeyChange, after hold: Hold) {
        guard feed.tracks || !change.events.isEmpty, change.key.database != .system else { return }
        effects.append(.keyChanged(change, after: hold))
    }
}
