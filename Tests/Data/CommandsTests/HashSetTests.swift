import MartletCommands
import MartletObjects
import MartletRESP
import Testing

/// What a comparison with Redis 7.0 cannot show: field TTLs, random picks, bounds and races.
@Suite struct HashSetTests {
    private var store = ModelStore(nowMs: 1_000_000)

    private func text(_ reply: Reply) -> String {
        switch reply {
        case .array(let items), .set(let items), .map(let items):
            items.map(text).joined(separator: " ")
        case .bulk(let bytes): String(decoding: bytes, as: UTF8.self)
        case .integer(let value): "\(value)"
        case .error(let message): message
        default: "\(reply)"
        }
    }

    private mutating func run(_ line: String) -> String { text(store.run(line: line)) }

    private mutating func check(_ script: String) {
        for line in script.split(separator: "\n") {
            let parts = line.split(separator: " => ").map(String.init)
            let found = run(parts[0])
            #expect(found == parts[1], "\(line)")
        }
    }

    private func plan(_ line: String) throws -> MultiKeyPlan {
        let words = line.split(separator: " ").map { Array($0.utf8) }
        guard case .plan(let plan) = Invocation.interpret(arguments: words) else {
            throw CommandFailure("ERR not a plan")
        }
        return plan
    }

    /// Runs one step's requests and returns their replies.
    private mutating func step(_ plan: inout MultiKeyPlan, _ replies: [Reply]) -> [Reply] {
        guard case .requests(let requests) = plan.advance(replies: replies) else { return [] }
        return requests.map { store.run($0) }
    }

    @Test mutating func `fields expire as in Valkey`() {
        check(
            """
            HSET h a 1 b 2 c 3 d 4 => 4
            HEXPIRE h 10 FIELDS 2 a z => 1 -2
            HEXPIRE h 20 NX FIELDS 3 a b b => 0 1 0
            HPEXPIREAT h 1015500 GT FIELDS 3 a b c => 1 0 0
            HEXPIRETIME h FIELDS 3 a c z => 1016 -1 -2
            HEXPIRE h 0 LT FIELDS 2 d d => 2 -2
            HINCRBY h a 1 => 2
            HPTTL h FIELDS 1 a => 15500
            HSETEX h FXX KEEPTTL FIELDS 1 a 5 => 1
            HSETEX h FNX EX 1 FIELDS 2 a 6 z 6 => 0
            HGETEX h PX 100 FIELDS 2 c z => 3 null
            HPERSIST h FIELDS 3 b b z => 1 -1 -2
            HEXPIRE h -1 FIELDS 1 a => ERR invalid expire time in 'hexpire' command
            HPEXPIRE h 9223372036854775807 FIELDS 1 a => \
            ERR invalid expire time in 'hpexpire' command
            HTTL h FIELDS 2 a => ERR syntax error
            HSETEX h EX 1 KEEPTTL FIELDS 1 a 1 => ERR syntax error
            """)
        store.nowMs += 100
        check("HGETALL h => a 5 b 2\nHGETDEL h FIELDS 2 b b => 2 null\nEXPIRE h 100 => 1")
        store.nowMs += 15_400
        check("EXISTS h => 0\nHSETEX h NX FIELDS 1 a 1 => 1\nTTL h => -1\nHTTL h FIELDS 1 a => -1")
    }

    @Test mutating func `picks are distinct unless the count is negative, and reach every member`()
    {
        check("SADD s a b c d e f g h => 8")
        var seen: Set<Substring> = []
        for _ in 0..<30 {
            let picks = Set(run("SRANDMEMBER s 3").split(separator: " "))
            #expect(picks.count == 3)
            seen.formUnion(picks)
        }
        let repeated = run("SRANDMEMBER s -100").split(separator: " ")
        #expect(seen.count == 8 && repeated.count == 100 && Set(repeated) == seen)
        let popped = run("SPOP s 5")
        check("SMISMEMBER s \(popped) => 0 0 0 0 0\nSCARD s => 3")
    }

    @Test mutating func `replies that a request can inflate are refused`() {
        check("SADD s a => 1\nHSET h f \(String(repeating: "v", count: 500_000)) => 1")
        for line in [
            "SRANDMEMBER s -9223372036854775807", "HRANDFIELD h -1000 WITHVALUES",
            "HMGET h" + String(repeating: " f", count: 1000),
        ] {
            let reply = store.run(line: line)
            #expect(reply.isError)
        }
    }

    @Test mutating func `a scan returns each member of a large set once`() {
        let members = (0..<300).map(String.init)
        check("SADD s \(members.joined(separator: " ")) => 300")
        var (cursor, found, pages) = ("0", [String](), 0)
        repeat {
            let page = run("SSCAN s \(cursor) COUNT 50").split(separator: " ").map(String.init)
            (cursor, pages) = (page[0], pages + 1)
            found += page.dropFirst()
        } while cursor != "0" && pages < 10
        #expect(pages == 6 && found.sorted() == members.sorted())
    }

    @Test mutating func `SMOVE keeps the member when a step fails`() throws {
        let refusal = Reply.error("NOQUORUM", .notDone, "too few replicas")
        check("SADD a m => 1")
        for (stepsDone, outcome) in [(1, ErrorOutcome.notDone), (2, .partlyDone)] {
            var move = try plan("SMOVE a b m")
            var replies: [Reply] = []
            for _ in 0..<stepsDone { replies = step(&move, replies) }
            _ = move.advance(replies: replies)
            let isFinishedWithoutClient = move.outlivesClient
            #expect(isFinishedWithoutClient)
            guard case .finished(let reply) = move.advance(replies: [refusal]) else {
                throw CommandFailure("ERR the plan goes on")
            }
            #expect(reply.errorLine?.outcome == outcome)
            check("SISMEMBER a m => 1")
        }
    }

    @Test mutating func `opposite moves of one member do not lose it`() throws {
        // Each bit says which of the two plans takes the next of its three steps.
        for schedule in 0..<64 where schedule.nonzeroBitCount == 3 {
            store = ModelStore(nowMs: 1_000_000)
            check("SADD a m other => 2\nSADD b other => 1")
            var plans = [try plan("SMOVE a b m"), try plan("SMOVE b a m")]
            var replies: [[Reply]] = [[], []]
            for turn in (0..<6).map({ schedule >> $0 & 1 }) {
                replies[turn] = step(&plans[turn], replies[turn])
            }
            let union = run("SUNION a b")
            #expect(union.contains("m"), "schedule \(schedule)")
        }
    }

    @Test mutating func `PFMERGE keeps an element that is added between its steps`() throws {
        check("PFADD a x => 1")
        var merge = try plan("PFMERGE b a")
        let replies = step(&merge, [])
        check("PFADD b y => 1")
        _ = step(&merge, replies)
        check("PFCOUNT b => 2")
    }

    @Test mutating func `a long SORT yields to other commands`() throws {
        let members = (0..<6000).map { String($0 * 7919 % 6000) }
        check("SADD s \(members.joined(separator: " ")) => 6000\nSET w5998 x => simple(\"OK\")")
        var sort = try plan("SORT s DESC LIMIT 1 2 GET # GET w*")
        var (replies, pauses) = ([Reply](), 0)
        while true {
            switch sort.advance(replies: replies) {
            case .requests(let requests): replies = requests.map { store.run($0) }
            case .later: (replies, pauses) = ([], pauses + 1)
            case .finished(let reply):
                #expect(pauses > 0 && text(reply) == "5998 x 5997 null")
                return
            }
        }
    }
}
