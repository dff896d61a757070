import MartletCommands
import MartletEssentials
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletSessions

@Suite struct RecoveryTests {
    @Test(arguments: [Reply.integer(1), .error("NOQUORUM", .notDone, "a replica is down")])
    func `a patch is given up only when no replica has its base`(read: Reply) throws {
        var janitor = TransactionJanitor(
            node: NodeNumber(rawValue: 1), run: 1, loop: 0, sweeps: false)
        let id = janitor.nextID()
        janitor.note(.recover(id))
        var plan = janitor.due(nowNs: 0)[0].plan
        let write = TransactionDecision.Write(key: TransactionKey([1], in: .zero), record: [2])
        let record = try #require(TransactionDecision.propose([write], for: id).arguments.last)
        var result: Reply?
        for replies in [
            [], [.bulk(record)], [TransactionStep.lost], [read], [TransactionStep.lost],
        ] where result == nil {
            if case .finished(let reply) = plan.advance(replies: replies) { result = reply }
        }
        #expect(result == (read.isError ? read : .ok))
    }
}
