import MartletEngineInterface
import MartletEssentials
import MartletMembership
import Testing

@testable import MartletSessions

/// Nodes 1 and 2 pin their files, node 300 is only paused, and node 4 is not asked.
@Suite struct WriteBarrierTests {
    /// Whether the cut holds, if the shard changes like this between the pin and the release.
    private func holds(after change: (inout CutState) -> Void) throws -> Bool {
        let nodes = [1, 2, 300].map { NodeNumber(rawValue: $0) }
        var progress: [WriteBarrier.Progress] = []
        try SessionHarness.run { harness in
            let earlier = [NodeNumber(rawValue: 4): 7]
            (harness.cutState.preparedWrites, harness.cutState.logSkips) = (earlier, earlier)
            for step in [CutRequest.Step.holdCommands, .holdCommits, .pin, .release] {
                let sent = CutRequest(
                    step: step, cut: 1, epoch: harness.topology.epoch,
                    members: Array(nodes.prefix(2)), paused: nodes)
                if step == .release { change(&harness.cutState) }
                let received = try #require(CutRequest(words: sent.words))
                progress.append(harness.desk.barrier.take(received))
            }
        }
        return progress.allSatisfy { $0 == .done }
    }

    @Test(arguments: [1, 2, 300, 4] as [UInt16])
    func `only a transaction of a node that is not paused fails the cut`(driver: UInt16) throws {
        let isMade = try holds { $0.preparedWrites[NodeNumber(rawValue: driver), default: 0] += 1 }
        #expect(isMade == (driver != 4))
    }

    @Test func `an abort releases the files, also after the barrier has opened`() throws {
        try SessionHarness.run { harness in
            func take(_ step: CutRequest.Step) -> WriteBarrier.Progress {
                harness.desk.barrier.take(
                    CutRequest(
                        step: step, cut: 7, epoch: harness.topology.epoch, members: [], paused: []))
            }
            #expect(take(.probe) == .done && !harness.desk.barrier.isClosed)
            #expect([.holdCommands, .holdCommits, .pin, .release].allSatisfy { take($0) == .done })
            #expect(harness.unpinnedCuts.isEmpty)
            _ = take(.abort)
            #expect(harness.unpinnedCuts == [7])
        }
    }

    @Test(arguments: [2, 300, 4] as [UInt16])
    func `skipped log entries fail the cut unless their leader has a part`(leader: UInt16) throws {
        let isMade = try holds { $0.logSkips[NodeNumber(rawValue: leader), default: 0] += 1 }
        #expect(isMade == (leader == 2))
    }
}
