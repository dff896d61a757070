import MartletEssentials
import MartletPlacement
import Testing

@testable import MartletMembership

/// Partitions go from member to member, step by step, while clients write.
@Suite struct TopologyMovingTests {
    // MARK: Whatever an admin does

    @Test(arguments: 0..<30 as Range<UInt64>)
    func `members join, leave and are weighed anew, and each step keeps the rules`(
        seed: UInt64
    ) throws {
        try reshape(seed: seed, losesMembers: false)
    }

    @Test(arguments: 100..<130 as Range<UInt64>)
    func `members are lost for good meanwhile, and each step keeps the rules`(
        seed: UInt64
    ) throws {
        try reshape(seed: seed, losesMembers: true)
    }

    /// Some changes, each of which comes while the one before is under way, and what comes of them.
    private func reshape(seed: UInt64, losesMembers: Bool) throws {
        var admin = Admin(seed: seed)
        var walk = Walk(try admin.found())
        for _ in 0..<5 {
            let change = admin.draw(walk.topology, losesMembers: losesMembers)
            // The last member cannot go.
            let changed = try? walk.topology.applying(change, clusterIsEmpty: false)
            guard let changed else { continue }
            try walk.take(changed)
            for _ in 0..<Int.random(in: 0...12, using: &admin.random) {
                guard let next = walk.next() else { break }
                try walk.take(next)
            }
        }
        try walk.settle()
        let end = walk.topology
        #expect(!end.isMoving)
        #expect(end.members.allSatisfy { $0.isStaying })
        let capacities = end.members.map {
            Capacity(node: $0.number, weight: $0.weight, zone: $0.zone)
        }
        let figures = PlacementFigures(
            table: end.placement, members: capacities, previous: nil)
        #expect(figures.vnodeDeviationMax < 1)
        #expect(figures.zoneViolations == 0)
    }

    // MARK: One after the other

    @Test func `a change moves nothing by itself, and is made once`() throws {
        let before = try cluster(5)
        let changes: [TopologyChange] = [
            .join(description(6)), .leave(description(2).id), .forget([description(3).id]),
            .weigh(description(1).id, weight: 300),
        ]
        for change in changes {
            let after = try before.applying(change, clusterIsEmpty: false)
            #expect(after.epoch == before.epoch + 1)
            #expect(after.isMoving && after.transfers.isEmpty)
            #expect(after.placement == before.placement)
            #expect(after.fences == before.fences)
            #expect(try after.applying(change, clusterIsEmpty: false) == after)
        }
    }

