internal import Causality
internal import Essentials
internal import Membership
internal import PeerProtocol
internal import Placement
internal import Records

/// Whether what this shard holds may be of the past: its node has just started, and its directory
/// may have been put back.
///
/// Once tombstones are purged nothing tells any more that what they stood for was deleted. So a
/// shard that starts asks the other replicas of each partition how far they have purged
/// (`SumTree.cutMs`), and serves nobody before one has answered. Where it is behind, it is compared
/// first, and what is missing there goes (`Exchanges`). Where nobody answers in a second it goes on
/// with what it has: nobody else may have anything.
///
/// Where a partition has a gap the directory is known to be of the past, and so may be those of
/// others: there the one that has purged most is followed, so all have to answer, however long that
/// takes. Meanwhile the partition takes what it is sent, and sends nothing (`Exchanges.pasts`).
///
/// A replica speaks only for the keys that it keeps. So one has to answer who keeps as many of them
/// as anybody; and who keeps fewer, and has purged more, is followed after it.
///
/// Confined to its shard.
struct Freshness: Sendable {
    private struct Doubt: Sendable {
        var partition: PartitionID
        /// Replicas that have said how far they have purged.
        var heard: [NodeNumber] = []
        /// Those that have purged more than this one, and whom it has yet to catch up with.
        var leads: [Lead] = []
        /// The one of them that is followed.
        var lead: Lead?
        var isCatchingUp: Bool { lead != nil }
        /// Nobody doubts it any more.
        var isOver = false
    }

    private static let patienceNs: UInt64 = 1_000_000_000
    /// Until who has not answered is asked again.
    private static let againNs: UInt64 = 5_000_000_000

    /// Ascending by partition. Those that are over go with the last.
    private var doubts: [Doubt] = []
    private var openCount = 0
    private var deadlineNs = UInt64.max
    private var againNs: UInt64 = 0

    /// The shard has started, and holds something of these partitions, or lacks it.
    mutating func begin(
        _ partitions: [PartitionID], _ exchanges: inout Exchanges, _ scope: inout Scope
    ) {
        guard scope.settings.confirmsEpoch, !scope.routing.isAlone,
            scope.bug != .mergesThePast
        else { return }
        let found = partitions.filter {
            // What this node is yet to get is compared in any case.
            place(of: $0) == nil && !scope.routing.others(of: $0).isEmpty
                && scope.routing.primaries(of: $0).contains(scope.routing.node)
        }
        for partition in found { exchanges.pasts[partition] = .unknown }
        doubts = (doubts + found.map { Doubt(partition: $0) }).filter { !$0.isOver }
            .sorted { $0.partition < $1.partition }
        openCount = doubts.count
        deadlineNs = scope.now.monotonicNs + Self.patienceNs
        againNs = scope.now.monotonicNs + Self.againNs
        judge(&scope)
    }

    /// Nobody is served while it matters. What has a gap is not served in any case.
    private func judge(_ scope: inout Scope) {
        scope.isFresh =
            openCount == 0
            || doubts.allSatisfy { $0.isOver || scope.routing.gaps.contains($0.partition) }
    }

    /// Where the partition's doubt is, if there is one.
    private func place(of partition: PartitionID) -> Int? {
        var (low, high) = (0, doubts.count)
        while low < high {
            let middle = (low + high) / 2
            if doubts[middle].partition < partition { low = middle + 1 } else { high = middle }
        }
        let isThere = low < doubts.count && doubts[low].partition == partition
        return isThere && !doubts[low].isOver ? low : nil
    }

    /// The node can be asked.
    func ask(_ node: NodeNumber, _ trees: Trees, _ scope: inout Scope) {
        for doubt in doubts where !doubt.isOver && !doubt.isCatchingUp {
            let partition = doubt.partition
            guard !doubt.heard.contains(node),
                scope.routing.others(of: partition).contains(node)
            else { continue }
            scope.askForCut(of: partition, node, trees)
        }
    }

    /// Those who were ahead have refused to answer: they are asked again, and get their time anew.
    mutating func split(_ split: Split, _ scope: Scope) {
        doubts = doubts.filter { !$0.isOver }.flatMap { doubt in
            split.parts(of: doubt.partition).map { part in
                var doubt = doubt
                doubt.partition = part
                return doubt
            }
        }
        openCount = doubts.count
        againNs = 0
        if deadlineNs < .max { deadlineNs = scope.now.monotonicNs + Self.patienceNs }
    }

    /// A replica has answered.
    ///
    /// - Parameter cutMs: up to which it has purged, if that is further than here.
    mutating func note(
        _ id: UInt64, cutMs: UInt64?, by node: NodeNumber, _ exchanges: inout Exchanges,
        _ objects: inout ObjectStore, _ scope: inout Scope
    ) {
        let name = PartitionName(rawValue: UInt16(truncatingIfNeeded: id >> 32))
        guard let (partition, partitioning) = scope.routing.partitioning.meaning(of: name),
            partitioning == scope.routing.partitioning
        else { return }
        if exchanges.fillings[partition] != nil, place(of: partition) == nil {
            return exchanges.noteCut(of: partition, cutMs, by: node, &objects, &scope)
        }
        guard let place = place(of: partition), !doubts[place].isCatchingUp,
            !doubts[place].heard.contains(node),
            cutMs.map({ $0 <= scope.dots.stampLimit(scope.now).wallMs }) ?? true
        else { return }
        doubts[place].heard.append(node)
        if let cutMs, scope.routing.mayLead(node, partition) {
            doubts[place].leads.append(Lead(peer: node, cutMs: cutMs))
        }
        decide(place, &exchanges, &scope)
    }

