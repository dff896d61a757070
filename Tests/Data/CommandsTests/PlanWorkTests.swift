import MartletCommands
import MartletObjects
import MartletRESP
import Testing

/// Which steps of `SORT` and of set algebra leave the loop.
@Suite struct PlanWorkTests {
    private static let commands = [
        "SUNION s t", "SINTER s t", "SDIFF s t", "SINTERCARD 2 s t", "SUNIONSTORE d s t",
        "SDIFFSTORE d s t", "ZUNION 2 z t WEIGHTS 2 3 WITHSCORES", "ZINTERCARD 2 z t",
        "ZDIFFSTORE d 2 z t", "ZINTERSTORE d 2 z s", "ZRANGESTORE d z 0 -1",
        "GEOSEARCHSTORE d z FROMMEMBER 10000000 BYRADIUS 5 km", "SORT s DESC", "SORT z STORE d",
        "SORT s BY w* GET # GET w* STORE d", "SORT z BY nosort",
    ]

    private func makeStore(count: Int) -> ModelStore {
        var store = ModelStore(nowMs: 1_800_000_000_000)
        store.collectionSizeMax = 16 << 20
        let numbers = 10_000_000..<10_000_000 + count
        store.run(line: "SADD s " + numbers.map { "\($0)" }.joined(separator: " "))
        store.run(line: "SADD t " + (numbers.map { "\($0 + 5)" } + ["x"]).joined(separator: " "))
        let scored = numbers.map { "\(3_471_579_339_700_058 - $0) \($0)" }
        store.run(line: "ZADD z " + scored.joined(separator: " "))
        return store
    }

    /// Runs a command as a session does.
    private func run(_ line: String, on store: inout ModelStore) throws -> (Reply, works: Int) {
        let words = line.split(separator: " ").map { Array($0.utf8) }
        var parsed: MultiKeyPlan?
        if case .plan(let plan) = Invocation.interpret(arguments: words) { parsed = plan }
        var plan = try #require(parsed)
        var (replies, works): ([Reply], Int) = ([], 0)
        while true {
            var step = MultiKeyPlan.Step.later
            if plan.needsWorker(given: replies) {
                let work = PlanWork(plan, replies: replies)
                work.run()
                (plan, step) = work.result()
                works += 1
            } else {
                step = plan.advance(replies: replies)
            }
            switch step {
            case .finished(let reply): return (reply, works)
            case .later: replies = []
            case .requests(let requests): replies = requests.map { store.run($0) }
            }
        }
    }

    /// Reading the large source would need a worker.
    @Test(arguments: [
        ("ZINTER 2 s small WEIGHTS 5 1 WITHSCORES", Reply.pairs([.bulk("10000001"), .double(7)])),
        (
            "ZINTER 3 z small t AGGREGATE MAX WITHSCORES", .pairs([])
        ),
        (
            "ZINTER 3 z small s AGGREGATE MAX WITHSCORES",
            .pairs([.bulk("10000001"), .double(3_471_579_329_700_057)])
        ),
        ("ZDIFF 3 small t z WITHSCORES", .pairs([.bulk("other"), .double(3)])),
        ("ZINTERSTORE d 2 small z", .integer(1)), ("ZINTERCARD 2 z small", .integer(1)),
    ])
    func `a large source is asked only for the members of a small one`(
        line: String, expected: Reply
    ) throws {
        var store = makeStore(count: 9000)
        store.run(line: "ZADD small 2 10000001 3 other")
        let (reply, works) = try run(line, on: &store)
        #expect(reply == expected)
        #expect(works == 0)
    }

    @Test(arguments: [10, 9000])
    func `only large sources need a worker, which computes what the loop would`(count: Int) throws {
        let original = makeStore(count: count)
        for line in Self.commands {
            var (onLoop, onWorker) = (original, original)
            let (reply, works) = try run(line, on: &onWorker)
            let isEqual =
                reply == onLoop.run(line: line) && onWorker.value("d") == onLoop.value("d")
            #expect(isEqual && !reply.isError, "\(line)")
            #expect(count == 10 ? works == 0 : (1...4).contains(works), "\(line): \(works)")
        }
    }

    @Test func `a worker reports an error like the loop`() throws {
        var store = makeStore(count: 9000)
        let (reply, works) = try run("SORT t", on: &store)
        #expect(reply == .error("ERR One or more scores can't be converted into double"))
        #expect(works == 1)
    }

    @Test func `reads of many members are precomputed, unless they are streamed`() throws {
        let store = makeStore(count: 5000)
        func isLong(_ operation: Operation, _ key: String) throws -> Bool {
            operation.processes(
                over: 512 << 10, of: try #require(store.object(key)), nowMs: store.nowMs)
        }
        let probes = (0..<5000).map { Array("\($0)".utf8) }
        let area = ["FROMMEMBER", "10000000", "BYRADIUS", "5", "km"].map { Array($0.utf8) }
        let any = ["COUNT", "1", "ANY"].map { Array($0.utf8) }
        #expect(try isLong(Operation("SMEMBERS"), "s"))
        #expect(try isLong(Operation("SMISMEMBER", arguments: probes), "s"))
        #expect(try !isLong(Operation("SMISMEMBER", "1", "2"), "s"))
        #expect(try isLong(Operation("martlet.zrange", "0", "-1"), "z"))
        #expect(try !isLong(Operation("martlet.zrange", "0", "9"), "z"))
        #expect(try isLong(Operation("GEOSEARCH", arguments: area), "z"))
        #expect(try !isLong(Operation("GEOSEARCH", arguments: area + any), "z"))
        #expect(try !isLong(Operation("martlet.stream", "SMEMBERS", "s"), "s"))
    }
}
