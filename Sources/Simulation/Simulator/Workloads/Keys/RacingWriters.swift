internal import MartletCommands
internal import MartletEssentials
internal import MartletRESP

/// Clients that overwrite and read one key at the same moment through different nodes, while the
/// messages to one node are delayed. The winner is decided within a few messages, a window that
/// other clients seldom hit.
final class RacingWriters {
    private let cluster: Cluster
    private var connections: [ClientConnection] = []
    private var (races, commandsLeft) = (0, 0)
    /// The links whose messages are held, and for how many more steps.
    private var held: [Network.Way] = []
    private var heldSteps = 0

    init(_ cluster: Cluster) { self.cluster = cluster }

    var isBusy: Bool { connections.contains(where: \.isBusy) }

    func step(_ commands: inout CommandGenerator, _ random: inout SeededRandom) {
        heldSteps -= 1
        if heldSteps == 0 { releaseMessages() }
        if commandsLeft <= 0 || connections.isEmpty, !isBusy { beginRace(&random) }
        let key = [StringKey.sharedLetter] + "r\(races)".utf8
        for connection in connections where commandsLeft > 0 && random.oneIn(2) {
            let batch = (0...random.index(below: 3)).map { _ in commands.draw(.race, on: key) }
            commandsLeft -= batch.count
            cluster.send(batch, on: connection)
        }
    }

    func releaseMessages() {
        for way in exchange(&held, with: []) {
            cluster.network.rules[way] = nil
            for envelope in cluster.network.takeHeld(way) { cluster.mail.planArrival(envelope) }
        }
    }

    private func beginRace(_ random: inout SeededRandom) {
        races += 1
        commandsLeft = Int.random(in: 4...16, using: &random)
        var nodes = cluster.nodes.shuffled(using: &random).prefix(3).map {
            cluster.node(for: .sessions, drawn: $0.index)
        }
        // Two clients of one node meet there before other nodes learn of either.
        if random.oneIn(2) { nodes.append(nodes[0]) }
        for connection in connections { connection.close() }
        let quorums = cluster.options.strictQuorums
        connections = nodes.compactMap { cluster.connect(to: $0, loop: 0, quorums) }
        guard held.isEmpty, random.oneIn(2) else { return }
        held = cluster.nodes.map { Network.Way(from: $0.index, to: nodes[0]) }.filter {
            $0.from != $0.to && cluster.network.rules[$0] == nil && !random.oneIn(4)
        }
        for way in held { cluster.network.rules[way] = .hold }
        heldSteps = Int.random(in: 1...6, using: &random)
    }
}
