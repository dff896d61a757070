internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// What the parts share of the feed of changes.
extension ShardContext {
    /// More than the nodes' copies of the cluster clock differ, even on overloaded machines.
    private static let clockLagMsMax: UInt64 = 2000

    /// The primary that wakes the key's waiters and announces its expiry. A local key has one in
    /// each region.
    mutating func home(of key: ObjectKey) -> NodeNumber? {
        let replicas = routing.replicas(of: key)
        return routing.home(among: replicas)
    }

    /// The home among the primaries of all regions.
    mutating func globalHome(of key: ObjectKey) -> NodeNumber? {
        let replicas = routing.allReplicas(of: key)
        return routing.home(among: replicas)
    }

    /// A client may cache a value that is about to expire. The home's invalidation can come before
    /// this read, if its clock is ahead, so this node sends another by its own clock.
    @inline(never)
    mutating func noteRead(of key: ObjectKey, _ object: Object) {
        if injected(.trustsHomeClock) { return }
        // The home may have no timer for it, and the sweeper does not look for fields.
        if let atMs = object.fieldExpiries(aroundMs: ttlClockMs).next {
            readsBeforeExpiry.add(key, deadlineMs: atMs)
        }
        guard case .until(let atMs) = object.lifetime, atMs <= now.wallMs + Self.clockLagMsMax,
            atMs < now.wallMs || home(of: key) != routing.node
        else { return }
        readsBeforeExpiry.add(key, deadlineMs: atMs)
    }

    /// This replica has stored a write that has come from `node`. The coordinator's invalidation of
    /// a local key can overtake its write on the WAN, so each replica sends one to its own region.
    @inline(__always)
    mutating func noteArrival(of key: @autoclosure () -> ObjectKey, from node: NodeNumber) {
        guard feed.tracks, routing.regions.isRemote(node), case let key = key(), isLocal(key) else {
            return
        }
        emit(KeyChange(key: key, events: [], isRegional: true), after: .none)
    }

    func isLocal(_ key: ObjectKey) -> Bool {
        routing.regions.areSeveral && routing.regions.reach(of: key).region != nil
    }

    /// Emits a change, unless nobody wants it.
    mutating func emit(_ change: KeyChange, after hold: Hold) {
        guard feed.tracks || !change.events.isEmpty, change.key.database != .system else { return }
        effects.append(.keyChanged(change, after: hold))
    }
}
