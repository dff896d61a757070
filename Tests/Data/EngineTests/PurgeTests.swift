import MartletCausality
import MartletCommands
import MartletEssentials
import MartletInjection
import MartletMembership
import MartletObjects
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// What is left of deleted keys goes by proof.
@Suite struct PurgeTests {
    private enum Failure: Error { case notLoaded }

    private static let keys = (0..<40).map { "k\($0)" }

    /// Three nodes with deleted keys.
    private func deleted() throws -> Cluster {
        var options = Cluster.Options()
        options.comparesTrees = true
        options.purgeRestMs = 500
        let cluster = try Cluster(options)
        cluster.wait(ms: 100)
        for command in ["SET", "DEL"] {
            for key in Self.keys {
                cluster.submit(command == "SET" ? "SET \(key) v-\(key)" : "DEL \(key)", at: 1)
            }
            cluster.wait(ms: 200)
        }
        return cluster
    }

    private func held(by node: Int, _ cluster: Cluster) -> Int {
        Self.keys.count { cluster[node].disk.records[ObjectKey(Array($0.utf8))] != nil }
    }

    @Test func `tombstones go once all replicas have them`() throws {
        let cluster = try deleted()
        #expect((1...3).allSatisfy { held(by: $0, cluster) == Self.keys.count })
        cluster.wait(ms: 10_000)
        #expect((1...3).allSatisfy { held(by: $0, cluster) == 0 })
        // What is written then has nothing to do with what was.
        cluster.submit("SET k1 new", at: 2)
        cluster.wait(ms: 2000)
        #expect((1...3).allSatisfy { held(by: $0, cluster) == 1 })
        #expect(!cluster.isBroken)
    }

    /// A replica that is away, and any member that is, may know of older values.
    @Test(arguments: [false, true])
    func `none goes while a node is away`(losesPower: Bool) throws {
        let cluster = try deleted()
        cluster.crash(3, losesPower: losesPower)
        cluster.wait(ms: 30_000)
        #expect(held(by: 1, cluster) == Self.keys.count)
        #expect(cluster[1].process?.shards[0].plane.maintenanceStatus.heldBack.isEmpty == false)
        cluster.start(3)
        cluster.wait(ms: 20_000)
        #expect((1...3).allSatisfy { held(by: $0, cluster) == 0 })
        #expect(!cluster.isBroken)
    }

    /// A client may wait for an hour. Who has missed its write is kept a hint then, which is older
    /// than the deletion.
    @Test func `none goes while an older write is under way`() throws {
        var options = Cluster.Options()
        options.comparesTrees = true
        options.purgeRestMs = 500
        let cluster = try Cluster(options)
        cluster.wait(ms: 100)
        let way = Network.Way(from: 1, to: 3)
        cluster.network.rules[way] = .lose
        let patient = ConsistencyOverride(exactly: Consistency(r: 1, w: 3, timeoutMs: 15_000))
        cluster.submit("SET k1 v", at: 1, patient)
        cluster.wait(ms: 100)
        cluster.network.rules[way] = nil
        cluster.submit("DEL k1", at: 2)
        cluster.wait(ms: 12_000)
        #expect((1...3).allSatisfy { held(by: $0, cluster) == 1 })
        cluster.wait(ms: 30_000)
        #expect((1...3).allSatisfy { held(by: $0, cluster) == 0 })
        #expect(!cluster.isBroken)
    }

    /// A node that is behind a purge drops values that another replica lacks. A deletion which that
    /// one has missed is no such thing.
    @Test func `catching up drops old values, and no tombstones`() throws {
        let topology = try TopologyStore.shared.topology(Cluster.Options())
        let node = NodeNumber(rawValue: 1)
        let settings = ShardSettings(
            node: node, acknowledgesDurable: false, cacheBytesMax: 1 << 20)
        var context = ShardContext(settings, Routing(node: node, topology))
        var store = ReplicaStore(settings, topology.partitioning)
        var object = Object()
        object.write(
            .assign([7], deadline: .remove),
            dot: Dot(actor: Actor(node: node, epochMs: 1), counter: 1),
            stamp: Timestamp(wallMs: 10), nowMs: 0)
        var tombstone = object
        tombstone.dropEntries(upTo: Timestamp(wallMs: 10))
        // Written since, by somebody who knows nothing of the first.
        var later = Object()
        later.write(
            .assign([8], deadline: .remove),
            dot: Dot(actor: Actor(node: NodeNumber(rawValue: 2), epochMs: 2), counter: 1),
            stamp: Timestamp(wallMs: 30), nowMs: 0)
        var both = object
        _ = both.merge(later)
        // Whoever knows the first has not purged it, and may hold something else instead.
        var other = object
        _ = other.merge(later)
        other.dropEntries(upTo: Timestamp(wallMs: 20))
        for (held, theirs, watermarkMs, left) in [
            (tombstone, Object(), 20, tombstone), (object, Object(), 9, object),
            (object, Object(), 20, Object()), (both, Object(), 20, later), (both, later, 20, later),
            (object, object, 20, object), (object, other, 20, other),
        ] as [(Object, Object, UInt64, Object)] {
            let key = ObjectKey(Array("k\(context.effects.count)".utf8))
            let waiter = LoadWaiter(token: WaiterToken(owner: .maintenance, number: 1), sinceNs: 0)
            _ = store.load(key, for: waiter, &context)
            var values = InlineFirst<[UInt8]?>()
            values.append(held.encoded())
            guard case .read(_, let token, _, _) = context.effects.last,
                case .loaded(let handle) = store.finishLoad(
                    token.number, .values(values), &context)?.outcome
            else { throw Failure.notLoaded }
            let isDone = store.catchUpWithPurge(
                handle: handle, watermarkMs: watermarkMs, Delta(head: theirs, headRecord: nil),
                &context)
            #expect(isDone)
            #expect(store.copy(of: handle) == left)
        }
    }

