import MartletClient
import MartletHistories
import MartletRESP
import MartletTestSupport
import Synchronization
import Testing

extension ClusterScenarios {
    /// MartletClient with real nodes.
    @Suite struct ClientLibraryScenarios {}
}

extension Cluster {
    /// A client that is told of one node, and of one that is not there.
    fileprivate func client(
        _ change: (inout Martlet.Configuration) -> Void = { _ in }
    ) throws -> Martlet {
        let nobody = Ports.take(1)[0]
        var configuration = Martlet.Configuration(
            nodes: ["127.0.0.1:\(nobody)", "localhost:\(ports[0])"])
        change(&configuration)
        return try Martlet(configuration)
    }
}

extension ClusterScenarios.ClientLibraryScenarios {
    // MARK: What nodes answer

    @Test func `values, counters and deadlines are what was asked for`() async throws {
        let client = try Cluster(nodes: 3).client()
        #expect(try await client.set("text", to: "one", if: .isAbsent))
        #expect(try await !client.set("text", to: "two", if: .isAbsent))
        #expect(try await client.set("text", to: "two", returning: String.self) == "one")
        #expect(try await client.get("text") == "two")
        #expect(try await client.get("nothing") == nil)
        #expect(try await client.append("!", to: "text") == 4)
        #expect(try await client.getrange("text", from: 1, to: 2, as: String.self) == "wo")
        #expect(try await client.setrange("text", at: 0, to: "T") == 4)
        #expect(try await client.getdel("text") == "Two!")
        #expect(try await client.incr("count", by: 5) == 5)
        #expect(try await client.decr("count") == 4)
        #expect(try await client.incrbyfloat("price", by: 1.25) == 1.25)
        try await client.mset(["a": 1, "b": "ohmytext", "c": "mynewtext"])
        #expect(try await client.mget(["c", "x", "a"]) == ["mynewtext", nil, "1"])
        #expect(try await client.lcs("b", "c") == "mytext")
        #expect(try await client.lcsParts("b", "c", sizeMin: 4).parts.map(\.left) == [4..<8])
        #expect(try await client.expire("a", after: .seconds(100)))
        guard case .limited(let rest) = try await client.ttl("a") else {
            throw Failure("there is no deadline")
        }
        #expect(.seconds(90) < rest && rest <= .seconds(100))
        #expect(try await client.persist("a"))
        #expect(try await client.ttl("a") == .unlimited)
        await #expect(throws: ClientError.self) { try await client.incr("b") }
        await client.close()
    }

    @Test func `bits, keys and whole values are what was asked for`() async throws {
        let client = try Cluster(nodes: 3).client()
        #expect(try await !client.setbit("bits", at: 9, to: true))
        #expect(try await client.getbit("bits", at: 9))
        #expect(try await client.bitcount("bits") == 1)
        #expect(try await client.bitpos("bits", of: true) == 9)
        #expect(try await client.bitop(.not, ["bits"], into: "others") == 2)
        let steps: [BitFieldStep] = [
            .get(.unsigned(8, at: 8)), .increment(.unsigned(2, at: 0), by: 9, overflow: .fail),
        ]
        #expect(try await client.bitfield("bits", steps) == [64, nil])
        #expect(try await client.bitfieldRO("bits", [.signed(2, at: 9)]) == [-2])
        let dump = try #require(try await client.dump("bits"))
        try await client.restore("copy", from: dump)
        await #expect(throws: ClientError.self) { try await client.restore("copy", from: dump) }
        #expect(try await client.copy("copy", to: "third"))
        try await client.rename("third", to: "fourth")
        #expect(try await client.exists("copy", "third", "fourth") == 2)
        #expect(try await client.type("copy") == "string")
        #expect(try await client.type("third") == nil)
        #expect(try await Set(client.keys("*o*")) == ["others", "copy", "fourth"])
        #expect(try await client.del("copy", "third", "fourth") == 2)
        let usage = try await client.command("MEMORY", "USAGE", "bits", on: "bits", isRead: true)
        #expect(usage != .null)
        await client.close()
    }

