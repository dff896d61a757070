internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletRESP

/// Clients that overwrite and read one key at the same moment through different nodes, while the
/// messages to one node are delayed. The winner is decided within a few messages, a window that
/// other clients seldom hit.
final class RacingWriters {
    private let scene: Scene
    private var cluster: Cluster { scene.cluster }
    private var random: SeededRandom
    private let wanted: ConsistencyOverride
    private var key: [UInt8] = []
    private var connections: [ClientConnection] = []
    /// How much they will still ask for the present key.
    private var commandsLeft = 0
    private var keysMade = 0
    private var lastValue = 0
    /// What is held back, and for how many steps.
    private var late: [Network.Way] = []
    private var lateSteps = 0

    init(_ scene: Scene, wanted: ConsistencyOverride, _ random: inout SeededRandom) {
        self.scene = scene
        self.wanted = wanted
        self.random = SeededRandom(seed: random.next())
    }

    var isBusy: Bool { connections.contains(where: \.isBusy) }

    func step() {
        lateSteps -= 1
        if lateSteps == 0 { deliverLate() }
        for connection in connections { connection.answered = [] }
        if commandsLeft <= 0, !isBusy { meet() }
        for connection in connections where commandsLeft > 0 && random.oneIn(2) {
            let count = Int.random(in: 1...3, using: &random)
            commandsLeft -= count
            cluster.send((0..<count).map { ($0, drawCommand()) }, on: connection)
        }
    }

    /// Nothing is late any more.
    func finish() {
        commandsLeft = 0
        deliverLate()
    }

    /// Some nodes, a fresh key, and perhaps one of the nodes that hears late of what others do.
    private func meet() {
        keysMade += 1
        key = [PipelineWords.sharedLetter] + Array("r\(keysMade)".utf8)
        commandsLeft = Int.random(in: 4...16, using: &random)
        var nodes = Array((1...cluster.nodes.count).shuffled(using: &random).prefix(3))
        nodes = nodes.map { cluster.node(for: .sessions, drawn: $0) }
        // Two who ask the same node meet there before others hear of either.
        if random.oneIn(2) { nodes.append(nodes[0]) }
        for connection in connections { connection.close() }
        connections = nodes.compactMap { cluster.connect(to: $0, loop: 0, wanted) }
        guard late.isEmpty, let node = nodes.first, random.oneIn(2) else { return }
        for other in 1...cluster.nodes.count where other != node && !random.oneIn(4) {
            let way = Network.Way(from: other, to: node)
            guard cluster.network.rules[way] == nil else { continue }
            cluster.network.rules[way] = .hold
            late.append(way)
        }
        lateSteps = Int.random(in: 1...6, using: &random)
    }

    private func deliverLate() {
        for way in late {
            cluster.network.rules[way] = nil
            for envelope in cluster.network.takeHeld(way) { cluster.mail.planArrival(envelope) }
        }
        late = []
    }

    private func drawCommand() -> [[UInt8]] {
        switch Int.random(in: 0..<10, using: &random) {
        case 0: return [Array("DEL".utf8), key]
        case 1...6: return [Array("GET".utf8), key]
        default:
            lastValue += 1
            return [Array("SET".utf8), key, Array("r\(lastValue)".utf8)]
        }
    }
}
