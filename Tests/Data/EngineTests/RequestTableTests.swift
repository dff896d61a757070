import MartletEssentials
import Testing

@testable import MartletEngine

@Suite struct RequestTableTests {
    private let a = NodeNumber(rawValue: 2)
    private let b = NodeNumber(rawValue: 3)
    private var table = RequestTable<String>(.purge)

    @Test mutating func `each node that was asked responds once`() {
        let id = table.issue("x", to: [a, b], deadlineNs: 10)
        let waiting = [NodeNumber(rawValue: 9), a, a, b, b].map {
            table.accept(id, from: $0)?.waiting
        }
        #expect(waiting == [nil, [b], nil, [], nil])
        #expect(table.entries.isEmpty)
    }

    @Test mutating func `a response after a timeout or a cancellation finds nothing`() {
        let first = table.issue("x", to: [a], deadlineNs: 10)
        let second = table.issue("y", to: [a], deadlineNs: 20)
        let expired = [9, 10, 11].map { table.expire($0).map(\.pending) }
        #expect(expired == [[], ["x"], []])
        table.cancel(second)
        let third = table.issue("z", to: [a], deadlineNs: 30)
        let accepted = [first, second, third].map { table.accept($0, from: a)?.pending }
        #expect(accepted == [nil, nil, "z"])
    }

    @Test mutating func `a lost node fails only the requests that wait for it`() {
        for (name, nodes) in [("x", [a]), ("y", [a, b]), ("z", [b])] {
            _ = table.issue(name, to: nodes, deadlineNs: 10)
        }
        let failed = table.fail(a).map(\.pending)
        #expect(failed == ["x", "y"])
        #expect(table.entries.map(\.waiting) == [[b], [b]])
    }

    @Test func `an ID tells receivers which job has sent the request`() {
        #expect(table.nextID == 0x1_FFFF_FFFC)
        let hint = RequestTable<String>(nil).nextID
        #expect(BackgroundRequestKind(of: hint) == nil && FlightKind(of: hint) == .handoff)
    }
}
