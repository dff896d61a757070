import MartletCommands
import MartletEssentials
import MartletObjects
import MartletRESP
import Testing

@Suite struct MultiKeyPlanTests {
    private func plan(_ command: String) throws -> MultiKeyPlan {
        let words = command.split(separator: " ").map { Array($0.utf8) }
        guard case .plan(let plan) = Invocation.interpret(arguments: words) else {
            throw NotAPlan()
        }
        return plan
    }

    private struct NotAPlan: Error {}

    private func key(_ name: String, _ operation: Operation) -> KeyRequest {
        KeyRequest(key: Array(name.utf8), operation: operation)
    }

    @Test func `a rename writes the destination before it deletes the source`() throws {
        var plan = try plan("RENAME a b")
        #expect(plan.advance(replies: []) == .requests([key("a", Operation("martlet.read"))]))
        #expect(
            plan.advance(replies: [.array([.bulk("v"), .integer(5000)])])
                == .requests([key("b", Operation("SET", "v", "PXAT", "5000"))]))
        let delete = Operation("martlet.del", "v", "5000")
        #expect(plan.advance(replies: [.ok]) == .requests([key("a", delete)]))
        #expect(plan.advance(replies: [.integer(1)]) == .finished(.ok))
    }

    @Test func `a source written to meanwhile is not deleted`() {
        let moved = StringView(bytes: [1])
        let operation = Operation("martlet.del", arguments: [moved.bytes, Array("-1".utf8)])
        #expect(operation.evaluate(current: moved, nowMs: 0).mutation == .delete)
        let newer = StringView(bytes: [2])
        #expect(operation.evaluate(current: newer, nowMs: 0) == Outcome(.integer(0)))
        #expect(operation.evaluate(current: nil, nowMs: 0) == Outcome(.integer(0)))
    }

    @Test func `a destination that appears meanwhile is not overwritten`() throws {
        for (command, expected) in [("RENAMENX a b", Reply.integer(0)), ("COPY a b", .integer(0))] {
            var plan = try plan(command)
            _ = plan.advance(replies: [])
            _ = plan.advance(replies: [.array([.bulk("v"), .integer(-1)])])
            #expect(plan.advance(replies: [.null]) == .finished(expected))
        }
    }

    /// Hundreds of large values are neither held nor combined at once.
    @Test(arguments: ["AND", "OR", "XOR"])
    func `BITOP reads a few sources at a time, as large as they are`(name: String) throws {
        let values = (0..<12).map { index in
            [UInt8](repeating: UInt8(3 * index + 129), count: 1 << 20 + index % 3)
        }
        let keys = values.indices.map { "k\($0)" }.joined(separator: " ")
        var plan = try plan("BITOP \(name) d \(keys)")
        var read = 0
        var step = plan.advance(replies: [])
        while case .requests(let requests) = step, requests[0].operation.kind == .read {
            #expect(requests.count <= 4)
            let replies = requests.indices.map {
                Reply.array([.bulk(values[read + $0]), .integer(-1)])
            }
            read += requests.count
            step = plan.advance(replies: replies)
        }
        #expect(read == values.count)
        let place = 12_345
        let expected = values.dropFirst().reduce(values[0][place]) { result, value in
            switch name {
            case "AND": result & value[place]
            case "OR": result | value[place]
            default: result ^ value[place]
            }
        }
        guard case .requests(let writes) = step, case .set(let result) = writes[0].operation
        else {
            Issue.record("no result")
            return
        }
        #expect(result.count == 1 << 20 + 2)
        #expect(result[place] == expected)
        #expect(name != "AND" || result.last == 0)
        #expect(plan.advance(replies: [.ok]) == .finished(.integer(Int64(result.count))))
    }

    @Test func `an error ends a plan with that error`() throws {
        let failed = Reply.error("NOQUORUM 1 of 2 replicas answered in 1000 ms")
        for command in [
            "MGET a b", "MSET a 1 b 2", "DEL a b", "BITOP AND d a b", "LCS a b", "COPY a b",
        ] {
            var plan = try plan(command)
            guard case .requests(let requests) = plan.advance(replies: []) else {
                Issue.record("\(command) asks nothing")
                return
            }
            var replies = [Reply](repeating: .null, count: requests.count)
            replies[requests.count - 1] = failed
            #expect(plan.advance(replies: replies) == .finished(failed))
        }
    }

    /// That a command was not begun is true of the part that says it, and not of the others.
    @Test func `an error tells that some of a command was carried out`() throws {
        let refused = "OVERLOADED why [outcome=not-done]"
        let unknown = "TRYAGAIN why [outcome=unknown]"
        let partly = "the command was carried out in part:"
        let inPart = "ERR \(partly) OVERLOADED why [outcome=partly-done]"
        let cases: [(command: String, replies: [Reply], error: String)] = [
            ("MSET a 1 b 2", [.ok, .error(refused)], inPart),
            (
                "MSET a 1 b 2", [.ok, .error("NOQUORUM", .notDone, "why")],
                "NOQUORUM \(partly) why [outcome=partly-done]"
            ),
            ("MSET a 1 b 2", [.ok, .error(unknown)], unknown),
            ("MSET a 1 b 2", [.error(refused), .error(refused)], refused),
            ("MSET a 1 b 2", [.error(refused), .error(unknown)], unknown),
            ("DEL a b", [.integer(1), .error(refused)], inPart),
            ("DEL a b", [.integer(0), .error(refused)], refused),
            ("EXISTS a b", [.integer(1), .error(refused)], refused),
        ]
        for (command, replies, error) in cases {
            var plan = try plan(command)
            _ = plan.advance(replies: [])
            #expect(plan.advance(replies: replies) == .finished(.error(error)), "\(command)")
        }
        var rename = try plan("RENAME a b")
        _ = rename.advance(replies: [])
        _ = rename.advance(replies: [.array([.bulk("v"), .integer(-1)])])
        _ = rename.advance(replies: [.ok])
        #expect(rename.advance(replies: [.error(refused)]) == .finished(.error(inPart)))
    }

    @Test func `of several values for one key the last one is written`() throws {
        var plan = try plan("MSET a 1 b 2 a 3")
        guard case .requests(let requests) = plan.advance(replies: []) else {
            Issue.record("MSET asks nothing")
            return
        }
        #expect(Set(requests.map(\.key)) == [[97], [98]])
        #expect(requests.contains(key("a", .set([51]))))
    }

    @Test func `a comparison is bounded in memory and time`() throws {
        var plan = try plan("LCS a b")
        _ = plan.advance(replies: [])
        // A byte in the other one takes a word of the table for each of these.
        let value = Reply.bulk([UInt8](repeating: 1, count: 16_000_000))
        #expect(
            plan.advance(replies: [value, .bulk("1")])
                == .finished(
                    .error(
                        "ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len"
                    )))
    }

    /// As the definition has it, and Redis: a table of all lengths, filled cell by cell.
    @Test func `subsequences of long values are those of the definition`() throws {
        var random = SeededRandom(seed: 5)
        for size in [1, 63, 64, 65, 130, 300] {
            let values = (0..<2).map { _ in
                (0..<size).map { _ in UInt8.random(in: 97...100, using: &random) }
            }
            var plan = try plan("LCS a b")
            _ = plan.advance(replies: [])
            #expect(
                plan.advance(replies: values.map { .bulk($0) })
                    == .finished(.bulk(subsequence(values[0], values[1]))))
        }
    }

    @Test(arguments: ["MGET", "DEL", "EXISTS", "MSET", "MSETNX"])
    func `a million keys are asked for some thousands at a time`(name: String) throws {
        let hasValues = name.hasPrefix("MSET")
        let count = 100_000
        let words = (0..<count).flatMap { hasValues ? ["\($0)", "v"] : ["\($0)"] }
        let command = ([name] + words).map { Array($0.utf8) }
        guard case .plan(var plan) = Invocation.interpret(arguments: command) else {
            throw NotAPlan()
        }
        var keys: Set<[UInt8]> = []
        var replies: [Reply] = []
        while case .requests(let requests) = plan.advance(replies: replies) {
            #expect(requests.count <= 8192)
            for request in requests { keys.insert(request.key) }
            replies = requests.map { request in
                switch request.operation.name {
                case "get": .bulk(request.key)
                case "set": .ok
                case "exists": .integer(name == "EXISTS" ? 1 : 0)
                default: .integer(1)
                }
            }
        }
        #expect(keys.count == count)
    }

    @Test func `what takes long is done in parts`() throws {
        var plan = try plan("LCS a b LEN")
        _ = plan.advance(replies: [])
        let values = ["ab", "ba"].map { String(repeating: $0, count: 7000) }
        var step = plan.advance(replies: values.map { .bulk($0) })
        var parts = 0
        while step == .later {
            parts += 1
            step = plan.advance(replies: [])
        }
        #expect(step == .finished(.integer(13_999)))
        #expect(parts > 10)
    }

    private func subsequence(_ left: [UInt8], _ right: [UInt8]) -> [UInt8] {
        var lengths = [[Int]](
            repeating: [Int](repeating: 0, count: right.count + 1), count: left.count + 1)
        for row in left.indices {
            for column in right.indices {
                lengths[row + 1][column + 1] =
                    left[row] == right[column]
                    ? lengths[row][column] + 1
                    : max(lengths[row][column + 1], lengths[row + 1][column])
            }
        }
        var (row, column) = (left.count, right.count)
        var found: [UInt8] = []
        while row > 0, column > 0 {
            if left[row - 1] == right[column - 1] {
                (row, column) = (row - 1, column - 1)
                found.append(left[row])
            } else if lengths[row - 1][column] > lengths[row][column - 1] {
                row -= 1
            } else {
                column -= 1
            }
        }
        return found.reversed()
    }

    @Test func `a comparison is a map for newer clients`() throws {
        var plan = try plan("LCS a b IDX")
        _ = plan.advance(replies: [])
        let range = Reply.array([.integer(0), .integer(0)])
        #expect(
            plan.advance(replies: [.bulk("x"), .bulk("x")])
                == .finished(
                    .map([
                        .bulk("matches"), .array([.array([range, range])]), .bulk("len"),
                        .integer(1),
                    ])))
    }
}
