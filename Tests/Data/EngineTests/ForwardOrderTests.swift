import MartletCommands
import MartletEssentials
import MartletMembership
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletPeerProtocol
@testable import MartletSimulator

/// Commands of one connection on one key, through a node that does not hold it.
@Suite struct ForwardOrderTests {
    /// Node 3 of four holds no replica of `k`; nodes 2, 4 and 1 do.
    private func cluster() throws -> Cluster {
        var options = Cluster.Options()
        options.nodes = 4
        let cluster = try Cluster(options)
        cluster.settle()
        return cluster
    }

    private func send(
        _ lines: [String], on connection: ClientConnection, _ cluster: Cluster
    ) -> Range<Int> {
        let first = cluster.clients.requests.count
        let commands = lines.enumerated().map { tag, line in
            (tag: tag, words: line.split(separator: " ").map { Array($0.utf8) })
        }
        cluster.send(commands, on: connection)
        cluster.settle()
        return first..<first + lines.count
    }

    private func replies(_ numbers: Range<Int>, _ cluster: Cluster) -> [Reply?] {
        numbers.map { cluster.clients.requests[$0].reply }
    }

    private func value(_ cluster: Cluster) -> Reply? { cluster.ask("GET k", at: 1) }

    /// The next attempt may go to the same node, as it does for a linearizable key.
    @Test(arguments: [PeerMessage.Refusal.late, .locked, .notReplica])
    func `a duplicate of a refusal cannot refuse the next attempt`(refusal: PeerMessage.Refusal)
        throws
    {
        let cluster = try cluster()
        for replica in [1, 2, 4] { cluster.network.rules[.init(from: 3, to: replica)] = .hold }
        var attempts: [(id: UInt64, node: Int)] {
            cluster.network.held.flatMap { frame in
                frame.messages.compactMap {
                    if case .forward(let id, _, _) = $0 { (id, frame.to) } else { nil }
                }
            }
        }
        _ = cluster.ask("INCR k", at: 3)
        let first = try #require(attempts.first)
        let event = ShardEvent.received(
            .refused(id: first.id, refusal), from: cluster[first.node].number,
            link: LinkID(rawValue: 0), PeerFrameHeader(epoch: cluster.epochs.newestEpoch))
        for _ in 0..<2 {
            cluster.post(event, to: 3, shard: 0)
            cluster.wait(ms: 20)
        }
        #expect(attempts.map { $0.id == first.id } == [true, false])
    }

    @Test func `reads that queue behind a command from before a move keep the bound`() throws {
        var options = Cluster.Options()
        (options.nodes, options.inFlightMax) = (4, 4)
        let cluster = try Cluster(options)
        for replica in [1, 2, 4] { cluster.network.rules[.init(from: 3, to: replica)] = .hold }
        let connection = try #require(cluster.connect(to: 3, loop: 0))
        let shard = try #require(cluster[3].process?.shards.first)
        _ = send(["SET k v"], on: connection, cluster)
        shard.plane.coordination.forwarding.forgetRefusals()
        _ = send(Array(repeating: "GET k", count: 10), on: connection, cluster)
        #expect(shard.plane.inFlightCount == 4)
    }

    @Test func `a replica that is verified meanwhile does not overtake what it forwarded`() throws {
        let cluster = try cluster()
        for replica in [2, 4] { cluster.network.rules[.init(from: 1, to: replica)] = .hold }
        let connection = try #require(cluster.connect(to: 1, loop: 0))
        let shard = try #require(cluster[1].process?.shards.first)
        let key = ObjectKey(Array("k".utf8))
        let partition = shard.plane.context.routing.partition(of: key)
        shard.plane.context.routing.open([partition])
        _ = send(["SET k first"], on: connection, cluster)
        let isClosed = shard.plane.context.routing.markVerified(of: partition, others: [])
        try #require(isClosed)
        _ = send(["SET k second"], on: connection, cluster)
        #expect(cluster.held(key, by: 1) == nil)
    }

    @Test func `a pipeline takes effect in its order`() throws {
        let cluster = try cluster()
        let connection = try #require(cluster.connect(to: 3, loop: 0))
        let sets = (1...20).map { "SET k \($0)" }
        let numbers = send(sets + ["GET k", "DEL k", "GET k"], on: connection, cluster)
        let expected: [Reply?] =
            Array(repeating: .ok, count: 20) + [.bulk(Array("20".utf8)), .integer(1), .null]
        #expect(replies(numbers, cluster) == expected)
        #expect(value(cluster) == .null)
    }