    /// A client may have seen a key before it was purged, and others have written it since.
    @Test func `what a client remembers of a purged key is nothing that a node has lost`() throws {
        let cluster = try deleted()
        guard case .array(let parts) = cluster.ask("DGET k1", at: 1),
            case .bulk(let context) = parts.first
        else { throw Failure.notLoaded }
        cluster.wait(ms: 10_000)
        #expect(held(by: 1, cluster) == 0)
        cluster.submit("SET k1 new", at: 2)
        cluster.wait(ms: 200)
        cluster.submit([Array("DPUT".utf8), Array("k1".utf8), context, [7]], at: 3)
        cluster.wait(ms: 2000)
        #expect(held(by: 1, cluster) == 1)
        #expect(cluster[1].process?.shards[0].plane.counters.amnesias == 0)
        #expect(!cluster.isBroken)
    }

    @Test func `nor is a later context of it, after an earlier one has come back`() throws {
        let cluster = try deleted()
        func context() throws -> [UInt8] {
            guard case .array(let parts) = cluster.ask("DGET k1", at: 1),
                case .bulk(let context) = parts.first
            else { throw Failure.notLoaded }
            return context
        }
        let earlier = try context()
        // It continues under another actor.
        cluster.crash(1, losesPower: false)
        cluster.start(1)
        cluster.wait(ms: 100)
        for command in ["SET k1 again", "DEL k1"] { _ = cluster.ask(command, at: 1) }
        let later = try context()
        cluster.wait(ms: 15_000)
        try #require(held(by: 1, cluster) == 0)
        for context in [earlier, later] {
            cluster.submit([Array("DPUT".utf8), Array("k1".utf8), context, [7]], at: 3)
            cluster.wait(ms: 200)
        }
        #expect(cluster[1].process?.shards[0].plane.counters.amnesias == 0)
    }

    /// Node 4 has written all keys, others have overwritten half of them, and then it leaves.
    @Test func `contexts lose a member that is gone, but not while a replica is away`() throws {
        var options = Cluster.Options()
        (options.nodes, options.n) = (4, 4)
        options.comparesTrees = true
        options.purgeRestMs = 2000
        let cluster = try Cluster(options)
        cluster.wait(ms: 3000)
        for key in Self.keys { cluster.submit("INCRBY \(key) 5", at: 4) }
        cluster.wait(ms: 200)
        for (index, key) in Self.keys.enumerated() {
            cluster.submit(index < 20 ? "SET \(key) \(100 + index)" : "INCR \(key)", at: 1)
        }
        cluster.wait(ms: 200)
        func speaking(at node: Int) -> Int {
            Self.keys.count {
                let context = cluster.held(ObjectKey(Array($0.utf8)), by: node)?.context
                return context?.latestActor(of: cluster[4].number) != nil
            }
        }
        cluster.governance.propose(.leave(cluster[4].description.id), at: 1)
        for _ in 0..<1000 where cluster[1].disk.facts.topology?.members.count == 4 {
            cluster.wait(ms: 100)
        }
        for node in [3, 4] { cluster.crash(node, losesPower: false) }
        cluster.wait(ms: 20_000)
        #expect((1...3).map(speaking) == [40, 40, 40])
        cluster.start(3)
        // Of its own partitions node 3 hears by a scrub.
        let quick = ShardEvent.maintenanceSettingsChanged(
            periodNs: 1_000_000_000, scrubNs: 2_000_000_000, purgeRestNs: 2_000_000_000)
        cluster.post(quick, to: 3, shard: 0)
        cluster.wait(ms: 30_000)
        #expect((1...3).map(speaking) == [20, 20, 20])
        #expect(cluster.ask("INCR k0", at: 2) == .integer(101))
        #expect(cluster.ask("INCR k39", at: 2) == .integer(7))
        #expect(!cluster.isBroken)
    }

