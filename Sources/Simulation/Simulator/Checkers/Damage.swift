internal import MartletCausality
internal import MartletEngine
internal import MartletObjects
internal import MartletRecords

/// What disks have lost for good: the only excuse for a lost write.
struct Damage {
    enum Cause: Equatable {
        /// It was written and not yet synced.
        case powerLoss
        /// It was synced; its bytes are others now.
        case corruption
        /// The whole disk was put back to an earlier state: the replica answers for nothing that it
        /// lacks.
        case putBack
        /// It had a hint, which may have been needed by who has acknowledged the write.
        case hintPutBack
        /// A bound was reached, and the oldest hints went.
        case eviction
    }

    struct LostRegion {
        let name: String
        /// Whether it had more than half of some partition's replicas.
        let hadMajority: Bool
        let timeNs: UInt64
        /// Its nodes, and the keys that each had. The sets are never iterated.
        fileprivate let nodes: [(node: Int, keys: Set<ObjectKey>)]
    }

    private struct Event {
        var node: Int
        var cause: Cause
        var timeNs: UInt64
    }

    /// Looked up and never iterated.
    private var events: [ObjectKey: [Event]] = [:]
    /// By node: keys whose records were changed behind its back. Never iterated.
    private var corrupted: [Int: Set<ObjectKey>] = [:]
    /// A member that was lost for good, and the keys that it shared with others. Never iterated.
    private var lostMember: (node: Int, keys: Set<ObjectKey>, timeNs: UInt64)?
    private(set) var lostRegion: LostRegion?
    /// When a write of each key was first gone from every disk, after two disks had failed. Never
    /// iterated.
    private var erasedNs: [ObjectKey: UInt64] = [:]
    /// Ascending by time.
    private var corruptions: [(node: Int, timeNs: UInt64)] = []
    /// Nodes that have lost anything.
    private(set) var nodes: Set<Int> = []

    mutating func note(_ key: ObjectKey, node: Int, _ cause: Cause, atNs timeNs: UInt64) {
        nodes.insert(node)
        if cause == .corruption {
            corrupted[node, default: []].insert(key)
            corruptions.append((node, timeNs))
        }
        events[key, default: []].append(Event(node: node, cause: cause, timeNs: timeNs))
    }

    /// Its copy of such a key counts as lost only once another disk loses that key, too.
    mutating func noteLostMember(_ node: Int, keys: [ObjectKey], atNs timeNs: UInt64) {
        lostMember = (node, Set(keys), timeNs)
    }

    /// The same for all nodes of a region.
    mutating func noteLostRegion(
        _ name: String, _ nodes: [Machine], hadMajority: Bool, atNs timeNs: UInt64
    ) {
        lostRegion = LostRegion(
            name: name, hadMajority: hadMajority, timeNs: timeNs,
            nodes: nodes.map { ($0.index, Set($0.disk.keys)) })
    }

    mutating func noteErased(_ key: ObjectKey, atNs timeNs: UInt64) {
        if erasedNs[key] == nil { erasedNs[key] = timeNs }
    }

    func isLost(_ node: Int) -> Bool { lostMember?.node == node }

    /// When the node was lost, or was first restored or corrupted at that time or later.
    func firstFailureNs(of node: Machine, sinceNs: UInt64) -> UInt64? {
        let diskTimes = corruptions.filter { $0.node == node.index }.map(\.timeNs) + node.restoresNs
        let lostNs = [isLost(node.index) ? lostMember?.timeNs : nil, lostRegion?.timeNs]
        return (diskTimes.filter { $0 >= sinceNs } + lostNs.compactMap(\.self)).min()
    }

    func hasCorruption(on node: Int) -> Bool { corrupted[node] != nil }

    func corruptedCount(on node: Int) -> Int { corrupted[node]?.count ?? 0 }

    func wasPutBack(_ key: ObjectKey, on node: Int) -> Bool {
        events[key]?.contains { $0.node == node && $0.cause == .putBack } ?? false
    }

    func hasLostPower(_ key: ObjectKey, on node: Int, sinceNs: UInt64) -> Bool {
        events[key]?.contains { $0.node == node && $0.cause == .powerLoss && $0.timeNs >= sinceNs }
            ?? false
    }

    func isCorrupted(_ key: ObjectKey, on node: Int) -> Bool {
        corrupted[node]?.contains(key) ?? false
    }

    /// When a node first lost a state of the key that it had acknowledged, or shown. A copy that
    /// cannot be read, or was put back, has not answered, and is healed by enough of the others.
    ///
    /// - Parameters:
    ///   - durableOnly: whether nothing is acknowledged before it is synced.
    ///   - outlivesDisk: whether each write was acknowledged by two at least.
    func firstNs(_ key: ObjectKey, durableOnly: Bool, outlivesDisk: Bool) -> UInt64? {
        let first = events[key]?.first { event in
            switch event.cause {
            case .powerLoss: !durableOnly
            case .hintPutBack: true
            case .putBack: !outlivesDisk
            case .corruption, .eviction: false
            }
        }
        return [first?.timeNs, erasedNs[key]].compactMap(\.self).min()
    }

