import MartletEssentials
import MartletPlacement
import Testing

@testable import MartletMembership

/// Adding, removing and losing regions, and the stages of a change of scope. `Walk` checks every
/// step, and that it survives encoding.
@Suite struct RegionTests {
    private let queue = Array("queue:".utf8)

    private func member(_ index: Int, in region: String, isWitness: Bool = false)
        -> MemberDescription
    {
        var member = description(index)
        member.site = Site(region: region, isWitness: isWitness)
        return member
    }

    /// Members 1 to 4 store the data in "eu"; 5 to 7 wait in "us", and 8 is a witness.
    private func beforeAdding() throws -> Walk {
        var topology = Topology.founded(
            by: description(1), clusterID: clusterID, n: 3, partitions: 64)
        for index in 2...4 {
            topology = try topology.applying(.join(description(index)), clusterIsEmpty: true)
        }
        var walk = Walk(topology)
        try walk.stage(.region(.rename(Region.defaultName, to: "eu")))
        for index in 5...7 { try walk.stage(.join(member(index, in: "us"))) }
        try walk.stage(.join(member(8, in: "third", isWitness: true)))
        #expect(walk.topology.placement == topology.placement && !walk.topology.isMoving)
        return walk
    }

    private func run(_ change: TopologyChange, _ walk: inout Walk) throws {
        try walk.stage(change)
        try walk.steer(.commit)
        try walk.settle()
        #expect(!walk.topology.isMoving)
    }

    private func twoRegions() throws -> Walk {
        var walk = try beforeAdding()
        try run(.region(.add("us", defaultScope: .local)), &walk)
        return walk
    }

    private func regionsOfReplicas(_ topology: Topology) -> Set<[String?]> {
        Set(
            topology.partitioning.all.map {
                topology.placement.replicas(of: $0).map { topology.member($0)?.region }
            })
    }

    private func refusal(of change: TopologyChange, by topology: Topology) -> String {
        do {
            _ = try topology.applying(change, clusterIsEmpty: false)
            return ""
        } catch {
            return error.description
        }
    }