    /// A purge may rest when an admin changes how long that is, on a machine that has just started.
    @Test func `how long a purge rests may change meanwhile`() throws {
        let cluster = try deleted()
        cluster.wait(ms: 300)
        for index in 1...3 {
            cluster.post(
                .maintenanceSettingsChanged(
                    periodNs: 1_000_000_000, scrubNs: 1 << 60, purgeRestNs: 86_400_000_000_000),
                to: index, shard: 0)
        }
        cluster.wait(ms: 20_000)
        #expect(!cluster.isBroken)
    }

    /// Who takes in a hint that is older than what was purged may lack what is alive elsewhere. It
    /// must not say that it has seen it go.
    @Test func `what is left out of a hint is not taken for replaced`() throws {
        let node = NodeNumber(rawValue: 1)
        func write(_ counter: UInt64, _ ms: UInt64, into object: inout Object, isDeadline: Bool) {
            object.write(
                isDeadline ? .setDeadline(.set(90_000)) : .assign([7], deadline: .remove),
                dot: Dot(actor: Actor(node: node, epochMs: 1), counter: counter),
                stamp: Timestamp(wallMs: ms), nowMs: 0)
        }
        var held = Object()
        write(1, 10, into: &held, isDeadline: false)
        var hint = held
        write(2, 30, into: &hint, isDeadline: true)
        let isLess = hint.forgetEntries(untilMs: 20, notIn: CausalContext())
        #expect(isLess)
        _ = held.merge(hint)
        #expect(held.visible(nowMs: 0)?.bytes == [7])
    }

    /// Of two directories that are as old, or one of which was lost, neither tells the other what
    /// was deleted since.
    @Test(arguments: [false, true])
    func `two old disks bring nothing back as long as one replica knows`(
        isWiped: Bool
    ) throws {
        var options = Cluster.Options()
        options.comparesTrees = true
        options.purgeRestMs = 500
        options.confirmsEpoch = true
        let cluster = try Cluster(options)
        cluster.wait(ms: 3000)
        for key in Self.keys { cluster.submit("SET \(key) v-\(key)", at: 1) }
        cluster.wait(ms: 500)
        var backups: [Int: Disk] = [:]
        for node in [2, 3] {
            cluster.stop(node)
            backups[node] = cluster[node].disk
            cluster.start(node)
            cluster.wait(ms: 3000)
        }
        for key in Self.keys { cluster.submit("DEL \(key)", at: 1) }
        cluster.wait(ms: 20_000)
        #expect((1...3).allSatisfy { held(by: $0, cluster) == 0 })
        // The one that knows comes last.
        cluster.stop(1)
        for node in [2, 3] {
            cluster.stop(node)
            if isWiped, node == 2 {
                cluster.wipe(node)
            } else {
                cluster.putBack(node, to: backups[node] ?? Disk())
            }
            cluster.start(node)
        }
        cluster.wait(ms: 10_000)
        cluster.start(1)
        cluster.wait(ms: 40_000)
        #expect((1...3).map { held(by: $0, cluster) } == [0, 0, 0])
    }

    /// A directory from before the deletion is put back after the purge. Nobody else knows any more
    /// that its values were deleted.
    @Test(arguments: [InjectedBug?.none, .mergesThePast])
    func `a node on an old disk brings nothing back`(bug: InjectedBug?) throws {
        try injecting(bug) {
            var options = Cluster.Options()
            options.comparesTrees = true
            options.purgeRestMs = 500
            options.confirmsEpoch = true
            let cluster = try Cluster(options)
            cluster.wait(ms: 3000)
            for key in Self.keys { cluster.submit("SET \(key) v-\(key)", at: 1) }
            cluster.wait(ms: 500)
            #expect(held(by: 3, cluster) == Self.keys.count)
            cluster.stop(3)
            let backup = cluster[3].disk
            cluster.start(3)
            cluster.wait(ms: 3000)
            for key in Self.keys { cluster.submit("DEL \(key)", at: 1) }
            cluster.wait(ms: 20_000)
            #expect((1...3).allSatisfy { held(by: $0, cluster) == 0 })
            cluster.submit("SET k1 new", at: 2)
            cluster.wait(ms: 100)
            cluster.stop(3)
            cluster.putBack(3, to: backup)
            cluster.start(3)
            cluster.wait(ms: 20_000)
            let left = (1...3).map { held(by: $0, cluster) }
            #expect(left == (bug == .none ? [1, 1, 1] : [40, 40, 40]))
            let value = cluster.held(ObjectKey(Array("k1".utf8)), by: 3)?.visible(nowMs: 0)?.bytes
            #expect(value == Array("new".utf8))
        }
    }
}
