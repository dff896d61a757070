import MartletEssentials
import MartletPlacement
import Testing

@testable import MartletMembership

/// Plans while a member is down: refused, waiting, or aborted.
@Suite struct AbortTests {
    struct Case: Sendable, CustomTestStringConvertible {
        let testDescription: String
        let members: Int
        let change: TopologyChange
        let victim: Int
    }

    private static let prefix = Array("k:".utf8)
    private static let cases = [
        Case(
            testDescription: "leave, another dies", members: 3, change: .leave(description(3).id),
            victim: 2),
        Case(
            testDescription: "leave, the leaver dies", members: 4,
            change: .leave(description(3).id), victim: 3),
        Case(testDescription: "third joins", members: 2, change: .join(description(3)), victim: 3),
        Case(testDescription: "fourth joins", members: 3, change: .join(description(4)), victim: 4),
        Case(
            testDescription: "join, another dies", members: 3, change: .join(description(4)),
            victim: 1),
        Case(testDescription: "more replicas", members: 4, change: .replicate(n: 4), victim: 2),
        Case(
            testDescription: "keyspace n", members: 3,
            change: .setKeyspace(prefix: prefix, Quorums(), n: .number(2)), victim: 2),
    ]

    /// Takes all steps that the other members allow, and returns every topology on the way.
    @discardableResult
    private func settle(_ walk: inout Walk, without victim: Int) throws -> [Topology] {
        var seen = [walk.topology]
        let verified = Array(walk.topology.partitioning.all)
        for _ in 0..<50 {
            let progress = MoveProgress(settledEpoch: walk.topology.epoch, verified: verified)
            let next = walk.topology.movingOn(despite: Silence(absent: [node(victim)])) {
                $0 == node(victim) ? nil : progress
            }
            guard let next else { return seen }
            try walk.take(next)
            seen.append(next)
        }
        Issue.record("the plan never rests")
        return seen
    }

    private func primaries(_ topology: Topology, _ partition: PartitionID) -> [NodeNumber] {
        topology.holding(of: partition).replicas(of: Self.prefix).primaries.sorted()
    }

    @Test(arguments: cases, 1...4)
    func `an abort restores every quorum without the member that is down`(
        one: Case, steps: Int
    ) throws {
        let before = try cluster(one.members)
        var walk = Walk(try before.applying(one.change, clusterIsEmpty: false))
        let hasSeeding = walk.next()?.transfers.contains { $0.stage == .seeding } ?? false
        try walk.take(steps: hasSeeding ? steps : min(steps, 3))
        try walk.steer(.abort)
        let seen = try settle(&walk, without: one.victim)
        let after = walk.topology
        let joint = after.transfers.filter(\.isJoint)
        #expect(joint == [])
        for partition in before.partitioning.all {
            let (was, now) = (primaries(before, partition), primaries(after, partition))
            let down = [was, now].map { row in row.count { $0 == node(one.victim) } }
            #expect(down[1] <= down[0] && now.count - down[1] >= was.count - down[0])
            // Whoever reads other replicas is refused before writes stop going to them.
            guard before.placement.replicas(of: partition).contains(node(one.victim)),
                let stale = seen.last(where: { primaries($0, partition) != now }),
                let joint = seen.last(where: { $0.transfer(of: partition)?.isJoint == true })
            else { continue }
            #expect(joint.fences[partition.index] > stale.epoch)
        }
        try walk.settle()
        #expect(walk.topology.members == before.members)
        #expect(!walk.topology.isMoving)
    }

    @Test func `a replica is added for good only when the whole plan is done`() throws {
        let before = try cluster(2, partitions: 1024)
        var walk = Walk(try before.applying(.join(description(3)), clusterIsEmpty: false))
        try walk.take(steps: 10)
        #expect(walk.topology.partitions(sharedBy: node(3)).count > 512)
        try walk.steer(.abort)
        try settle(&walk, without: 3)
        #expect(walk.topology.placement == before.placement)
        #expect(walk.topology.plan == nil)
    }

    @Test(arguments: cases)
    func `no write needs two quorums for a member that is down from the start`(one: Case) throws {
        var walk = Walk(try cluster(one.members).applying(one.change, clusterIsEmpty: false))
        for topology in try settle(&walk, without: one.victim) {
            let blocked = topology.transfers.filter {
                $0.isJoint && topology.parties(to: $0).contains(node(one.victim))
            }
            #expect(blocked == [])
        }
        #expect(walk.topology.awaitedMembers.contains(node(one.victim)))
    }