    @Test func `a scan shows every key once`() async throws {
        let client = try Cluster(nodes: 3).client()
        let keys = Set((0..<3000).map { Key("key:\($0)") })
        for part in Array(keys).chunks(of: 500) {
            try await client.mset(Dictionary(uniqueKeysWithValues: part.map { ($0, "v") }))
        }
        var found: [Key] = []
        for try await key in client.scan("key:*", pageCount: 100) { found.append(key) }
        #expect(found.count == keys.count)
        #expect(Set(found) == keys)
        await client.close()
    }

    @Test func `commands go straight to nodes that have their keys, and to all of these`()
        async throws
    {
        let cluster = try Cluster(nodes: 5)
        let client = try cluster.client { $0.balancing = .roundRobin }
        let forwards = { try cluster.nodes.map { try $0.metric("martlet_forwards_total") } }
        let commands = { try cluster.nodes.map { try $0.metric("martlet_commands_total") } }
        // At first the client knows one node only, and not who has which keys.
        var forwardsBefore: [Double]
        repeat {
            forwardsBefore = try forwards()
            for index in 0..<50 { try await client.set("key:\(index)", to: "old") }
        } while try forwards() != forwardsBefore
        let commandsBefore = try commands()
        for index in 0..<1000 { try await client.set("key:\(index)", to: index) }
        let values = try await client.mget((0..<1000).map { Key("key:\($0)") }, as: Int.self)
        #expect(values == (0..<1000).map { $0 })
        #expect(try forwards() == forwardsBefore)
        let shares = zip(try commands(), commandsBefore).map { $0 - $1 }
        #expect(shares.allSatisfy { $0 > 50 }, "\(shares)")
        await client.close()
    }

    // MARK: Siblings

    @Test func `whoever updates a key at the same time, nothing is lost`() async throws {
        let cluster = try Cluster(nodes: 3)
        let clients = try (0..<4).map { _ in try cluster.client() }
        try await withThrowingTaskGroup(of: Void.self) { group in
            for (index, client) in clients.enumerated() {
                group.addTask {
                    for round in 0..<10 {
                        try await client.update("cart", as: String.self) { siblings in
                            let items = Set(siblings.flatMap { $0.split(separator: ",") })
                            return items.union(["\(index).\(round)"]).joined(separator: ",")
                        }
                    }
                }
            }
            try await group.waitForAll()
        }
        let strict = Consistency(r: .all, w: .all)
        let cart = try await clients[0].getVersioned("cart", consistency: strict)
        let items = Set(cart.values.flatMap { $0.split(separator: ",") })
        #expect(items.count == 40)
        try await clients[1].put("cart", "paid", replacing: cart.context, consistency: strict)
        let paid = try await clients[2].getVersioned("cart")
        #expect(paid.values == ["paid"])
        try await clients[3].delete("cart", replacing: paid.context)
        #expect(try await clients[0].get("cart") == nil)
        for client in clients { await client.close() }
    }

    // MARK: Pipelines, tokens and sessions

    @Test func `a pipeline over five nodes keeps the order of each key`() async throws {
        let client = try Cluster(nodes: 5).client()
        try await client.set("text", to: "no number")
        var pipeline = Pipeline()
        for index in 0..<3000 { pipeline.incr("count:\(index % 30)") }
        pipeline.incr("text")
        let strict = client.with(consistency: Consistency(r: .all, w: .all))
        for (round, client) in [client, strict].enumerated() {
            let responses = try await client.execute(pipeline)
            let counts = (0..<3000).map { Response.integer(Int64(100 * round + $0 / 30 + 1)) }
            #expect(Array(responses.dropLast()) == counts)
            guard case .error(let error) = responses.last else { throw Failure("no error") }
            #expect(error.code == .invalid)
        }
        await client.close()
    }