    @Test func `what was sent later waits for what is under way`() throws {
        let cluster = try cluster()
        let connection = try #require(cluster.connect(to: 3, loop: 0))
        cluster.network.rules[.init(from: 3, to: 2)] = .hold
        let first = send(["SET k 1"], on: connection, cluster)
        let second = send(["GET k", "SET k 2", "GET k"], on: connection, cluster)
        cluster.wait(ms: 300)
        #expect(replies(first, cluster) == [nil])
        #expect(replies(second, cluster) == [nil, nil, nil])
        cluster.network.rules[.init(from: 3, to: 2)] = nil
        let held = cluster.network.takeHeld(.init(from: 3, to: 2))
        for envelope in held { cluster.mail.planArrival(envelope) }
        cluster.settle()
        #expect(replies(first, cluster) == [.ok])
        let expected: [Reply?] = [.bulk(Array("1".utf8)), .ok, .bulk(Array("2".utf8))]
        #expect(replies(second, cluster) == expected)
    }

    /// The first is lost with its connection; what follows runs elsewhere, and not before the
    /// first can run no more.
    @Test func `one of unknown fate holds up what follows until it cannot begin`() throws {
        let cluster = try cluster()
        let connection = try #require(cluster.connect(to: 3, loop: 0))
        cluster.network.rules[.init(from: 3, to: 2)] = .hold
        let numbers = send(["SET k 1"], on: connection, cluster)
        let later = send(["SET k 2", "GET k"], on: connection, cluster)
        cluster.mail.cut(3, 2)
        cluster.wait(ms: 740)
        #expect(replies(numbers, cluster) == [nil])
        #expect(replies(later, cluster) == [nil, nil])
        cluster.wait(ms: 20)
        guard case .error(let text)? = replies(numbers, cluster)[0] else {
            Issue.record("the first was answered")
            return
        }
        #expect(text.hasPrefix("NOQUORUM 0 of 2 replicas answered"))
        #expect(replies(later, cluster) == [.ok, .bulk(Array("2".utf8))])
    }

    /// The answers are lost with the connection: the writes may have run, so the read before them
    /// must not go elsewhere, where it would see them.
    @Test func `what was before one of unknown fate does not run after it`() throws {
        let cluster = try cluster()
        let connection = try #require(cluster.connect(to: 3, loop: 0))
        #expect(cluster.ask("SET k 0", at: 1) == .ok)
        cluster.network.rules[.init(from: 2, to: 3)] = .hold
        let numbers = send(["GET k", "SET k 1", "SET k 2"], on: connection, cluster)
        cluster.mail.cut(3, 2)
        cluster.wait(ms: 1100)
        guard case .error? = replies(numbers, cluster)[0] else {
            Issue.record("the read was answered \(String(describing: replies(numbers, cluster)))")
            return
        }
        #expect(value(cluster) == .bulk(Array("2".utf8)))
    }

    @Test func `a coordinator that stood still does not begin what was given up`() throws {
        let cluster = try cluster()
        let connection = try #require(cluster.connect(to: 3, loop: 0))
        cluster.pause(2)
        let numbers = send(["SET k old"], on: connection, cluster)
        cluster.wait(ms: 1100)
        #expect(replies(numbers, cluster).allSatisfy { $0 != .ok && $0 != nil })
        cluster.resume(2)
        cluster.wait(ms: 100)
        #expect(value(cluster) == .null)
    }

    @Test func `a command that comes twice is carried out once`() throws {
        let cluster = try cluster()
        let connection = try #require(cluster.connect(to: 3, loop: 0))
        cluster.network.rules[.init(from: 3, to: 2)] = .double
        let numbers = send(["INCR k", "INCR k"], on: connection, cluster)
        #expect(replies(numbers, cluster) == [.integer(1), .integer(2)])
        #expect(value(cluster) == .bulk(Array("2".utf8)))
    }

    @Test func `a read that comes twice shows nothing that was written behind it`() throws {
        let cluster = try cluster()
        let connection = try #require(cluster.connect(to: 3, loop: 0))
        #expect(cluster.ask("SET k 1", at: 1) == .ok)
        cluster.network.rules[.init(from: 3, to: 2)] = .double
        cluster.network.rules[.init(from: 2, to: 3)] = .hold
        let numbers = send(["GET k", "SET k 2"], on: connection, cluster)
        cluster.network.rules[.init(from: 2, to: 3)] = nil
        for envelope in cluster.network.takeHeld(.init(from: 2, to: 3)).reversed() {
            cluster.mail.planArrival(envelope)
        }
        cluster.settle()
        #expect(replies(numbers, cluster) == [.bulk(Array("1".utf8)), .ok])
    }

    @Test func `a read whose answer is lost is not asked again behind a later write`() throws {
        let cluster = try cluster()
        let one = ConsistencyOverride(exactly: Consistency(r: 1, w: 2, timeoutMs: 300))
        let connection = try #require(cluster.connect(to: 3, loop: 0, one))
        #expect(cluster.ask("SET k 1", at: 1) == .ok)
        cluster.network.rules[.init(from: 2, to: 3)] = .lose
        for other in [1, 4] { cluster.network.rules[.init(from: other, to: 2)] = .hold }
        let numbers = send(["GET k", "SET k 2"], on: connection, cluster)
        cluster.network.rules[.init(from: 2, to: 3)] = nil
        for other in [1, 4] {
            cluster.network.rules[.init(from: other, to: 2)] = nil
            for envelope in cluster.network.takeHeld(.init(from: other, to: 2)) {
                cluster.mail.planArrival(envelope)
            }
        }
        cluster.wait(ms: 400)
        #expect(replies(numbers, cluster)[0] != .bulk(Array("2".utf8)))
        #expect(value(cluster) == .bulk(Array("2".utf8)))
    }

