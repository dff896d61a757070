import MartletPlacement
import MartletRecords
import Testing

@testable import MartletEngineInterface
@testable import MartletSessions

/// What precedes a worker's read of the store.
@Suite struct PendingKeysTests {
    private func gather(_ node: SessionHarness) -> [ObjectKey]?? {
        var result: [ObjectKey]??
        node.desk.gatherPendingKeys(in: Position(rawValue: 0)...Position(rawValue: .max)) {
            result = .some($0)
        }
        node.settle()
        return result
    }

    @Test func `intents are named, open batches awaited, and an unverified store is not read`()
        throws
    {
        try SessionHarness.run { node in
            node.pending = [ObjectKey(Array("a".utf8), in: .zero)]
            #expect(gather(node) == .some(node.pending))
            node.cutState.lastBatch = 1
            #expect(gather(node) == .none)
            node.isVerified = false
            #expect(gather(node) == .some(nil))
        }
    }
}