    /// Ends the doubt, or begins to catch up, if those have answered who have to.
    private mutating func decide(
        _ place: Int, _ exchanges: inout Exchanges, _ scope: inout Scope
    ) {
        let doubt = doubts[place]
        let partition = doubt.partition
        guard !doubt.isOver, !doubt.isCatchingUp, !doubt.heard.isEmpty else { return }
        let others = scope.routing.others(of: partition)
        func depth(_ nodes: [NodeNumber]) -> Int {
            nodes.filter { scope.routing.mayLead($0, partition) }
                .map { scope.routing.depth(of: partition, with: $0) }.min() ?? .max
        }
        let isKnown =
            scope.routing.gaps.contains(partition)
            ? others.allSatisfy(doubt.heard.contains) : depth(doubt.heard) <= depth(others)
        if isKnown { followNext(place, &exchanges, &scope) }
    }

    /// Catches up with who keeps most, and of those has purged most; ends the doubt for nobody.
    private mutating func followNext(
        _ place: Int, _ exchanges: inout Exchanges, _ scope: inout Scope
    ) {
        let partition = doubts[place].partition
        func rank(_ lead: Lead) -> (Int, UInt64) {
            (scope.routing.depth(of: partition, with: lead.peer), ~lead.cutMs)
        }
        guard let lead = doubts[place].leads.min(by: { rank($0) < rank($1) }) else {
            return end(partition, &exchanges, &scope)
        }
        doubts[place].lead = lead
        exchanges.catchUp(partition, with: lead)
    }

    /// The partition has been compared, and what was purged up to `cutMs` is gone.
    mutating func noteCaughtUp(
        _ partition: PartitionID, cutMs: UInt64, _ exchanges: inout Exchanges, _ scope: inout Scope
    ) {
        guard let place = place(of: partition) else { return }
        doubts[place].leads.removeAll { $0.cutMs <= cutMs }
        followNext(place, &exchanges, &scope)
    }

    /// Nothing of the partition is of the past.
    mutating func end(
        _ partition: PartitionID, _ exchanges: inout Exchanges, _ scope: inout Scope
    ) {
        guard let place = place(of: partition) else { return }
        end(at: place, &exchanges)
        // Many end one after the other.
        if !scope.isFresh { judge(&scope) }
    }

    private mutating func end(at place: Int, _ exchanges: inout Exchanges) {
        doubts[place].isOver = true
        exchanges.pasts[doubts[place].partition] = nil
        openCount -= 1
    }

    /// Called every tick.
    mutating func tick(_ exchanges: inout Exchanges, _ trees: Trees, _ scope: inout Scope) {
        guard openCount > 0 else { return }
        let nowNs = scope.now.monotonicNs
        if nowNs >= deadlineNs {
            deadlineNs = .max
            for place in doubts.indices
            where !doubts[place].isOver && !doubts[place].isCatchingUp
                && !scope.routing.gaps.contains(doubts[place].partition)
            {
                if doubts[place].leads.isEmpty {
                    end(at: place, &exchanges)
                } else {
                    followNext(place, &exchanges, &scope)
                }
            }
            judge(&scope)
        }
        guard nowNs >= againNs else { return }
        againNs = nowNs + Self.againNs
        for place in doubts.indices where !doubts[place].isOver && doubts[place].isCatchingUp {
            let others = scope.routing.others(of: doubts[place].partition)
            guard let lead = doubts[place].lead,
                !scope.routing.canReach(lead.peer) || !others.contains(lead.peer)
            else { continue }
            doubts[place] = Doubt(partition: doubts[place].partition)
            exchanges.pasts[doubts[place].partition] = .unknown
            deadlineNs = nowNs + Self.patienceNs
        }
        // Whose word is waited for may be lost for good by now.
        for place in doubts.indices { decide(place, &exchanges, &scope) }
        for node in exchanges.partners.keys.sorted() { ask(node, trees, &scope) }
    }
}

extension Routing {
    /// Whether what the node lacks of its keys was deleted: not so while it gets more of them.
    fileprivate func mayLead(_ node: NodeNumber, _ partition: PartitionID) -> Bool {
        transfer(of: partition).map { $0.newcomer != node || $0.stage == .serving } ?? true
    }
}

extension Scope {
    /// Asks another replica up to when it has purged the partition. `Freshness` gets the answer.
    mutating func askForCut(of partition: PartitionID, _ node: NodeNumber, _ trees: Trees) {
        let position = routing.partitioning.positions(of: partition).lowerBound
        let question = TreeQuestion.cut(
            position: position.rawValue, cutMs: trees.cutMs(of: partition))
        let id = QuestionKind.freshness.id(
            UInt32(routing.partitioning.name(of: partition).rawValue))
        send(.tree(id: id, question), to: node, about: routing.replicas(of: partition))
    }
}
