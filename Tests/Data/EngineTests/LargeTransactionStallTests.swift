import MartletPeerProtocol
import MartletRESP
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// The node that has a transaction's branch stalls for a second, while it is sent the values.
@Suite struct LargeTransactionStallTests {
    @Test(arguments: [(size: 4 << 20, isRestarted: false), (size: 100, isRestarted: true)])
    func `only a large transaction waits for it`(size: Int, isRestarted: Bool) throws {
        let stage = try StagedCluster(nodes: 5)
        // The first key's home lacks the second, so the transaction is not forwarded whole.
        let first = stage.test.keys { !$0.contains(1) }[0]
        let home = stage.test.replicas(first)[0]
        let keys = [first, stage.test.keys { !$0.contains(1) && !$0.contains(home) }[0]]
        let value = [UInt8](repeating: 7, count: size)
        let client = try #require(stage.cluster.connect(to: 1, loop: 0, isObserved: false))
        stage.hold(from: stage.nodes, to: stage.nodes)
        stage.cluster.send(
            [[Array("MSET".utf8)] + keys.flatMap { [Array($0.utf8), value] }], on: client)
        func host() -> Int? {
            stage.cluster.network.held.first { $0.messages.contains { $0.forwards(value) } }?.to
        }
        for _ in 0..<200 where host() == nil { stage.step() }
        let stalled = try #require(host())
        stage.cluster.pause(stalled)
        stage.releaseAll()
        stage.cluster.wait(ms: 1000)
        #expect((client.openCount == 0) == isRestarted)
        stage.cluster.resume(stalled)
        #expect(try stage.reply(client) == "OK")
        let branches = try stage.nodes.map { try stage.test.plane($0).counters.branches }
        #expect((branches.reduce(0, +) > keys.count) == isRestarted)
    }
}

extension PeerMessage {
    fileprivate func forwards(_ value: [UInt8]) -> Bool {
        if case .forward(_, _, let arguments) = self { arguments.contains(value) } else { false }
    }
}
