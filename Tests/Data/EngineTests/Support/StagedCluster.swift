import MartletMembership
import MartletPeerProtocol
import MartletRESP
import MartletRecords

@testable import MartletEngine
@testable import MartletSimulator

/// A cluster in which nothing takes time, and a test decides which messages arrive when. No
/// failure detector runs, so no primary is gone unless it has crashed.
struct StagedCluster {
    let test: SessionCluster
    var cluster: Cluster { test.cluster }
    var nodes: [Int] { cluster.nodes.map(\.index) }

    init(
        nodes: Int = 3, n: Int = 3, shards: Int = 1, level: FeatureLevel = .highest,
        inFlightMax: Int? = nil, expiryGraceMs: UInt64? = nil
    ) throws {
        test = try SessionCluster(nodes: nodes) {
            $0.shards = shards
            $0.bounds.expiryGraceMs = expiryGraceMs
            $0.inFlightMax = inFlightMax ?? $0.inFlightMax
            ($0.n, $0.profile, $0.hasDetectors, $0.featureLevel) = (n, .calm, false, level)
            $0.consistency = Consistency(r: n / 2 + 1, w: n / 2 + 1, timeoutMs: 3000)
        }
    }

    /// Returns once only held messages and timers are left.
    @discardableResult
    func send(_ text: String, at node: Int) throws -> ClientConnection {
        defer { cluster.wait(ms: 1) }
        return try test.send(text, at: node)
    }

    func ask(_ text: String, at node: Int) throws -> String { try test.ask(text, at: node).summary }

    func reply(_ client: ClientConnection) throws -> String? {
        try test.replies(client).last?.summary
    }

    func hold(from senders: [Int], to receivers: [Int]) {
        for way in ways(senders, receivers) { cluster.network.rules[way] = .hold }
    }

    /// Delivers what is held, and goes on holding.
    func pass(from senders: [Int], to receivers: [Int]) {
        for envelope in ways(senders, receivers).flatMap({ cluster.network.takeHeld($0) }) {
            cluster.mail.planArrival(envelope)
        }
        cluster.wait(ms: 1)
    }

    /// Delivers what is held, but not the responses to it.
    func step() {
        let envelopes = ways(nodes, nodes).flatMap { cluster.network.takeHeld($0) }
        for envelope in envelopes { cluster.mail.planArrival(envelope) }
        cluster.wait(ms: 1)
    }

    /// Runs a command, and returns what the nodes send each other until it is answered.
    func messages(of text: String, at node: Int) throws -> [PeerMessage] {
        hold(from: nodes, to: nodes)
        defer { releaseAll() }
        let client = try send(text, at: node)
        var messages: [PeerMessage] = []
        for _ in 0..<20 where client.openCount > 0 {
            messages += cluster.network.held.flatMap(\.messages)
            step()
        }
        return messages.filter { if case .control = $0 { false } else { true } }
    }

    func release(from senders: [Int], to receivers: [Int]) {
        for way in ways(senders, receivers) { cluster.network.rules[way] = nil }
        pass(from: senders, to: receivers)
    }

    func releaseAll() { release(from: nodes, to: nodes) }

    /// Runs a command until it is proposed. Returns its coordinator, whose messages stay held.
    @discardableResult
    func sendUntilProposed(_ text: String, at node: Int) throws -> (
        client: ClientConnection, coordinator: Int
    ) {
        hold(from: nodes, to: nodes)
        let client = try send(text, at: node)
        for _ in 0..<20 {
            let proposal = cluster.network.held.first {
                $0.messages.contains {
                    if case .propose(_, _, let write) = $0 { write.prepare == nil } else { false }
                }
            }
            guard let coordinator = proposal?.from else {
                pass(from: nodes, to: nodes)
                continue
            }
            release(from: nodes.filter { $0 != coordinator }, to: nodes)
            return (client, coordinator)
        }
        fatalError("\(text) is not proposed")
    }

    /// Neither side takes the other for gone.
    func cut(_ node: Int, from others: [Int]) {
        for other in others { cluster.mail.cut(node, other, refuses: false) }
        cluster.wait(ms: 1)
    }

    func heal(_ node: Int, with others: [Int]) {
        for other in others { cluster.mail.heal(node, other) }
        cluster.wait(ms: 1)
    }

    /// The node forgets its locks and promises.
    func restart(_ node: Int) {
        cluster.crash(node, losesPower: false)
        cluster.start(node)
        cluster.wait(ms: 100)
    }

    private func ways(_ senders: [Int], _ receivers: [Int]) -> [Network.Way] {
        senders.flatMap { from in receivers.filter { $0 != from }.map { .init(from: from, to: $0) }
        }
    }
}
