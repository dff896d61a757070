import MartletCausality
import MartletCommands
import MartletEssentials
import MartletMembership
import MartletObjects
import MartletRESP
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// Commands on large values, of which a pass of the loop carries out a few.
@Suite struct HeavyWorkTests {
    private static let size = 256 << 10
    /// What a pass goes through is 64 such values.
    private static let perPass = 64

    /// At this feature level a short command can make a large string.
    private var withoutPages: Cluster.Options {
        var options = Cluster.Options()
        options.featureLevel = .fifth
        return options
    }

    /// Holds a value of that size.
    private func replica(_ bounds: HeavyWorkBounds = HeavyWorkBounds()) throws -> Replica {
        var replica = try Replica(options: withoutPages, heavyWork: bounds)
        replica.openLinks()
        let value = [UInt8](repeating: 1, count: Self.size)
        replica.request("large", .set(value), client: 9, timeoutMs: 1000)
        replica.load()
        replica.commit()
        replica.pass(ms: 1)
        return replica
    }

    private func answers(_ replica: Replica, to client: UInt64) -> Int {
        replica.repliesByClient[client]?.count ?? 0
    }

    @Test func `a pass does its part, and the rest has its turn in later ones`() throws {
        var replica = try replica()
        for _ in 0..<200 { replica.request("large", .get, timeoutMs: 1000) }
        #expect(answers(replica, to: 1) == Self.perPass)
        #expect(replica.plane.nextWakeNs <= replica.nowNs + 1_000_000)
        #expect(replica.plane.inFlightCount == 200 - Self.perPass)
        // Whoever wants little has it at once, on that key, too.
        replica.request("large", Operation("STRLEN"), client: 2, timeoutMs: 1000)
        #expect(replica.repliesByClient[2] == [.integer(Int64(Self.size))])
        var answered = Self.perPass
        while answered < 200 {
            replica.pass(ms: 1)
            replica.apply(.ticked)
            let more = answers(replica, to: 1) - answered
            #expect(0 < more && more <= Self.perPass)
            guard more > 0 else { return }
            answered += more
        }
        #expect(replica.plane.inFlightCount == 0)
        #expect(replica.plane.nextWakeNs > replica.nowNs + 1_000_000)
    }

    @Test func `the zeros of a paged string count as work`() throws {
        var replica = try Replica()
        replica.openLinks()
        let last = [Array("\(16 << 20)".utf8), [1]]
        replica.request(
            "sparse", Operation("SETRANGE", arguments: last), client: 9, timeoutMs: 1000)
        replica.load()
        replica.commit()
        replica.pass(ms: 1)
        #expect(replica.repliesByClient[9]?.last == .integer(16 << 20 + 1))
        for _ in 0..<5 { replica.request("sparse", Operation("DIGEST"), timeoutMs: 1000) }
        #expect(answers(replica, to: 1) == 1)
    }

    @Test(arguments: [false, true])
    func `the steps of a transaction are spread over passes`(isScript: Bool) throws {
        let test = try SessionCluster(nodes: 1) {
            ($0.bounds.heavyWork, $0.profile.passMs) = (3000, 0)
        }
        let (keys, value) = ((0..<40).map { "k\($0 % 20)" }, String(repeating: "1", count: 2000))
        for key in keys.prefix(20) { try test.ask("SET \(key) \(value)") }
        let reads = keys.map { "BITCOUNT \($0)" }
        let commands = reads + ["APPEND k0 1", "BITCOUNT k0"]
        var counted = try test.plane(1).counters.reads
        let connection = try test.send(
            isScript
                ? "[\(commands.joined(separator: ", "))]"
                : "MULTI; \(commands.joined(separator: "; ")); EXEC")
        for _ in 0..<1000 where connection.openCount > 0 {
            test.cluster.wait(ms: 1)
            let now = try test.plane(1).counters.reads
            #expect(now - exchange(&counted, with: now) <= 8)
        }
        let expected = reads.map { _ in Reply.integer(6000) } + [.integer(2001), .integer(6003)]
        #expect(try test.replies(connection).last == .array(expected))
    }

