import MartletCommands
import MartletObjects
import MartletRESP
import Testing

/// `LMOVE` between two keys, with races and failures between its steps.
@Suite struct ListMoveTests {
    private struct Mover {
        var plan: MultiKeyPlan
        var replies: [Reply] = []
        var result: Reply?

        init(_ line: String = "LMOVE from to LEFT RIGHT") throws {
            let words = line.split(separator: " ").map { Array($0.utf8) }
            var parsed: MultiKeyPlan?
            if case .plan(let plan) = Invocation.interpret(arguments: words) { parsed = plan }
            plan = try #require(parsed)
        }

        mutating func step(_ run: (KeyRequest) -> Reply) {
            switch plan.advance(replies: replies) {
            case .requests(let requests): replies = requests.map(run)
            case .finished(let reply): result = reply
            case .later: replies = []
            }
        }
    }

    private static let refused = Reply.error("TRYAGAIN", .notDone, "overloaded")
    private static let unknown = Reply.error("NOQUORUM", .unknown, "timed out")

    private func list(_ elements: String) -> Value { .list(elements.utf8.map { [$0] }) }

    /// Moves from the list `a b`. The commands in `failures` get that error, after they have been
    /// applied if its outcome is unknown.
    private func move(_ failures: [String: Reply]) throws -> (ErrorLine?, from: Value?, to: Value?)
    {
        var store = ModelStore(nowMs: 1)
        store.run(line: "RPUSH from a b")
        var mover = try Mover()
        while mover.result == nil {
            mover.step { request in
                let failure = failures[request.operation.name]
                if failure == Self.refused { return Self.refused }
                let reply = store.run(request)
                return failure ?? reply
            }
        }
        return (mover.result?.errorLine, store.value("from"), store.value("to"))
    }

    @Test func `clients in lockstep each move another element`() throws {
        var store = ModelStore(nowMs: 1)
        store.run(line: "RPUSH from a b c d e f")
        var movers = try (0..<7).map { _ in try Mover() }
        for _ in 0..<8 {
            for index in movers.indices where movers[index].result == nil {
                movers[index].step { store.run($0) }
            }
        }
        #expect(movers.map(\.result) == "abcdef".utf8.map { Reply.bulk([$0]) } + [Reply.null])
        #expect(store.value("to") == list("abcdef") && store.value("from") == nil)
    }

    @Test func `a refused push puts the element back`() throws {
        let (error, from, to) = try move(["rpush": Self.refused])
        #expect(error == Self.refused.errorLine && from == list("ab") && to == nil)
    }

    @Test func `an unknown outcome may duplicate the element but does not lose it`() throws {
        let pop = try move(["martlet.take": Self.unknown])
        #expect(pop.0?.outcome == .unknown && pop.from == list("ab") && pop.to == nil)
        let push = try move(["rpush": Self.unknown])
        #expect(push.0?.outcome == .unknown && push.from == list("ab") && push.to == list("a"))
    }

    @Test func `the element is put back into a list that has filled up meanwhile`() throws {
        var store = ModelStore(nowMs: 1)
        let large = [UInt8](repeating: 0, count: ModelStore.valueSizeMax * 2 / 3)
        let push = Operation("RPUSH", arguments: [large])
        let (from, to) = (Array("from".utf8), Array("to".utf8))
        for key in [from, to] { _ = store.run(KeyRequest(key: key, operation: push)) }
        var mover = try Mover()
        for _ in 0..<2 { mover.step { store.run($0) } }
        let refill = store.run(KeyRequest(key: from, operation: push))
        while mover.result == nil { mover.step { store.run($0) } }
        let length = store.run(line: "LLEN from")
        #expect(refill == .integer(1) && length == .integer(2))
        #expect(mover.result?.errorLine?.outcome == .notDone)
    }

    @Test func `an element that cannot be put back is in the error`() throws {
        let (error, from, _) = try move(["rpush": Self.refused, "martlet.reinsert": Self.refused])
        #expect(error?.outcome == .partlyDone && from == list("b"))
        #expect(error?.message.hasSuffix("\"a\"") == true)
    }

    @Test func `every step has the quorums of DCALL`() throws {
        var store = ModelStore(nowMs: 1)
        store.run(line: "RPUSH from a")
        var mover = try Mover("DCALL W ALL DO RPOPLPUSH from to")
        while mover.result == nil {
            mover.step { request in
                #expect(request.consistency != nil)
                return store.run(request)
            }
        }
        #expect(mover.result == .bulk("a"))
    }
}
