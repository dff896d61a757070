internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement

/// One read of all members' journals: what each is asked, and the page that their responses make.
struct JournalRound {
    /// Why the cursor may have missed a change.
    struct Resync: Error, Equatable {
        let reason: String
    }

    struct Page {
        var cursor: JournalCursor
        /// Distinct.
        var entries: [JournalEntry] = []
        /// Whether a member that has responded has further entries.
        var hasMore = false
        /// The members that have not responded, if an acknowledged write may be known only to them.
        var missingQuorum: [NodeNumber] = []
    }

    private struct Candidate {
        let timeMs: UInt64
        let member: Int
        let journal: Int
        let position: JournalPosition
        let entry: JournalEntry
    }

    /// Of all responses, unless there are so many members that each would get too few.
    private static let (bytesMax, memberBytesMin) = (4 << 20, 32 << 10)
    /// Fewer entries would not be worth a request.
    private static let memberEntriesMin = 100

    /// The members whose journals a consumer at `node` reads, ascending: those of its home region.
    static func members(of topology: Topology, at node: NodeNumber) -> [NodeNumber] {
        let home = topology.homeRegion(of: node).name
        return topology.activeMembers.filter { $0.region == home && !$0.isWitness }.map(\.number)
    }

    let members: [NodeNumber]
    private let topology: Topology
    private let nowMs: UInt64
    /// It lists all of `members`, and those that have joined after `topology`.
    private var cursor: JournalCursor
    /// Looked up and never iterated.
    private var responses: [NodeNumber: JournalResponse] = [:]

    /// - Parameters:
    ///   - given: nil for `$`.
    ///   - nowMs: the cluster's time, or 0 if this node does not know it.
    init(
        _ given: JournalCursor?, _ stream: ChangeStream, _ topology: Topology, at node: NodeNumber,
        nowMs: UInt64
    ) throws(Resync) {
        (self.topology, self.nowMs) = (topology, nowMs)
        members = Self.members(of: topology, at: node)
        cursor =
            given
            ?? JournalCursor(
                cluster: topology.clusterID, generation: stream.generation, members: [])
        guard cursor.cluster == topology.clusterID else {
            throw Resync(reason: "the cursor is from another cluster, or from before a restore")
        }
        guard cursor.generation == stream.generation else {
            throw Resync(reason: JournalResponse.Gap.newerGeneration.reason(at: node))
        }
        let epoch = cursor.members.map(\.epoch).min() ?? topology.epoch
        guard epoch >= stream.floorEpoch else {
            throw Resync(reason: "members have been removed, and their journals with them")
        }
        let (current, known) = (Set(members), Set(cursor.members.map(\.node)))
        // A region's journals lack the changes from before it had its replicas.
        guard given == nil || topology.regions == Regions() || !current.isDisjoint(with: known)
        else { throw Resync(reason: "the cursor is from another region") }
        cursor.members.removeAll {
            !current.contains($0.node) && topology.standing(of: $0.node) != .unknown
        }
        for node in members where !known.contains(node) {
            let place: JournalCursor.Place = given == nil ? .end : .positions([])
            cursor.members.append(.init(node: node, epoch: epoch, place: place))
        }
        cursor.members.sort { $0.node < $1.node }
    }

    /// A request for each of `members`, which together yield about `count` keys.
    func requests(count: Int) -> [(node: NodeNumber, request: JournalRequest)] {
        let (current, size) = (Set(members), max(1, members.count))
        let entries = (count * min(topology.placement.replicaCount, size) + size - 1) / size
        return cursor.members.filter { current.contains($0.node) }.map { member in
            let request = JournalRequest(
                generation: cursor.generation, place: member.place,
                entriesMax: max(entries, Self.memberEntriesMin),
                bytesMax: max(Self.bytesMax / size, Self.memberBytesMin))
            return (member.node, request)
        }
    }

    mutating func note(_ response: JournalResponse, from node: NodeNumber) {
        responses[node] = response
    }

    var isComplete: Bool { responses.count == members.count }

    /// Takes the oldest entries first, which starves no journal and brings the replicas' entries
    /// for one write into the same page. The cursor also passes entries that are not wanted.
    func page(countMax: Int, isWanted: (JournalEntry) -> Bool) throws(Resync) -> Page {
        invariant(isComplete, "a page before all responses")
        var page = Page(cursor: cursor)
        var positions = [[JournalPosition]?](repeating: nil, count: cursor.members.count)
        var (candidates, missing) = ([Candidate](), [NodeNumber]())
        // Indices of the members that have entries left. Looked up and never iterated.
        var unfinished: Set<Int> = []
        for (index, member) in cursor.members.enumerated() {
            switch responses[member.node] {
            case nil: break
            case .gap(let gap): throw Resync(reason: gap.reason(at: member.node))
            case .unavailable:
                missing.append(member.node)
                if member.place == .end { page.cursor.members[index].place = .since(ms: nowMs) }
            case .slices(let slices):
                positions[index] = slices.map(\.start)
                candidates += Self.candidates(in: slices, of: index)
                if !slices.allSatisfy(\.isExhausted) { unfinished.insert(index) }
            }
        }
        // Looked up and never iterated.
        var taken: Set<JournalEntry> = []
        for next in candidates.sorted(by: { $0.timeMs < $1.timeMs }) {
            // The journal has stopped at an entry for which the page had no room.
            guard positions[next.member]?[next.journal].sequence == next.position.sequence - 1
            else { continue }
            if !taken.contains(next.entry), isWanted(next.entry) {
                guard page.entries.count < countMax else {
                    unfinished.insert(next.member)
                    continue
                }
                taken.insert(next.entry)
                page.entries.append(next.entry)
            }
            positions[next.member]?[next.journal] = next.position
        }
        for case (let index, let reached?) in positions.enumerated() {
            page.cursor.members[index].place = .positions(reached)
            guard !unfinished.contains(index) else { continue }
            page.cursor.members[index].epoch = max(cursor.members[index].epoch, topology.epoch)
        }
        page.hasMore = !unfinished.isEmpty
        if includesQuorum(missing) { page.missingQuorum = missing }
        return page
    }

    /// Their times never decrease within a journal, so a stable sort keeps its order.
    private static func candidates(in slices: [JournalResponse.Slice], of member: Int)
        -> [Candidate]
    {
        var candidates: [Candidate] = []
        for (journal, slice) in slices.enumerated() {
            var timeMs: UInt64 = 0
            for record in slice.records {
                timeMs = max(timeMs, record.timeMs)
                for (index, entry) in record.entries.enumerated() {
                    candidates.append(
                        Candidate(
                            timeMs: timeMs, member: member, journal: journal,
                            position: record.position(after: index + 1), entry: entry))
                }
            }
        }
        return candidates
    }

    /// Whether the nodes are a majority of some journaled key's replicas.
    private func includesQuorum(_ nodes: [NodeNumber]) -> Bool {
        !nodes.isEmpty
            && topology.journaledReplicaCounts.contains { count in
                topology.partitioning.all.contains { partition in
                    let replicas = topology.localReplicas(of: partition, for: nodes[0]).prefix(
                        count)
                    return 2 * replicas.count(where: nodes.contains) > replicas.count
                }
            }
    }
}