    @Test func `paths that search a small document count as much work`() throws {
        var replica = try Replica()
        replica.openLinks()
        replica.request("j", Operation("JSON.SET", "$", #"["a"]"#), client: 9, timeoutMs: 1000)
        replica.load()
        replica.commit()
        replica.pass(ms: 1)
        for (client, path) in [(UInt64(1), "$[0]"), (2, "$[?(@ =~ 'a')]")] {
            for _ in 0..<400 {
                replica.request("j", Operation("JSON.GET", path), client: client, timeoutMs: 1000)
            }
        }
        #expect(answers(replica, to: 1) == 400)
        #expect(1...256 ~= answers(replica, to: 2))
    }

    /// Others are answered before them: the shard ticks when it has done everything else.
    @Test func `where there is much of it the largest come last`() throws {
        var bounds = HeavyWorkBounds()
        bounds.lastMin = Self.size
        var replica = try replica(bounds)
        replica.request("large", .get, client: 2, timeoutMs: 1000)
        #expect(answers(replica, to: 2) == 1)
        for _ in 0..<Self.perPass { replica.request("large", .get, timeoutMs: 1000) }
        replica.pass(ms: 2)
        replica.request("large", .get, client: 3, timeoutMs: 1000)
        #expect(answers(replica, to: 3) == 0)
        #expect(replica.plane.nextWakeNs <= replica.nowNs)
        replica.apply(.ticked)
        #expect(answers(replica, to: 3) == 1)
        // That is over after a while without any.
        replica.pass(ms: 200)
        replica.apply(.ticked)
        replica.request("large", .get, client: 4, timeoutMs: 1000)
        #expect(answers(replica, to: 4) == 1)
    }

    /// How large it is will be known then.
    @Test func `what is not in memory is read whatever others wait for`() throws {
        var replica = try replica()
        for _ in 0..<200 { replica.request("large", .get, timeoutMs: 1000) }
        replica.request("small", .get, client: 2, timeoutMs: 1000)
        replica.load()
        #expect(replica.repliesByClient[2] == [.null])
        #expect(answers(replica, to: 1) == Self.perPass)
    }

    @Test func `a client's commands on one key keep their order`() throws {
        var replica = try replica()
        for _ in 0..<100 { replica.request("large", .get, timeoutMs: 1000) }
        replica.request("large", Operation("SETBIT", "0", "1"), timeoutMs: 1000)
        replica.request("large", Operation("GETBIT", "0"), timeoutMs: 1000)
        #expect(answers(replica, to: 1) == Self.perPass)
        for _ in 0..<5 {
            replica.pass(ms: 1)
            replica.apply(.ticked)
            replica.commit()
        }
        let replies = try #require(replica.repliesByClient[1])
        #expect(replies.count == 102)
        // The bit was off when it was set, and on when it was asked for.
        #expect(replies.count { $0 == .integer(0) } == 1)
        #expect(replies.count { $0 == .integer(1) } == 1)
    }

    @Test func `what one read of the replicas serves is spread, too`() throws {
        var replica = try replica()
        for _ in 0..<200 { replica.request("large", r: 2, timeoutMs: 1000) }
        #expect(answers(replica, to: 1) == 0)
        var answered = 0
        for _ in 0..<20 {
            replica.agree(2)
            let more = answers(replica, to: 1) - answered
            #expect(more <= Self.perPass)
            answered += more
            replica.pass(ms: 1)
            replica.apply(.ticked)
        }
        #expect(answered == 200)
    }

    @Test func `so is what waits for one load`() throws {
        var replica = try Replica()
        replica.openLinks()
        var object = Object()
        object.write(
            .assign([UInt8](repeating: 1, count: Self.size), deadline: .remove),
            dot: Dot(
                actor: MartletCausality.Actor(node: NodeNumber(rawValue: 2), epochMs: 1), counter: 1
            ),
            stamp: .zero, nowMs: 0)
        for _ in 0..<200 { replica.request("large", .get, timeoutMs: 1000) }
        replica.load(object.encoded())
        #expect(answers(replica, to: 1) == Self.perPass)
        for _ in 0..<3 {
            replica.pass(ms: 2)
            replica.apply(.ticked)
        }
        #expect(answers(replica, to: 1) == 200)
    }

    /// The second has left those that wait for a turn, waits for the disk, and then for a turn
    /// again, behind which the third still stands.
    @Test func `a load between two turns changes no order`() throws {
        var bounds = HeavyWorkBounds()
        bounds.passMax = 256 << 10
        var replica = try Replica(heavyWork: bounds)
        replica.openLinks()
        let offset: Int64 = 99_999
        replica.request("other", .setRange(offset: offset, [0]), client: 9, timeoutMs: 5000)
        for byte: UInt8 in 1...3 {
            replica.request("k", .setRange(offset: offset, [byte]), timeoutMs: 5000)
        }
        for _ in 0..<2 {
            replica.pass(ms: 2)
            replica.apply(.ticked)
        }
        for _ in 0..<10 {
            while !replica.loads.isEmpty { replica.load() }
            replica.commit()
            replica.pass(ms: 2)
            replica.apply(.ticked)
        }
        #expect(answers(replica, to: 1) == 3)
        replica.request(
            "k", Operation("GETRANGE", "\(offset)", "\(offset)"), client: 2, timeoutMs: 5000)
        #expect(replica.repliesByClient[2] == [.bulk([3])])
    }

    /// A few bytes ask for each, and the disk has nothing of them: all come back from it at once.
    @Test(arguments: [1, 2])
    func `so are large values that are made of nothing`(r: Int) throws {
        var replica = try Replica(options: withoutPages)
        replica.openLinks()
        let count = 20
        for index in 0..<count {
            replica.request(
                "new\(index)", .setRange(offset: 15_999_999, [1]), client: UInt64(index + 10), r: r,
                timeoutMs: 5000)
        }
        var answered = 0
        for _ in 0..<20 * count where answered < count {
            while !replica.loads.isEmpty { replica.load() }
            if r > 1 { replica.agreeToAll(2) }
            let more = replica.repliesByClient.count - answered
            #expect(more <= 1)
            answered += more
            replica.commit()
            replica.pass(ms: 1)
            replica.apply(.ticked)
        }
        #expect(replica.repliesByClient.count == count)
    }

    /// Whoever merges tables on the disk holds a block of each: as much as the largest values.
    @Test func `while the disk is behind, values wait by their size, also those made of nothing`()
        throws
    {
        var replica = try replica()
        replica.apply(.diskBacklogChanged(storingMax: 1 << 20))
        let end = Int64(2 << 20)
        replica.request("new", .setRange(offset: end, [1]), client: 2, timeoutMs: 1000)
        // What is there is known only after the load.
        replica.request("large", .setRange(offset: 0, [1]), client: 3, timeoutMs: 1000)
        replica.request("other", .setRange(offset: 0, [1]), client: 4, timeoutMs: 1000)
        replica.load()
        replica.commit()
        #expect(answers(replica, to: 2) == 0)
        #expect(answers(replica, to: 3) == 1 && answers(replica, to: 4) == 1)
        replica.apply(.diskBacklogChanged(storingMax: .max))
        replica.pass(ms: 10)
        replica.apply(.ticked)
        replica.load()
        replica.commit()
        #expect(replica.repliesByClient[2] == [.integer(end + 1)])
    }

    /// A write that waits for the disk is no reason to let others wait, but for those of the same
    /// client on the same key.
    @Test func `nobody waits for the disk behind another's write`() throws {
        var replica = try replica()
        replica.apply(.diskBacklogChanged(storingMax: 1 << 20))
        let end = Int64(2 << 20)
        replica.request("new", .setRange(offset: end, [1]), client: 2, timeoutMs: 1000)
        // This pass has done its part, so all others wait for another.
        for _ in 0..<Self.perPass { replica.request("large", .get, client: 3, timeoutMs: 1000) }
        replica.request("new", Operation("STRLEN"), client: 2, timeoutMs: 1000)
        replica.request("small", Operation("STRLEN"), client: 4, timeoutMs: 1000)
        replica.pass(ms: 10)
        replica.apply(.ticked)
        replica.load()
        #expect(answers(replica, to: 2) == 0)
        #expect(replica.repliesByClient[4] == [.integer(0)])
        // Goes on as soon as the disk has caught up.
        replica.apply(.diskBacklogChanged(storingMax: .max))
        #expect(replica.plane.nextWakeNs <= replica.nowNs)
        replica.apply(.ticked)
        replica.load()
        replica.commit()
        #expect(replica.repliesByClient[2] == [.integer(end + 1), .integer(end + 1)])
    }

    @Test func `a flush answers those that wait`() throws {
        var replica = try replica()
        for _ in 0..<100 { replica.request("large", .get, timeoutMs: 1000) }
        replica.apply(.suspended("the node has left"))
        #expect(answers(replica, to: 1) == 100)
        #expect(replica.plane.inFlightCount == 0)
    }
}

extension Operation {
    fileprivate static func setRange(offset: Int64, _ value: [UInt8]) -> Operation {
        Operation("SETRANGE", arguments: [Array("\(offset)".utf8), value])
    }
}