    /// The coordinator takes two reads, is late with them, and has refused what came behind.
    @Test func `a read that is called back keeps its place before what was refused`() throws {
        var options = Cluster.Options()
        options.nodes = 4
        var replica = try Replica(options: options)
        replica.openLinks()
        let table = replica.topology.placement
        let key = try #require(
            (0..<1000).lazy.map { "k\($0)" }.first { name in
                let position = ObjectKey(Array(name.utf8)).position
                let partition = table.partitioning.partition(of: position)
                return table.place(of: NodeNumber(rawValue: 1), in: partition) == nil
            })
        let operations: [MartletCommands.Operation] = [.get, .init("STRLEN"), .set([1]), .exists]
        for operation in operations {
            replica.apply(
                .requested(
                    Request(
                        origin: .client(2 << 32), key: ObjectKey(Array(key.utf8)),
                        operation: operation,
                        consistency: Consistency(r: 2, w: 2, timeoutMs: 1000))))
        }
        let ids = replica.plane.coordination.forwarding.requests.ids
        try #require(ids.count == operations.count)
        let node = try #require(last(ids[0], replica))
        for id in ids.suffix(2) {
            replica.answer(.refused(id: id, .overloaded), from: node.rawValue)
        }
        replica.wait(ms: 300)
        // Another one is asked for the first, and the second waits for that.
        let other = try #require(last(ids[0], replica))
        #expect(other != node)
        replica.answer(.forwarded(id: ids[0], reply: Array("_\r\n".utf8)), from: other.rawValue)
        let (queues, forwarding) =
            (replica.plane.coordination.queues, replica.plane.coordination.forwarding)
        let lane = try #require(queues.allLanes.first)
        let sent = queues.commands(in: lane).filter { forwarding.isInFlight(queues[$0].forward) }
        #expect(sent.map { queues[$0].command.request.operation } == Array(operations.dropFirst()))
    }

    /// Whom it was sent to last.
    private func last(_ id: UInt64, _ replica: borrowing Replica) -> NodeNumber? {
        replica.plane.coordination.forwarding.requests.look(id) { $0?.last?.node }
    }

    // MARK: The parts

    @Test func `numbers are taken once`() {
        var taken = ReceivedSequences()
        let (one, other) = (LinkID(rawValue: 1), LinkID(rawValue: 2))
        let isNew: [Bool] = [5, 5, 3, 3, 6, 80, 5, 17, 17, 16, 200].map {
            taken.insert($0, one, nowNs: 1)
        }
        #expect(isNew == [true, false, true, false, true, true, false, true, false, true, true])
        let isNewElsewhere = taken.insert(5, other, nowNs: 1)
        #expect(isNewElsewhere)
    }

    @Test(arguments: [1, 63, 100_000, UInt64.max - 400_000])
    func `a number is new although a whole window has overtaken it`(first: UInt64) {
        var taken = ReceivedSequences()
        let size = ReceivedSequences.windowSize
        func countNew(_ numbers: some Sequence<UInt64>) -> UInt64 {
            UInt64(numbers.count { taken.insert($0, LinkID(rawValue: 1), nowNs: 1) })
        }
        for start in [first, first + size + 1, first + 4 * size] {
            #expect(countNew((start...start + size).reversed()) == size + 1)
            #expect(countNew(start...start + size) == 0)
        }
        // These were never received, but are too old to tell.
        #expect(countNew(first + 3 * size..<first + 4 * size - 64) == 0)
    }

    @Test func `a clock's bound is never ahead of the clock`() {
        var bounds = ClockBounds()
        let node = NodeNumber(rawValue: 2)
        #expect(bounds.leastNs(node, nowNs: 1000) == nil)
        bounds.note(node, remoteNs: 0, atNs: 1000)
        #expect(bounds.leastNs(node, nowNs: 1000) == nil)
        bounds.note(node, remoteNs: 1_000_000, atNs: 5_000_000)
        #expect(bounds.leastNs(node, nowNs: 5_000_000) == 1_000_000)
        // A frame that was long under way teaches nothing.
        bounds.note(node, remoteNs: 1_000_500, atNs: 6_000_000)
        let least = bounds.leastNs(node, nowNs: 6_000_000) ?? 0
        #expect(least <= 2_000_000 && least >= 2_000_000 - 1_000_000 / 1000)
        bounds.forget(node)
        #expect(bounds.leastNs(node, nowNs: 6_000_000) == nil)
    }
}