    @Test func `a second region gets n replicas, and nothing moves in the first`() throws {
        let (before, after) = (try beforeAdding().topology, try twoRegions().topology)
        #expect(regionsOfReplicas(after) == [["eu", "eu", "eu", "us", "us", "us"]])
        for partition in after.partitioning.all {
            #expect(
                Set(after.localReplicas(of: partition, for: node(1)))
                    == Set(before.placement.replicas(of: partition)))
        }
        #expect(after.scope(of: queue) == .local)
    }

    @Test func `a region forwards until its plan has ended, and a witness always`() throws {
        var walk = try beforeAdding()
        try walk.stage(.region(.add("us", defaultScope: .local)))
        try walk.steer(.commit)
        try walk.take(steps: 6)
        #expect(walk.topology.homeRegion(of: node(5)).name == "eu")
        try walk.settle()
        #expect(walk.topology.homeRegion(of: node(5)).name == "us")
        #expect(walk.topology.homeRegion(of: node(8)).name == "eu")
    }

    @Test(arguments: [0, 2, 7, 12])
    func `an aborted region keeps its members, and no data`(steps: Int) throws {
        var walk = try beforeAdding()
        try walk.stage(.region(.add("us", defaultScope: .local)))
        try walk.steer(.commit)
        try walk.take(steps: steps)
        try walk.steer(.abort)
        try walk.settle()
        #expect(regionsOfReplicas(walk.topology) == [["eu", "eu", "eu"]])
        #expect(walk.topology.members.count == 8 && !walk.topology.regions.areSeveral)
    }

    @Test(arguments: [0, 3, 8])
    func `an aborted removal fills the region again before it serves`(steps: Int) throws {
        var walk = try twoRegions()
        try walk.stage(.region(.remove("us")))
        try walk.steer(.commit)
        try walk.take(steps: steps)
        try walk.steer(.abort)
        try walk.settle()
        // Writes have not waited for it meanwhile, so the replicas that it has kept are compared.
        for _ in ScopeChange.Stage.allCases {
            #expect(walk.topology.regions["us"]?.state == .joining)
            try walk.take(walk.topology.advancingScopes())
            try walk.settle()
        }
        #expect(regionsOfReplicas(walk.topology) == [["eu", "eu", "eu", "us", "us", "us"]])
        #expect(walk.topology.regions["us"]?.state == .serving)
    }

    @Test(arguments: [false, true])
    func `the first region can be removed, or forgotten`(isLost: Bool) throws {
        var walk = try twoRegions()
        let ids = (1...4).map { description($0).id }
        try run(isLost ? .forget(ids) : .region(.remove("eu")), &walk)
        #expect(regionsOfReplicas(walk.topology) == [["us", "us", "us"]])
        #expect(walk.topology.members.map(\.number) == (5...8).map(node))
        #expect(walk.topology.regions.all.map(\.name) == ["us"])
    }

    @Test func `a replica is replaced within its region`() throws {
        var walk = try twoRegions()
        try walk.stage(.join(member(9, in: "us")))
        try walk.stage(.leave(description(2).id))
        try walk.steer(.commit)
        while let next = walk.next() {
            try walk.take(next)
            for transfer in next.transfers {
                let regions = [transfer.newcomer, transfer.leaver].map {
                    $0.flatMap(next.member)?.region
                }
                #expect(regions[0] == regions[1])
            }
        }
        #expect(regionsOfReplicas(walk.topology) == [["eu", "eu", "eu", "us", "us", "us"]])
    }

    @Test func `changes that regions rule out are refused with their reason`() throws {
        let (one, two) = (try beforeAdding().topology, try twoRegions().topology)
        let cases: [(TopologyChange, Topology, String)] = [
            (.region(.add("us", defaultScope: nil)), one, "choose the default scope"),
            (.region(.add("third", defaultScope: .local)), one, "no member can store data"),
            (.region(.add("a b", defaultScope: .local)), one, "a region name must be"),
            (.region(.remove("eu")), one, "the only one that stores data"),
            (.region(.rename("eu", to: "us")), two, "already a region us"),
            (.join(description(9)), two, "start the node with '--region'"),
            (.replicate(n: 4), two, "region us will have only 3"),
            (.setKeyspace(prefix: queue, quorums(), n: .number(2)), two, "its own n"),
            (.setKeyspace(prefix: queue, quorums(r: .each)), two, "only 'w' can be EACH"),
            (.replace(description(1).id, by: description(5).id), two, "the same region"),

        ]
        for (change, topology, reason) in cases {
            #expect(refusal(of: change, by: topology).contains(reason), "\(change)")
        }
    }

    @Test func `reads switch their scope last, and writes need every region throughout`() throws {
        var walk = try twoRegions()
        try walk.stage(.setKeyspace(prefix: queue, quorums(), scope: .scope(.global)))
        for scope in [Scope.local, .local, .global] {
            let rules = ScopeRules(walk.topology)
            #expect(rules.access(to: queue, in: .zero) == (scope, true))
            #expect(rules.access(to: [0x61], in: .zero) == (.local, false))
            #expect(walk.topology.scopeChangeAwaits { _ in nil } == (1...7).map(node))
            try walk.take(walk.topology.advancingScopes())
        }
        #expect(ScopeRules(walk.topology).access(to: queue, in: .zero) == (.global, false))
    }

    @Test func `a change of scope can be taken back until reads have switched`() throws {
        var walk = try twoRegions()
        try walk.stage(.region(.setDefaultScope(.global)))
        try walk.take(walk.topology.advancingScopes())
        let back = TopologyChange.region(.setDefaultScope(.local))
        #expect(refusal(of: back, by: walk.topology.advancingScopes()).contains("finishing"))
        try walk.stage(back)
        #expect(walk.topology.regions.scopeChange == nil)
    }

    @Test func `a local key becomes global before it becomes linearizable`() throws {
        var walk = try twoRegions()
        try walk.stage(.setKeyspace(prefix: queue, quorums(), mode: .mode(.linearizable)))
        let settled = { (_: NodeNumber) in MoveProgress(settledEpoch: .max) }
        while walk.topology.regions.scopeChange != nil {
            #expect(!walk.topology.modeChangeAwaits(absent: [], settled).isEmpty)
            try walk.take(walk.topology.advancingScopes())
        }
        #expect(walk.topology.scope(of: queue) == .global)
        #expect(walk.topology.modeChangeAwaits(absent: [], settled).isEmpty)
    }

    @Test func `changes of regions survive encoding`() throws {
        let changes: [TopologyChange] = [
            .join(member(5, in: "us", isWitness: true)), .region(.add("us", defaultScope: nil)),
            .region(.add("us", defaultScope: .local)), .region(.remove("us")),
            .region(.rename("us", to: "eu")), .region(.setDefaultScope(.global)),
            .setKeyspace(prefix: queue, quorums(w: .each), scope: .default),
        ]
        for change in changes {
            var bytes: [UInt8] = []
            change.encode(into: &bytes)
            var reader = ByteReader(bytes)
            #expect(try TopologyChange(from: &reader) == change)
        }
    }
}
