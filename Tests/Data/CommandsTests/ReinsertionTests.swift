import MartletCommands
import MartletObjects
import MartletRESP
import Testing

/// What becomes of an element whose client disconnects during its pop, or whose move fails.
@Suite struct ReinsertionTests {
    /// Runs `command` on the key `q`, which has a TTL, and `others` just after its pop.
    private func undo(_ command: String, after setup: String, meanwhile others: [String]) throws
        -> ModelStore
    {
        var store = ModelStore(nowMs: 1000)
        store.run(line: setup)
        store.run(line: "PEXPIRE q 500")
        var parsed: MultiKeyPlan?
        let words = command.split(separator: " ").map { Array($0.utf8) }
        if case .plan(let plan) = Invocation.interpret(arguments: words) { parsed = plan }
        var (plan, replies) = (try #require(parsed), [Reply]())
        plan.askForReceipts()
        while case .requests(let requests) = plan.advance(replies: replies) {
            replies = requests.map { store.run($0) }
            guard ["martlet.borrow", "martlet.take"].contains(requests[0].operation.name) else {
                continue
            }
            if plan.wait != nil { plan.abandon() }
            for line in others + ["SET destination string"] { store.run(line: line) }
        }
        return store
    }

    @Test(arguments: [
        ("BLPOP q 0", "RPUSH q a"), ("BLMPOP 0 1 q RIGHT COUNT 2", "RPUSH q a b"),
        ("BLMPOP 0 1 q LEFT COUNT 2", "RPUSH q a b c"), ("BZPOPMIN q 0", "ZADD q -inf a"),
        ("BZMPOP 0 1 q MAX COUNT 2", "ZADD q 1 a 2 b 3 c"),
        ("LMOVE q destination LEFT LEFT", "RPUSH q a"),
    ])
    func `the key gets its elements and its TTL back`(command: String, setup: String) throws {
        var (store, untouched) = (
            try undo(command, after: setup, meanwhile: []), ModelStore(nowMs: 1)
        )
        untouched.run(line: setup)
        let ttl = store.run(line: "PTTL q")
        #expect(store.value("q") == untouched.value("q") && ttl == .integer(500))
    }

    @Test(
        arguments: [
            ("BLPOP q 0", "RPUSH q a"), ("BRPOP q 0", "RPUSH q a b"),
            ("BZPOPMAX q 0", "ZADD q 1 a"),
            ("LMOVE q destination LEFT LEFT", "RPUSH q a b"),
        ], [["DEL q"], ["UNLINK q", "RPUSH q new"], ["SET q v", "DEL q"]])
    func `a deletion stands`(pop: (String, String), others: [String]) throws {
        var expected = ModelStore(nowMs: 1)
        for line in others { expected.run(line: line) }
        #expect(try undo(pop.0, after: pop.1, meanwhile: others).value("q") == expected.value("q"))
    }

    @Test(arguments: ["LPOP q", "BLPOP q 0", "LTRIM q 1 0"])
    func `a list that others have emptied gets the element back`(other: String) throws {
        #expect(
            try undo("BLPOP q 0", after: "RPUSH q a b", meanwhile: [other]).value("q")
                == .list([[97]]))
    }
}
