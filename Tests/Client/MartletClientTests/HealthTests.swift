import MartletRESP
import Testing

@testable import MartletClient

/// Nodes that fail, come back, are late or say nothing, in virtual time.
@Suite struct HealthTests {
    /// Makes so many writes, one after the other; returns how many went to node 1.
    private func share(_ stage: inout Stage, of count: Int, answer: MartletRESP.Reply = .ok) -> Int
    {
        (0..<count).count { _ in
            _ = stage.call("SET", "a", "1")
            let node = stage.busy([1, 2])[0]
            stage.reply(from: node, node == 1 ? answer : .ok)
            return node == 1
        }
    }

    private let cutOff = MartletRESP.Reply.error("NOQUORUM 1 of 2 replicas answered in 9 ms")

    @Test func `a node that fails everything is avoided, longer each time, and forgiven`() {
        var stage = Stage.ready([1, 2])
        #expect(share(&stage, of: 400, answer: cutOff) == 5)
        stage.pass(ms: 1100)
        #expect(share(&stage, of: 400, answer: cutOff) == 5)
        stage.pass(ms: 1100)
        #expect(share(&stage, of: 400) == 0)
        stage.pass(ms: 6000)
        #expect(share(&stage, of: 400) == 200)
        #expect(stage.events.count { $0.label == "ejected" } == 2)
    }

    @Test func `what is the caller's fault is not held against a node`() {
        var stage = Stage.ready([1, 2])
        #expect(share(&stage, of: 40, answer: .error("ERR syntax error")) == 20)
    }

    @Test func `the last node is used however it fails`() {
        var stage = Stage.ready([1])
        #expect(share(&stage, of: 40, answer: cutOff) == 40)
    }

    @Test func `a node that is back gets its share little by little`() {
        var stage = Stage.ready([1, 2], balancing: .random)
        stage.lose(1)
        stage.pass(ms: 100)
        stage.greet(1)
        for expected in [20...80, 190...310, 440...560] {
            #expect(expected ~= share(&stage, of: 1000))
            for _ in 0..<25 {
                stage.pass(ms: 100)
                stage.tellSlots(Cluster.shared(by: [1, 2]))
            }
        }
    }

    @Test func `a connection that has died without a word is found before a call needs it`() {
        var stage = Stage.ready([1, 2]) { $0.pool.checkNs = 1000 * Stage.ms }
        stage.pass(ms: 1000)
        #expect(stage.commands(at: 1) == ["PING"])
        stage.reply(from: 2, .simple("PONG"))
        stage.pass(ms: 600)
        for _ in 0..<4 { _ = stage.call("SET", "a", "1") }
        #expect(stage.commands(at: 1) == ["PING"])
        stage.pass(ms: 4400)
        #expect(stage.events.count { $0.label == "disconnected" } == 1)
        #expect(stage.faults == [])
    }

    @Test(arguments: [true, false])
    func `a read that is later than usual is hedged, and no write`(isRead: Bool) {
        var stage = Stage.ready([1, 2]) { $0.hedgesReads = true }
        _ = stage.call("GET", "a", isRead: isRead)
        stage.pass(ms: 9)
        #expect(stage.busy([1, 2]).count == 1)
        stage.pass(ms: 2)
        #expect(stage.busy([1, 2]).count == (isRead ? 2 : 1))
    }

    @Test func `hedges leave half of the budget to what has failed`() {
        var stage = Stage.ready([1, 2]) { $0.hedgesReads = true }
        for _ in 0..<500 { _ = stage.call("GET", "a", isRead: true) }
        stage.pass(ms: 20)
        #expect(stage.events.count { $0 == .hedged } == 100)
    }

    @Test func `nodes are asked for their zones where that matters`() {
        var stage = Stage([1, 2], balancing: .zoneFirst("b"))
        for (node, zone) in [(1, "b"), (2, "a")] {
            stage.greet(node)
            #expect(stage.commands(at: node) == ["CONFIG GET zone"])
            stage.reply(from: node, .map([.bulk("zone"), .bulk(zone)]))
        }
        stage.tellSlots(Cluster.shared(by: [1, 2]))
        #expect(share(&stage, of: 20) == 20)
    }
}
