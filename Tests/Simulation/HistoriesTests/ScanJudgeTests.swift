import MartletHistories
import Testing

/// Which keys a scan has to show, and which it must not.
@Suite struct ScanJudgeTests {
    private let key = Array("k".utf8)

    /// - Parameter times: how often the scan, from 100 ms to 200 ms, shows the key.
    private func kind(
        _ history: PlainHistory, shown times: Int, replicas: Int = 2
    ) -> Defect.Kind? {
        let scan = ScanRecord(
            calledNs: 100_000_000, answeredNs: 200_000_000, replicas: replicas,
            keys: [[UInt8]](repeating: key, count: times))
        return ScanJudge(JudgeRules()).defect(in: scan, of: key, history.records)?.kind
    }

    @Test func `a key that stays is shown once`() {
        let history = PlainHistory(("SET k 1", .line("OK")), ("GET k", .bytes([0x31])))
        #expect(kind(history, shown: 1) == nil)
        #expect(kind(history, shown: 0) == .lost)
        #expect(kind(history, shown: 2) == .invented)
    }

    @Test func `a key that was removed is not shown`() {
        var history = PlainHistory(("SET k 1", .line("OK")), ("DEL k", .integer(1)))
        #expect(kind(history, shown: 0) == nil)
        #expect(kind(history, shown: 1) == .returned)
        // Somebody writes it again meanwhile.
        history.add("SET k 2", .line("OK"), 150...160)
        #expect(kind(history, shown: 0) == nil)
        #expect(kind(history, shown: 1) == nil)
    }

    @Test func `a key that nobody wrote is not shown`() {
        #expect(kind(PlainHistory(("GET k", .nothing)), shown: 1) == .returned)
        #expect(kind(PlainHistory(("SET k 1", .error("ERR too long"))), shown: 1) == .returned)
    }

    @Test func `what may be removed meanwhile may be shown or not`() {
        for removal in ["DEL k", "PEXPIRE k 10"] {
            var history = PlainHistory(("SET k 1", .line("OK")))
            // Nobody knows whether it took effect, nor when.
            history.add(removal, nil, 50...60)
            #expect(kind(history, shown: 0) == nil)
            #expect(kind(history, shown: 1) == nil)
        }
    }

    @Test(arguments: ["APPEND k 2", "SETRANGE k 1 2", "INCR k", "SET k 2 KEEPTTL"])
    func `a change does not save a key from its deadline`(change: String) {
        var history = PlainHistory()
        history.add("SET k 1 PX 50", .line("OK"), 0...5)
        history.add(change, change.hasSuffix("TTL") ? .line("OK") : .integer(2), 10...15)
        #expect(kind(history, shown: 0) == nil)
        history.add("SET k 3", .line("OK"), 20...25)
        #expect(kind(history, shown: 0) == .lost)
    }

    @Test func `an expiring value below a majority may beat a later one`() {
        var history = PlainHistory()
        history.numbers = CommandRecord.Numbers(n: 3, r: 2, w: 1)
        history.add("SET k 1 PX 50", .line("OK"), 0...5)
        history.numbers = CommandRecord.Numbers(n: 3, r: 2, w: 2)
        history.add("SET k 2", .line("OK"), 20...25)
        #expect(kind(history, shown: 0) == nil)
    }

    @Test func `a scan of too few replicas may miss what others have`() {
        var history = PlainHistory()
        history.numbers = CommandRecord.Numbers(n: 3, r: 2, w: 2)
        history.add("SET k 1", .line("OK"), 0...5)
        #expect(kind(history, shown: 0, replicas: 1) == nil)
        #expect(kind(history, shown: 0, replicas: 2) == .lost)
    }

    @Test func `a flush removes it`() {
        var history = PlainHistory(("SET k 1", .line("OK")))
        history.add("FLUSHALL k", .line("OK"), 20...30)
        #expect(kind(history, shown: 1) == .returned)
        #expect(history.kinds() == [])
        history.add("GET k", .bytes([0x31]), 40...45)
        #expect(history.kinds() == [.stale])
    }
}