    @Test func `a token counts once through every node, also after all were killed`() async throws {
        let cluster = try Cluster(nodes: 5)
        let text = IdempotencyToken().description
        for isRestarted in [false, true] {
            if isRestarted {
                for node in cluster.nodes { node.kill() }
                for node in cluster.nodes { try node.start() }
                try cluster.waitUntilReady()
            }
            for port in cluster.ports {
                let client = try cluster.client {
                    ($0.nodes, $0.followsRing) = (["127.0.0.1:\(port)"], false)
                }
                #expect(try await client.once(IdempotencyToken(text)).incr("count", by: 7) == 7)
                await client.close()
            }
        }
        #expect(try cluster[0].call("GET", "count") == .bulk("7"))
    }

    @Test func `a session fails rather than go back, and another process goes on with it`()
        async throws
    {
        let cluster = try Cluster(nodes: 3)
        let modest = Consistency(r: .one, w: .one)
        let client = try cluster.client()
        try await client.with(consistency: Consistency(w: .all)).set("cart", to: "old")
        try cluster[0].stop()
        let writer = try Martlet("127.0.0.1:\(cluster[1].port)").with(timeout: .seconds(30))
        var session = try writer.session(consistency: modest)
        try await session.put("cart", "new")
        for node in cluster.nodes[1...] { try node.stop() }
        try cluster[0].start()
        try wait(for: "the node that has missed it to answer alone") {
            try cluster[0].call("DGET", "cart", "R", "1").siblings?.values == ["old"]
        }
        var other = try cluster.client().session(continuing: session.token, consistency: modest)
        await #expect(throws: ClientError.self) { try await other.get("cart") }
        for node in cluster.nodes[1...] { try node.start() }
        try cluster.waitUntilReady()
        #expect(try await other.get("cart") == ["new"])
    }

    @Test func `who watches the ring is told of a new member`() throws {
        let cluster = try Cluster(nodes: 1)
        let connection = try cluster[0].connect()
        #expect(try connection.call("RINGWATCH").isError)
        _ = try connection.call("HELLO", "3")
        #expect(try connection.call("RINGWATCH") == .integer(1))
        try cluster.add()
        try wait(for: "the push") {
            try connection.call("PING") == .push([.bulk("ring"), .integer(2)])
        }
    }

    // MARK: Failures

    /// Half of the callers have default settings, the others tokens.
    @Test func `through kill, pause, cut, join and leave calls succeed or say unknown`() throws {
        let network = try ProxyNetwork(nodes: 6)
        let settings = ["request-timeout-ms": "1000", "shards": "1"]
        let cluster = try Cluster(nodes: 5, settings, on: network)
        var plan = Load.Plan(clients: 8, seed: 15, pauseUs: 10_000)
        plan.libraries = [try cluster.client(), try cluster.client().once()]
        let load = Load(on: cluster.nodes, plan)
        let steps: [() throws -> Void] = [
            {}, cluster[0].kill, cluster[0].start, cluster.waitUntilReady,
            cluster[1].pause, cluster[1].resume, cluster.waitUntilReady,
            { network.apply(.split([2], cluster.others([2]))) }, network.heal,
            cluster.waitUntilReady, { try cluster.add() }, { try cluster.leave(3) },
        ]
        for step in steps {
            try step()
            try load.waitFor(more: 400)
        }
        let record = load.stop()
        #expect(record.troubles.map(\.text).filter { !$0.hasPrefix("outcome unknown") } == [])
        #expect(try cluster[0].martletctl("transfers", "--watch").isSuccess)
        #expect(try cluster.defects(in: record, plan, .eventual, after: .reads) == [])
    }

    /// What became of the calls of many tasks.
    private final class Tally: Sendable {
        struct Counts {
            var reads = 0
            var acknowledged = 0
            var unknown = 0
            var failures: [String] = []
        }

        private let counts = Mutex(Counts())

        var now: Counts { counts.withLock { $0 } }