    @Test func `a partition is copied, announced, filled, served and left`() throws {
        var walk = Walk(
            try cluster(4).applying(.join(description(5)), clusterIsEmpty: false))
        try walk.take(try #require(walk.next()))
        let first = try #require(walk.topology.transfers.first)
        let partition = first.partition
        let leaver = try #require(first.leaver)
        #expect(first.newcomer == node(5))
        var seen: [Transfer.Stage] = []
        while let transfer = walk.topology.transfer(of: partition) {
            seen.append(transfer.stage)
            let isServed = transfer.stage == .serving
            let primaries = walk.topology.placement.replicas(of: partition)
            #expect(primaries.contains(isServed ? node(5) : leaver))
            #expect(!primaries.contains(isServed ? leaver : node(5)))
            let holders = walk.topology.holders(of: partition)
            #expect(holders.contains(leaver))
            #expect(holders.contains(node(5)) == (transfer.stage != .seeding))
            try walk.take(try #require(walk.next()))
        }
        #expect(seen == [.seeding, .announced, .filling, .serving])
        #expect(!walk.topology.holders(of: partition).contains(leaver))
    }

    @Test func `who is behind holds up what it holds, and nothing else`() throws {
        let joined = try cluster(6, n: 2).applying(.join(description(7)), clusterIsEmpty: false)
        let goal = try #require(joined.goal)
        var walk = Walk(joined)
        try walk.settle(behind: node(2))
        let topology = walk.topology
        #expect(!topology.transfers.isEmpty)
        for transfer in topology.transfers {
            #expect(transfer.stage == .seeding)
            #expect(topology.holders(of: transfer.partition).contains(node(2)))
        }
        let others = topology.partitioning.all.filter { topology.transfer(of: $0) == nil }
        for partition in others {
            let replicas = topology.placement.replicas(of: partition)
            #expect(replicas.sorted() == goal.replicas(of: partition).sorted())
        }
        #expect(topology.placement.members.contains(node(7)))
        // It would refuse whoever goes by what it goes by itself.
        for partition in topology.partitions(sharedBy: node(2)) {
            #expect(topology.fences[partition.index] == joined.fences[partition.index])
        }
        try walk.settle()
        #expect(!walk.topology.isMoving)
        #expect(walk.topology.placement == goal)
    }

    @Test func `nobody is read who has not found that nothing is missing`() throws {
        let before = try cluster(4)
        var walk = Walk(
            try before.applying(.join(description(5)), clusterIsEmpty: false))
        try walk.settle(hasVerified: false)
        #expect(walk.topology.transfers.allSatisfy { $0.stage == .seeding })
        try walk.take(steps: 1)
        try walk.settle(hasVerified: false)
        #expect(!walk.topology.transfers.isEmpty)
        #expect(walk.topology.transfers.allSatisfy { $0.stage == .filling })
        #expect(walk.topology.placement == before.placement)
    }

    /// Each member hears of a topology, and is done with earlier ones, when chance has it.
    @Test(arguments: 0..<10 as Range<UInt64>)
    func `nobody is refused by a topology that some holder does not know`(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        var topology = try cluster(5).applying(.join(description(6)), clusterIsEmpty: false)
        let partitions = Array(topology.partitioning.all)
        var settled: [NodeNumber: UInt64] = [:]
        for _ in 0..<500 where topology.isMoving {
            for member in topology.members where random.oneIn(2) {
                settled[member.number] = topology.epoch
            }
            let (earlier, told) = (topology, settled)
            let later = earlier.movingOn { node in
                MoveProgress(settledEpoch: told[node] ?? 0, verified: partitions)
            }
            guard let later else { continue }
            for partition in partitions {
                let fence = later.fences[partition.index]
                guard fence != earlier.fences[partition.index] else { continue }
                let holders = earlier.holders(of: partition)
                #expect(holders.allSatisfy { (told[$0] ?? 0) >= fence })
            }
            topology = later
        }
        #expect(!topology.isMoving)
    }

    // MARK: Plans

    @Test func `changes make one plan, which moves nothing until it is committed`() throws {
        var walk = Walk(try cluster(4))
        try walk.stage(.join(description(5)))
        let first = walk.topology.epoch
        try walk.stage(.leave(description(1).id))
        #expect(walk.next() == nil)
        #expect(throws: TopologyRefusal.planChanged(from: first, to: first + 1)) {
            try walk.stage(.steer(.commit, plan: first))
        }
        #expect(throws: TopologyRefusal.planStaged) { try walk.steer(.resume) }
        #expect(walk.topology.plan?.moves == 48)
        try walk.steer(.commit)
        try walk.settle()
        #expect(walk.topology.members.map(\.number) == (2...5).map(node))
        #expect(throws: TopologyRefusal.noPlan) { try walk.steer(.commit) }
    }

    @Test(arguments: 0..<5)
    func `a pause holds all partitions where they are, through further changes`(steps: Int) throws {
        var walk = Walk(try cluster(3).applying(.join(description(4)), clusterIsEmpty: false))
        try walk.take(steps: steps)
        let placement = walk.topology.placement
        try walk.steer(.pause)
        try walk.stage(.join(description(5)))
        try walk.settle()
        #expect(walk.topology.placement == placement)
        #expect(throws: TopologyRefusal.planPaused) { try walk.steer(.commit) }
        try walk.steer(.resume)
        try walk.settle()
        #expect(!walk.topology.isMoving)
    }

    @Test(arguments: 0..<6)
    func `an abort at any time makes the members what they were`(steps: Int) throws {
        let before = try cluster(4)
        var walk = Walk(before)
        try walk.stage(.join(description(5)))
        try walk.stage(.leave(description(1).id))
        try walk.stage(.weigh(description(2).id, weight: 50))
        try walk.stage(.rezone(description(3).id, zone: "b"))
        try walk.steer(.commit)
        try walk.take(steps: steps)
        for _ in 0..<2 { try walk.steer(.abort) }
        #expect(throws: TopologyRefusal.planAborted) { try walk.steer(.commit) }
        // What has not arrived yet is not copied first.
        try walk.settle(hasVerified: steps >= 3)
        #expect(!walk.topology.isMoving)
        #expect(walk.topology.members == before.members)
    }

    @Test(arguments: [3, 7])
    func `who replaces a member gets what that held, and nothing else moves`(count: Int) throws {
        let before = try cluster(count)
        var walk = Walk(try before.applying(.join(description(8)), clusterIsEmpty: false))
        try walk.settle(behind: node(2), hasVerified: false)
        try walk.stage(.replace(description(2).id, by: description(8).id))
        try walk.steer(.commit)
        while let next = walk.next() {
            try walk.take(next)
            #expect(next.transfers.allSatisfy { $0.stage != .serving || $0.leaver == node(2) })
        }
        let held = walk.topology.partitions(sharedBy: node(count + 1))
        #expect(held == before.partitions(sharedBy: node(2)))
    }

    @Test func `the rate of a plan is that since it last began to run`() throws {
        var walk = Walk(try cluster(3).applying(.join(description(4)), clusterIsEmpty: false))
        var meter = MoveMeter()
        meter.note(walk.topology, nowNs: 0)
        #expect(meter.rate(walk.topology, nowNs: 1) == nil)
        try walk.take(steps: 4)
        #expect(meter.rate(walk.topology, nowNs: 2_000_000_000) == 24)
        try walk.steer(.pause)
        meter.note(walk.topology, nowNs: 2_000_000_000)
        #expect(meter.rate(walk.topology, nowNs: 3_000_000_000) == nil)
    }

    // MARK: Members that are lost

    /// With so few members that it takes nobody's place, and with more.
    @Test(arguments: [1, 2, 4], 0..<9)
    func `a newcomer may be lost at any time`(count: Int, steps: Int) throws {
        var walk = Walk(
            try cluster(count).applying(.join(description(count + 1)), clusterIsEmpty: false))
        try walk.take(steps: steps)
        let forget = TopologyChange.forget([description(count + 1).id])
        try walk.take(try walk.topology.applying(forget, clusterIsEmpty: false))
        try walk.settle()
        #expect(!walk.topology.isMoving)
        #expect(walk.topology.members.map(\.number) == (1...count).map(node))
    }

    /// Two nodes hold everything. One leaves, the other is lost, and a third one has joined.
    @Test(arguments: 0..<9)
    func `who leaves keeps what nobody else has any more`(steps: Int) throws {
        var walk = Walk(
            try cluster(2, n: 2).applying(.leave(description(2).id), clusterIsEmpty: false))
        try walk.take(steps: steps)
        for change in [.join(description(3)), .forget([description(1).id])] as [TopologyChange] {
            try walk.take(try walk.topology.applying(change, clusterIsEmpty: false))
        }
        // Each step is looked at for it.
        try walk.settle()
        #expect(walk.topology.members.map(\.number) == [node(3)])
    }

    /// A recovery only marks the lost. Then an admin forgets them.
    @Test(arguments: 0..<9)
    func `a recovery may come at any time, and the lost can be forgotten`(steps: Int) throws {
        var walk = Walk(
            try cluster(4).applying(.join(description(5)), clusterIsEmpty: false))
        try walk.take(steps: steps)
        let recovered = walk.topology.recovered(without: [node(4), node(5)], epoch: 1 << 32)
        walk = Walk(recovered)
        try walk.settle()
        let forget = TopologyChange.forget([description(4).id, description(5).id])
        try walk.take(try walk.topology.applying(forget, clusterIsEmpty: false))
        try walk.settle()
        #expect(!walk.topology.isMoving)
        #expect(walk.topology.members.map(\.number) == (1...3).map(node))
    }

    // MARK: The format

    @Test func `the format of a partition on its way is fixed`() throws {
        let transfer = Transfer(
            partition: PartitionID(rawValue: 200), newcomer: node(0x102), leaver: nil,
            stage: .filling, since: 300)
        var bytes: [UInt8] = []
        transfer.encode(into: &bytes)
        #expect(bytes == [0xC8, 1, 2, 1, 2, 0, 0, 0xAC, 2])
        var reader = ByteReader(bytes)
        #expect(try Transfer(from: &reader) == transfer)
        #expect(reader.isAtEnd)
        // There is no such stage; from one to itself; from nobody to nobody.
        let malformed: [[UInt8]] = [
            [5, 7, 0, 1, 0, 2, 9], [5, 1, 0, 1, 0, 1, 9], [5, 1, 0, 0, 0, 0, 9],
        ]
        for bytes in malformed {
            var reader = ByteReader(bytes)
            #expect(throws: DecodingError.self) { try Transfer(from: &reader) }
        }
    }
}

/// Draws clusters, and what is to become of them.
private struct Admin {
    var random: SeededRandom
    /// Nodes so far.
    private var count = 0

