import MartletCommands
import MartletRESP
import Testing

/// The bounds of unions, intersections and differences. The replies only claim large sizes.
@Suite struct SourceBudgetTests {
    /// The step of the command `line` that follows the given rounds of replies.
    private func step(_ line: String, after rounds: [[Reply]]) -> MultiKeyPlan.Step? {
        let arguments = line.split(separator: " ").map { Array($0.utf8) }
        guard case .plan(var plan) = Invocation.interpret(arguments: arguments) else { return nil }
        var step = plan.advance(replies: [])
        for replies in rounds { step = plan.advance(replies: replies) }
        return step
    }

    private func isRefusal(_ step: MultiKeyPlan.Step?) -> Bool {
        guard case .finished(.error(let text))? = step else { return false }
        return text.hasPrefix("ERR the source keys exceed")
    }

    @Test(arguments: ["SUNION a b", "ZUNION 2 a a", "ZUNIONSTORE b 2 a a"])
    func `a union of too many elements is refused before they are read`(line: String) {
        let size = Reply.integer(3_000_000)
        #expect(isRefusal(step(line, after: [[size, size]])))
    }

    @Test func `a member counts each time that it is looked up`() {
        let member = Reply.bulk([UInt8](repeating: 0, count: 9 << 20))
        let sizes = [Reply.integer(1)] + [Reply](repeating: .integer(2), count: 64)
        let line = "SDIFF a" + (0..<64).map { " b\($0)" }.joined()
        #expect(isRefusal(step(line, after: [sizes, [.set([member])]])))
    }

    @Test func `large sorted sets are read one at a time`() {
        let sizes = [Reply](repeating: .integer(100_000), count: 3)
        var count = 0
        if case .requests(let requests)? = step("ZUNION 3 a b c", after: [sizes]) {
            count = requests.count
        }
        #expect(count == 1)
    }
}