        func readAndCount(_ client: Martlet) async {
            do {
                guard try await client.get("value") == "there" else { return }
                counts.withLock { $0.reads += 1 }
                try await client.incr("count")
                counts.withLock { $0.acknowledged += 1 }
            } catch let error as ClientError where error.outcome == .unknown {
                counts.withLock { $0.unknown += 1 }
            } catch let error as ClientError where error.code == .cancelled {
                // The work is over.
            } catch {
                counts.withLock { $0.failures.append("\(error)") }
            }
        }
    }

    @Test func `while a node is killed reads go on, and no increment is lost or made twice`()
        async throws
    {
        let cluster = try Cluster(nodes: 3)
        let client = try cluster.client()
        try await client.set("value", to: "there")
        let tally = Tally()
        let work = Task {
            await withTaskGroup(of: Void.self) { group in
                for _ in 0..<20 {
                    group.addTask {
                        while !Task.isCancelled { await tally.readAndCount(client) }
                    }
                }
            }
        }
        func goOn(_ what: String) throws {
            let before = tally.now.acknowledged
            try wait(for: "work to go on \(what)") { tally.now.acknowledged > before + 500 }
        }
        try goOn("with all nodes")
        cluster[0].kill()
        try goOn("without the node that the client was told of")
        try cluster[0].start()
        try cluster.waitUntilReady()
        try goOn("with all nodes again")
        work.cancel()
        await work.value
        let end = tally.now
        #expect(end.failures == [])
        let count = try #require(try await client.get("count", as: Int.self))
        #expect(end.acknowledged...end.acknowledged + end.unknown ~= count)
        await client.close()
    }

    @Test func `a node that stands still holds nobody up for longer than the patience`()
        async throws
    {
        let cluster = try Cluster(nodes: 3)
        let client = try cluster.client { $0.readPatience = .milliseconds(300) }
        for index in 0..<30 { try await client.set("key:\(index)", to: index) }
        cluster[1].pause()
        let start = ContinuousClock.now
        for index in 0..<30 {
            #expect(try await client.get("key:\(index)", as: Int.self) == index)
        }
        #expect(ContinuousClock.now - start < .seconds(10))
        cluster[1].resume()
        await client.close()
    }

    @Test func `without a majority the error says what is known`() async throws {
        let cluster = try Cluster(nodes: 3)
        let client = try cluster.client()
        try await client.set("key", to: 1)
        for node in cluster.nodes[1...] { node.kill() }
        try wait(for: "the last node to notice") {
            try cluster[0].call("SET", "key", "1").isError("NOQUORUM")
        }
        // Until the client has noticed too, it may send the write to a node that was killed.
        var error: ClientError?
        for _ in 0..<10 where error == nil || error?.code == .disconnected {
            error = await #expect(throws: ClientError.self) { try await client.set("key", to: 2) }
        }
        #expect(error?.code == .noQuorum)
        let modest = try cluster.client { $0.consistency = Consistency(r: .one, w: .one) }
        #expect(try await modest.get("key") != nil)
        await modest.close()
        await client.close()
        await #expect(throws: ClientError.self) { try await client.get("key") }
    }

    @Test func `a wrong password is told at once`() async throws {
        let cluster = try Cluster(nodes: 1, ["password": "secret"])
        let right = try cluster.client { $0.password = "secret" }
        try await right.ping()
        await right.close()
        for password in [nil, "wrong"] {
            let client = try cluster.client { $0.password = password }
            let error = await #expect(throws: ClientError.self) { try await client.ping() }
            let expected: ClientError.Code = password == nil ? .passwordRequired : .wrongPassword
            #expect(error?.code == expected)
        }
    }
}

extension Array {
    fileprivate func chunks(of count: Int) -> [ArraySlice<Element>] {
        stride(from: 0, to: self.count, by: count).map {
            self[$0..<Swift.min($0 + count, self.count)]
        }
    }
}