    /// From when on a majority quorum can miss an acknowledged write of the key. A replica that
    /// knows of its loss does not answer, so `tolerated` of those do no harm.
    func firstUnmaskedNs(_ key: ObjectKey, durableOnly: Bool, tolerated: Int) -> UInt64? {
        let isMasked = nodeCount(key, durableOnly: true) <= tolerated
        return events[key]?.first { $0.cause == .powerLoss ? !durableOnly : !isMasked }?.timeNs
    }

    /// Whether the bounds on hints are all that has cost the key a copy.
    func hasOnlyEvictions(of key: ObjectKey) -> Bool {
        events[key]?.allSatisfy { $0.cause == .eviction } != false
            && lostMember?.keys.contains(key) != true
            && lostRegion?.nodes.contains { $0.keys.contains(key) } != true
    }

    /// How many nodes have lost a state of the key since then.
    ///
    /// - Parameter durableOnly: counts only what was lost after it had been synced.
    func nodeCount(_ key: ObjectKey, sinceNs: UInt64 = 0, durableOnly: Bool = false) -> Int {
        var nodes: [Int] = []
        for event in events[key] ?? [] where event.timeNs >= sinceNs {
            if durableOnly, event.cause == .powerLoss { continue }
            if !nodes.contains(event.node) { nodes.append(event.node) }
        }
        if !nodes.isEmpty, let lostRegion, lostRegion.timeNs >= sinceNs {
            nodes += lostRegion.nodes.filter { $0.keys.contains(key) && !nodes.contains($0.node) }
                .map(\.node)
        }
        guard !nodes.isEmpty, let lostMember, lostMember.timeNs >= sinceNs,
            lostMember.keys.contains(key), !nodes.contains(lostMember.node)
        else { return nodes.count }
        return nodes.count + 1
    }
}

extension Scene {
    /// Whether a disk has lost a state of the key that it may have acknowledged.
    func hasLostAcknowledgedCopy(of key: ObjectKey) -> Bool {
        damage.nodeCount(key, durableOnly: cluster.options.acknowledgesDurable) > 0
    }

    /// Whether as many disks have lost the key since the write began as had to acknowledge it.
    func hasLostQuorum(of operation: History.Operation) -> Bool {
        guard !damage.hasOnlyEvictions(of: operation.key) else { return false }
        // A key may have had fewer replicas when it was written than in the end.
        let counts = cluster.epochs.replicaCounts(of: operation.key, since: operation)
        let required = operation.consistency.bounded(by: counts.lowerBound)
        func lost(durableOnly: Bool) -> Int {
            damage.nodeCount(
                operation.key, sinceNs: operation.startedNs, durableOnly: durableOnly)
        }
        if cluster.options.acknowledgesDurable {
            return lost(durableOnly: true) >= required.w
        }
        let isSyncedAway = required.dw == 0 || lost(durableOnly: true) >= required.dw
        return isSyncedAway && lost(durableOnly: false) >= required.w
    }

    /// Whether a replica may lack the write because of its disk. An earlier power loss cannot be
    /// the cause, but earlier corruption or a restore can.
    func mayHaveLostCopy(of write: History.Operation) -> Bool {
        damage.nodeCount(write.key, sinceNs: write.startedNs) > 0
            || damage.nodeCount(write.key, durableOnly: true) > 0
    }

    /// A disk has just lost a state of the key.
    func noteDamage(of key: ObjectKey, on node: Int, _ cause: Damage.Cause) {
        damage.note(key, node: node, cause, atNs: cluster.timeNs)
        noteErasure(of: key)
    }

    /// Notes it if several disks together have taken the last copy of an acknowledged write.
    func noteErasure(of key: ObjectKey) {
        guard damage.nodeCount(key, durableOnly: true) > 1 else { return }
        let contexts = cluster.members.compactMap { cluster.known(key, by: $0.index)?.context }
        let isErased = history.operations(on: key).contains { write in
            guard write.isAcknowledged, flushes.fate(of: write) != .flushed else { return false }
            // A write without a value of its own is known only by when it was made.
            let dots =
                write.value.map { cluster.ledger.dots(of: $0, key) }
                ?? madeSinceFlush(of: key).filter { dot in
                    let madeNs = cluster.ledger.fact(key, dot)?.origin.timeNs ?? 0
                    return write.startedNs <= madeNs && madeNs <= write.endedNs ?? 0
                }
            return dots.contains { dot in !contexts.contains { $0.contains(dot) } }
        }
        if isErased { damage.noteErased(key, atNs: cluster.timeNs) }
    }
}
