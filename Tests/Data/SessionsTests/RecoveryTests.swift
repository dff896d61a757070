import MartletCommands
import MartletEngineInterface
import MartletEssentials
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletSessions

@Suite struct RecoveryTests {
    @Test(arguments: [Reply.integer(1), .error("NOQUORUM", .notDone, "a replica is down")])
    func `a patch is given up only when no replica has its base`(read: Reply) throws {
        try SessionHarness.run { harness in
            harness.storedIntents = [.init(key: ObjectKey(Array("k".utf8)), record: [2])]
            harness.desk.recover(harness.desk.janitor.nextID())
            harness.desk.ticked()
            for reply in [.bulk([]), TransactionStep.lost, read, TransactionStep.lost] {
                if let key = harness.requestedKeys.first { try harness.answer(key, reply) }
            }
            let isResolved = harness.instructions.contains {
                if case .transactionRecovered(_, .resolved) = $0 { true } else { false }
            }
            #expect(isResolved == !read.isError)
        }
    }
}
