internal import MartletCommands
internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Sequences of faults on one linearizable key that are too long for a run to draw by chance.
/// The seed chooses the script, the cluster and the timing.
final class LogScriptDrill {
    let scene: Scene
    private var cluster: Cluster { scene.cluster }
    private var random: SeededRandom
    private let history: LogHistory
    private var key: ObjectKey { ObjectKey(Array(history.name.utf8)) }

    init(seed: UInt64) throws {
        random = SeededRandom(seed: seed ^ 0x7363_7269)
        var options = ClusterOptions(seed: seed, hasDetectors: true, comparesTrees: true)
        options.drawRoomy(&random)
        (options.nodes, options.n, options.purgeRestMs) = (4, 3, 300)
        options.consistency = options.consistency.among(options.n)
        options.consistency.timeoutMs = 1000
        scene = Scene(try Cluster(options))
        history = LogHistory(
            random.oneIn(2) ? .lock : .key, name: "lin\(Int.random(in: 0..<1000, using: &random))")
    }

    func run() {
        // An empty cluster would change its placement at once.
        for node in cluster.members { cluster.submit("SET filler\(node.index) 1", at: node.index) }
        cluster.governance.propose(
            .setKeyspace(prefix: Array("lin".utf8), Quorums(), mode: .mode(.linearizable)), at: 1)
        guard wait(msMax: 60_000, until: { cluster.hasLinearizableKeys }) else {
            return fail("the keys have not become linearizable")
        }
        let replicas = cluster.replicas(of: key)
        if history.kind == .lock {
            failOverAfterPurge(leader: replicas[0], successor: replicas[1])
        } else {
            moveUnappliedWrite(leader: replicas[0], absent: replicas[1], leaver: replicas[2])
        }
        for text in cluster.violations { scene.fail(.wellFormedProtocol, text) }
        if let defect = history.check().defect { fail(defect) }
    }

    /// The next token must be greater, although neither the key nor the clocks show the last one.
    private func failOverAfterPurge(leader: Int, successor: Int) {
        acquire(as: "first", at: leader)
        let isPurged = { [self] in cluster.members.allSatisfy { $0.disk.records[key] == nil } }
        cluster.wait(ms: 1500)
        call("GET", at: leader)
        wait(msMax: 20_000, until: isPurged)
        cluster.crash(leader, losesPower: random.oneIn(2))
        for node in cluster.members { node.hiddenSkewMs = -40_000 }
        acquire(as: "second", at: successor)
    }

    private func acquire(as owner: String, at node: Int) {
        callUntilServed("SET \(owner) NX PX 1000", at: node)
        call("FENCE", at: node)
    }

    /// A write is committed by the leader and the leaver alone, and applied by neither. The move
    /// must not end before the new replicas have it.
    private func moveUnappliedWrite(leader: Int, absent: Int, leaver: Int) {
        callUntilServed("SET 1", at: leader)
        cluster.wait(ms: 1000)
        cluster.network.withoutLogMessages = [absent]
        call("SET 2", at: leader)
        cluster.network.withoutLogMessages = cluster.members.map(\.index)
        cluster.crash(leader, losesPower: true)
        cluster.start(leader)
        let id = cluster[leaver].description.id
        let hasLeft = { [self] in cluster[absent].disk.facts.topology?.member(id: id) == nil }
        for _ in 0..<8 where !hasLeft() {
            cluster.governance.propose(.leave(id), at: absent)
            wait(msMax: 2000, until: hasLeft)
        }
        cluster.crash(leader, losesPower: false)
        cluster.network.withoutLogMessages = []
        callUntilServed("GET", at: absent)
    }

    private func callUntilServed(_ command: String, at node: Int) {
        for _ in 0..<50 where !cluster.isBroken {
            if call(command, at: node) { return }
            cluster.wait(ms: 200)
        }
        fail("\(command) on \(history.name) is not served")
    }

    /// Returns whether it has succeeded.
    @discardableResult
    private func call(_ command: String, at node: Int) -> Bool {
        let (words, index) = (command.split(separator: " ").map(String.init), history.calls.count)
        history.calls.append(.init(commands: [words], startNs: cluster.timeNs))
        let sent = ([words[0], history.name] + words.dropFirst()).map { Array($0.utf8) }
        cluster.listeners[cluster.submit(sent, at: node)] = { [unowned self] in
            history.calls[index].end = (cluster.timeNs, $0)
        }
        wait(msMax: 30_000, stepMs: 1) { history.calls[index].end != nil }
        return history.calls[index].end?.reply.isError == false
    }

    @discardableResult
    private func wait(msMax: UInt64, stepMs: UInt64 = 20, until condition: () -> Bool) -> Bool {
        let endNs = cluster.timeNs + msMax * 1_000_000
        while !condition(), cluster.timeNs < endNs, !cluster.isBroken { cluster.wait(ms: stepMs) }
        return condition()
    }

    private func fail(_ text: String) { scene.fail(.strictlySerializable, text) }
}

extension Cluster {
    /// Whether all running shards have finished a change into linearizable mode.
    var hasLinearizableKeys: Bool {
        members.flatMap { $0.process?.shards ?? [] }.allSatisfy {
            $0.topology.linearizable.isUsed && $0.topology.linearizable.change == nil
        }
    }
}