    @Test func `a withdrawal waits for a member that is up, but not for ever`() throws {
        var walk = Walk(try cluster(3).applying(.leave(description(3).id), clusterIsEmpty: false))
        try walk.take(steps: 2)
        try walk.steer(.abort)
        let topology = walk.topology
        func progress(_ member: NodeNumber) -> MoveProgress? {
            MoveProgress(settledEpoch: member == node(2) ? 0 : .max)
        }
        #expect(topology.movingOn(progress) == nil)
        let overdue = Silence(overdueEpoch: topology.epoch)
        #expect(
            topology.obstacles(progress, overdue) == [MoveObstacle(.unacknowledged, at: node(2))])
        let next = try #require(topology.movingOn(despite: overdue, progress))
        #expect(Set(next.transfers.map(\.stage)) == [.withdrawn])
    }

    // MARK: The leader

    private func run(
        _ event: AuthorityEvent, _ authority: inout TopologyAuthority
    ) -> [AuthorityEffect] {
        var effects: [AuthorityEffect] = []
        authority.apply(event, now: at(0), into: &effects)
        for case .append(let next) in effects { effects += run(.committed(next), &authority) }
        return effects
    }

    @Test func `the last report of a member that has died does not outrun an abort`() throws {
        var walk = Walk(try cluster(2).applying(.join(description(3)), clusterIsEmpty: false))
        try walk.take(steps: 4)
        var authority = TopologyAuthority(topology: walk.topology, node: node(1), term: 1)
        let settled = MoveProgress(settledEpoch: .max)
        _ = run(.progressed(by: node(3), settled), &authority)
        let abort = TopologyChange.steer(.abort, plan: walk.topology.plan?.number ?? 0)
        _ = run(.proposed(ProposalID(rawValue: 1), abort), &authority)
        for member in 1...2 { _ = run(.progressed(by: node(member), settled), &authority) }
        _ = run(.ticked, &authority)
        #expect(authority.topology.transfers == walk.topology.transfers)
    }

    @Test func `the leader refuses a change that would cost a quorum`() throws {
        var authority = TopologyAuthority(topology: try cluster(3), node: node(1), term: 1)
        authority.absent = [node(2)]
        let id = ProposalID(rawValue: 1)
        var effects = run(.proposed(id, .replicate(n: 2)), &authority)
        for member in [1, 3] {
            effects = run(.progressed(by: node(member), MoveProgress(settledEpoch: 0)), &authority)
        }
        guard case .refuse(id, let reason, _)? = effects.last else {
            Issue.record("not refused: \(effects)")
            return
        }
        #expect(reason.contains("node 2 cannot be reached") && reason.contains("forget --plan 2"))
        #expect(authority.topology.plan == nil)
    }

    @Test(
        arguments: [
            (3, .leave(description(3).id), quorums(), true),
            (3, .leave(description(3).id), quorums(r: .one, w: .one), true),
            (3, .leave(description(2).id), quorums(), false),
            (3, .forget([description(2).id]), quorums(), false),
            (3, .join(description(4)), quorums(), false),
            (3, .split(partitions: 128), quorums(), false),
            (3, .replicate(n: 1), quorums(), true),
            (3, .setKeyspace(prefix: prefix, quorums(), n: .number(2)), quorums(), true),
            (
                3, .setKeyspace(prefix: prefix, quorums(r: .one, w: .one), n: .number(2)),
                quorums(), false
            ),
            (4, .leave(description(3).id), quorums(), false),
            (4, .leave(description(3).id), quorums(w: .all), true),
            (5, .weigh(description(2).id, weight: 300), quorums(), false),
            (5, .weigh(description(2).id, weight: 300), quorums(pr: .all), true),
        ] as [(Int, TopologyChange, Quorums, Bool)])
    func `which changes cost a quorum while node 2 is down`(
        members: Int, change: TopologyChange, quorums: Quorums, isLoss: Bool
    ) throws {
        let before = try cluster(members)
        let after = try before.applying(change, clusterIsEmpty: false)
        let loss = before.quorumLoss(by: after, down: [node(2)], quorums: quorums)
        #expect(loss?.nodes == (isLoss ? [node(2)] : nil))
    }
}
