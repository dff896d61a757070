internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement

/// The masters that `CLUSTER SLOTS` shows in cluster mode at one moment, and this node's slots.
struct SlotMap {
    /// What it was computed from.
    let source: RingWatch
    /// Ascending.
    let masters: [NodeNumber]
    /// The positions of which this node is the master: ascending, and not adjacent.
    let own: [ClosedRange<Position>]

    init(_ host: any ClientHost) {
        source = RingWatch(host)
        let topology = host.topology
        var masters: Set<NodeNumber> = []
        var own: [ClosedRange<Position>] = []
        for partition in topology.partitioning.all {
            let replicas = topology.localReplicas(of: partition, for: host.number)
            let reachable = replicas.first { $0 == host.number || host.canReach($0) }
            guard let master = reachable ?? replicas.first else { continue }
            masters.insert(master)
            if master == host.number { own.append(topology.partitioning.positions(of: partition)) }
        }
        self.masters = masters.sorted()
        self.own = Self.union(own)
    }

    /// Sorts ranges, and joins those that overlap or touch.
    static func union(_ ranges: [ClosedRange<Position>]) -> [ClosedRange<Position>] {
        var joined: [ClosedRange<Position>] = []
        for range in ranges.sorted(by: { $0.lowerBound < $1.lowerBound }) {
            guard let last = joined.last,
                range.lowerBound <= last.upperBound
                    || range.lowerBound.rawValue - 1 == last.upperBound.rawValue
            else {
                joined.append(range)
                continue
            }
            joined[joined.count - 1] = last.lowerBound...max(last.upperBound, range.upperBound)
        }
        return joined
    }
}

/// What a connection's client is assumed to know of the slot map, in cluster mode.
///
/// A cluster client scans by asking every master it knows. Nodes never answer `MOVED`, so nothing
/// else makes it learn of a new master, and it would silently miss that master's keys.
struct ClientSlotMap {
    /// The masters when the connection was opened, or was last given the map or told to fetch it.
    private var masters: [NodeNumber]?
    /// This node's positions when the connection was opened, or began its latest scan.
    private var scanned: [ClosedRange<Position>] = []
    /// Whether it has fetched the slot map, or the command table by which clients route keys.
    var isRouting = false
    /// Whether it has fetched the slot map. Other clients fetch the command table too.
    private(set) var wasFetched = false

    /// - Parameter map: nil outside cluster mode.
    init(_ map: SlotMap?) {
        masters = map?.masters
        scanned = map?.own ?? []
    }

    mutating func noteFetched(_ map: SlotMap?) {
        masters = map?.masters
        (isRouting, wasFetched) = (true, true)
    }

    /// Whether the client has to be told to fetch the map: true once for each change that adds a
    /// master.
    ///
    /// Clients give up after a few such errors, and their other connections do not show that they
    /// have fetched the map. So of the connections that never asked for it, only those to the
    /// lowest-numbered master are told, and only when they begin a scan.
    mutating func takeStaleness(_ map: SlotMap, at node: NodeNumber, beginsScan: Bool) -> Bool {
        let known = masters ?? map.masters
        guard isRouting || beginsScan && known.first == node else { return false }
        masters = map.masters
        return !Set(known).isSuperset(of: map.masters)
    }

    /// The positions that a page of `SCAN` covers. A scan keeps those it began with, because their
    /// new master may be unknown to the client or scanned already.
    mutating func positions(_ map: SlotMap, beginsScan: Bool) -> [ClosedRange<Position>] {
        if beginsScan {
            scanned = map.own
        } else if scanned != map.own {
            scanned = SlotMap.union(scanned + map.own)
        }
        return scanned
    }
}

extension ClientSession {
    /// Call before a reply from which the client learns the slot map.
    public func noteFetchedSlotMap() { options.slotMap.noteFetched(desk.slotMap()) }
}
