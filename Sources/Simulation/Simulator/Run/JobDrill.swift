internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletJobs
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP

/// Jobs run in a cluster of the drill's own, while clients write, faults strike and partitions
/// move.
///
/// Each key is a group of its own, so a result shows what the job has seen of it. That must be its
/// last acknowledged write, once. A key that is written during the job need only count at most
/// once.
final class JobDrill {
    private struct Key {
        /// Nil if it is deleted.
        var value: Int?
        /// When its last write was acknowledged; .max while one is in flight, or after one failed.
        var settledNs: UInt64 = 0
    }

    private static let steps = 400

    let scene: Scene
    private var cluster: Cluster { scene.cluster }
    private var random: SeededRandom
    private let faults: LogFaults
    private let reshaping: Reshaping?
    private let isFast: Bool
    private var keys = [Key](repeating: Key(), count: 300)
    private var running: (node: Int, process: Process)?
    private var serial = 0
    private var completeCount = 0
    private(set) var judgedCount = 0

    /// - Parameter isFast: whether jobs read one replica, which the check must notice.
    init(seed: UInt64, isFast: Bool = false) throws {
        var random = SeededRandom(seed: seed ^ 0x6A6F_6273)
        var options = RaceDrill.drawOptions(seed: seed, &random)
        let kinds = LogFaults.Kind.allCases.filter { $0 != .restore && random.oneIn(2) }
        // Only then is an acknowledged write on a majority of the primaries.
        var quorums = Quorums()
        (quorums.pr, quorums.pw) = (.quorum, .quorum)
        options.consistency = options.consistency.replaced(by: quorums)
        (options.consistency.timeoutMs, options.acknowledgesDurable) = (1000, true)
        options.jobs.pageRecordsMax = random.oneIn(2) ? 2 : 100
        options.jobRecordNs = random.oneIn(2) ? 100_000 : 2_000_000
        scene = Scene(try Cluster(options))
        faults = LogFaults(scene.cluster, kinds: kinds, seed: random.next())
        let wishes = Reshaping.Wish.allCases.filter { $0 != .lose && $0 != .replicate }
        reshaping = random.oneIn(2) ? nil : Reshaping(scene, wishes: wishes, &random)
        (self.random, self.isFast) = (random, isFast)
    }

    func run() {
        for index in keys.indices where index % 3 > 0 { write(index) }
        cluster.wait(ms: 500)
        for _ in 0..<Self.steps where scene.findings.isEmpty && !cluster.isBroken {
            for _ in 0..<2 { write(Int.random(in: keys.indices, using: &random)) }
            if !isRunning { start() }
            reshaping?.step()
            faults.step()
            cluster.wait(ms: UInt64.random(in: 1...20, using: &random))
        }
        faults.heal()
        let (count, endNs) = (completeCount, cluster.timeNs + 60_000_000_000)
        while completeCount < count + 2, cluster.timeNs < endNs, !cluster.isBroken {
            if !isRunning { start() }
            reshaping?.follow()
            cluster.wait(ms: 20)
        }
        if completeCount < count + 2 { scene.fail(.everythingWorksAgain, "no job completes") }
        for text in cluster.violations { scene.fail(.wellFormedProtocol, text) }
    }

    private var isRunning: Bool { running.map { cluster[$0.node].process === $0.process } ?? false }

    private func anyNode() -> Int? {
        cluster.members.map(\.index).filter(cluster.isServing).randomElement(using: &random)
    }

    private func write(_ index: Int) {
        guard keys[index].settledNs < .max, let node = anyNode() else { return }
        serial += 1
        keys[index] = Key(value: random.oneIn(4) ? nil : serial, settledNs: .max)
        let command = keys[index].value.map { "SET k\(index): \($0)" } ?? "DEL k\(index):"
        cluster.listeners[cluster.submit(command, at: node)] = { [unowned self] reply in
            if !reply.isError { keys[index].settledNs = cluster.timeNs }
        }
    }

    private func start() {
        guard let node = anyNode(), let process = cluster[node].process else { return }
        let startNs = cluster.timeNs
        running = (node, process)
        Self.start("AGGREGATE OF VALUE GROUP :" + (isFast ? " FAST" : ""), at: node, in: cluster) {
            [unowned self] reply in
            running = nil
            guard let error = reply.errorLine else { return judge(reply, startNs: startNs) }
            if !error.message.hasPrefix("the job is missing slots") {
                scene.fail(.scansWhole, "a job has failed with \(error.text)")
            }
        }
    }

    static func start(
        _ command: String, at node: Int, in cluster: Cluster, done: @escaping (Reply) -> Void
    ) {
        let words = command.split(separator: " ").map { Array($0.utf8) }
        let startMs = cluster.now(node).wallMs
        guard let spec = try? JobSpec(words, by: JobUser(name: []), in: .zero, startMs: startMs)
        else { fatalError("the job is malformed") }
        NodeJobs.board(of: node, in: cluster)?.start(spec, done: done)
    }

    private func judge(_ result: Reply, startNs: UInt64) {
        completeCount += 1
        guard case .array(let groups) = result.field("groups") else {
            return scene.fail(.scansWhole, "a job's result has no groups")
        }
        var seen = [Int?](repeating: nil, count: keys.count)
        for group in groups {
            guard case .bulk(let name) = group.field("prefix"), group.field("keys") == .integer(1),
                case .integer(let value) = group.field("sum"),
                let index = Int64(decimal: Array(name.dropFirst().dropLast()))
            else { return scene.fail(.scansWhole, "a job has counted a key twice: \(group)") }
            seen[Int(index)] = Int(value)
        }
        for (index, key) in keys.enumerated() where key.settledNs < startNs {
            judgedCount += 1
            guard seen[index] != key.value else { continue }
            scene.fail(
                .scansWhole,
                "the job of \(startNs / 1_000_000) ms has seen k\(index): as \(seen[index] ?? 0), "
                    + "not \(key.value ?? 0)")
        }
    }
}

extension Reply {
    /// The value of a map's field.
    func field(_ name: String) -> Reply? {
        guard case .map(let items) = self else { return nil }
        return stride(from: 1, to: items.count, by: 2).first { items[$0 - 1] == .bulk(name) }
            .map { items[$0] }
    }
}