    init(seed: UInt64) { random = SeededRandom(seed: seed) }

    /// One to eight members.
    mutating func found() throws -> Topology {
        let n = Int.random(in: 1...5, using: &random)
        let founded = Topology.founded(
            by: newcomer(), clusterID: clusterID, n: n, partitions: 64)
        var others: [MemberDescription] = []
        for _ in 0..<Int.random(in: 0...7, using: &random) { others.append(newcomer()) }
        return try founded.joined(by: others)
    }

    mutating func draw(_ topology: Topology, losesMembers: Bool) -> TopologyChange {
        let place = Int.random(in: 0..<topology.members.count, using: &random)
        let member = topology.members[place].id
        switch Int.random(in: 0..<(losesMembers ? 8 : 5), using: &random) {
        case 0: return .join(newcomer())
        case 1: return .leave(member)
        case 2: return .weigh(member, weight: drawWeight())
        case 3: return .rezone(member, zone: "z0")
        case 4: return .steer(.abort, plan: topology.plan?.number ?? 0)
        case 5: return .replace(member, by: description(count).id)
        default: return .forget([member])
        }
    }

    private mutating func newcomer() -> MemberDescription {
        count += 1
        let zone = "z\(Int.random(in: 0..<3, using: &random))"
        return description(count, zone: zone, weight: drawWeight())
    }

    /// So near to each other that everybody gets something.
    private mutating func drawWeight() -> Int { Int.random(in: 100...200, using: &random) }
}
