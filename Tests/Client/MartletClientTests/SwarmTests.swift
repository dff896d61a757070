import MartletEssentials
import MartletRESP
import Testing

@testable import MartletClient

/// Nodes that do anything at any time, drawn from a seed. Whatever they do, promises are kept.
@Suite struct SwarmTests {
    private static let nodes = Array(1...4)

    @Test(arguments: 0..<200)
    func `every call is answered once and in time, and no write is made twice`(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        let balancing = Balancing.all[Int(seed) % Balancing.all.count]
        var stage = Stage(Array(Self.nodes.prefix(2)), balancing: balancing, seed: seed) {
            $0.hedgesReads = seed % 3 != 0
            $0.pool.isolatesReads = seed % 4 == 1
            $0.pool.exclusiveConnectionsPerNode = 2
            $0.pool.checkNs = seed < 100 ? 1000 * Stage.ms : nil
        }
        var calls: [CallID] = []
        for _ in 0..<400 { step(&stage, &calls, &random) }
        stage.apply(.closed)
        stage.pass(ms: 5001)
        #expect(stage.faults == [])
        #expect(stage.hasStopped)
        #expect(Set(stage.answers.keys) == Set(calls))
        #expect(stage.repeatedWrites == [])
    }

    private func step(_ stage: inout Stage, _ calls: inout [CallID], _ random: inout SeededRandom) {
        let node = Self.nodes.randomElement(using: &random) ?? 1
        switch Int.random(in: 0..<20, using: &random) {
        case 0..<6:
            // Each write is another one, so that a second one would be seen.
            let isRead = random.oneIn(2)
            let name = isRead ? "GET" : "WRITE\(calls.count)"
            let timeoutMs = UInt64.random(in: 1...3000, using: &random)
            let key = "key\(node)".storedBytes
            var command = Command([name.storedBytes, key], key: key, isRead: isRead)
            if random.oneIn(5) { command.lease = Lease(.only) }
            calls.append(stage.call(command, timeoutMs: timeoutMs))
        case 6: calls.randomElement(using: &random).map { stage.apply(.cancelled($0)) }
        case 7: stage.greetAll()
        case 8..<10: stage.greet(node)
        case 10: stage.lose(node)
        case 11: stage.pass(ms: UInt64.random(in: 0...1500, using: &random))
        case 12:
            let table = Cluster.shared(by: Array(Self.nodes.shuffled(using: &random).prefix(3)))
            stage.tellSlots(table)
        case 13: stage.refuse(from: node, "CLOCK wrong")
        case 14: stage.refuse(from: node, "OVERLOADED now")
        case 15: stage.reply(from: node, .error("NOQUORUM 1 of 2 replicas answered in 9 ms"))
        case 16:
            let bytes = (0..<9).map { _ in
                Array("+-:$*%>_\r\n019a".utf8).randomElement(using: &random) ?? 0
            }
            if let connection = stage.connection(to: node) {
                stage.apply(.received(connection, bytes))
            }
            // Whoever talks like that knows no more which command was which.
            stage.lose(node)
        default: stage.reply(from: node, .ok)
        }
    }
}
