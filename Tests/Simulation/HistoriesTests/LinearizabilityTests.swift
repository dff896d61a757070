import MartletHistories
import Testing

/// On a counter, whose operations return its new value.
@Suite struct LinearizabilityTests {
    private typealias Check = Linearizability<Int>

    private func add(_ amount: Int, gives result: Int?, _ start: UInt64, _ end: UInt64?)
        -> Check.Operation
    {
        Check.Operation(startNs: start, endNs: end) { state in
            result ?? state + amount == state + amount ? state + amount : nil
        }
    }

    @Test func `overlapping operations may take effect in either order`() {
        let history = [add(1, gives: 2, 0, 10), add(1, gives: 1, 5, 15), add(0, gives: 2, 16, 17)]
        #expect(Check(history).check(from: 0) == .linearizable)
    }

    @Test func `an operation follows those that ended before it started`() {
        let history = [add(1, gives: 2, 0, 10), add(1, gives: 1, 11, 15)]
        #expect(Check(history).check(from: 0) == .impossible(at: 0))
    }

    @Test func `a spontaneous change can come between any two operations`() {
        let history = [add(1, gives: 1, 0, 10), add(1, gives: 1, 11, 15), add(1, gives: 2, 16, 17)]
        #expect(Check(history).check(from: 0) == .impossible(at: 1))
        #expect(Check(history).check(from: 0) { _ in [0] } == .linearizable)
    }

    @Test func `an operation follows its predecessors although it overlaps them`() {
        var history = [add(1, gives: 2, 0, 10), add(1, gives: 1, 1, 11)]
        history[1].predecessors = [0]
        #expect(Check(history).check(from: 0) != .linearizable)
    }

    @Test func `two equal replies have no order`() {
        let history = [add(1, gives: 1, 0, 10), add(1, gives: 1, 1, 11)]
        #expect(Check(history).check(from: 0) != .linearizable)
    }

    @Test func `an unknown outcome takes effect late or never, but only once`() {
        let unknown = add(5, gives: nil, 0, nil)
        let reads = [add(0, gives: 0, 10, 11), add(0, gives: 5, 20, 21), add(0, gives: 0, 30, 31)]
        #expect(Check([unknown] + reads[..<1]).check(from: 0) == .linearizable)
        #expect(Check([unknown] + reads[..<2]).check(from: 0) == .linearizable)
        #expect(Check([unknown] + reads).check(from: 0) == .impossible(at: 3))
    }
}
