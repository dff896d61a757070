internal import MartletEssentials
internal import MartletRESP

/// Cluster-wide jobs run one after another, while clients set and delete their keys. Each key is a
/// group of its own in the result, which so shows what the job has seen of it.
final class Queries: Routine {
    static let command = "DKEYS"

    private unowned let scene: Scene
    private var cluster: Cluster { scene.cluster }
    private let writers: [SessionClient]
    private let isFast: Bool
    private var group: KeyGroup?
    private var running: (node: Int, process: Process)?
    private var hasFinalResult = false

    /// - Parameter isFast: whether jobs read one replica, which the checker must notice.
    init(_ scene: Scene, isFast: Bool) {
        (self.scene, self.isFast) = (scene, isFast)
        writers = (0..<2).map { _ in SessionClient(scene) }
    }

    var isBusy: Bool { writers.contains(where: \.isBusy) }

    func step(
        nowNs: UInt64, _ random: inout SeededRandom, addGroup: (inout SeededRandom) -> KeyGroup
    ) {
        let group = group.flatMap { $0.isFull ? nil : $0 } ?? addGroup(&random)
        self.group = group
        for writer in writers where random.oneIn(2) && writer.connect(&random) {
            let key = random.pick(group.keys)
            let words = random.oneIn(4) ? ["DEL", key] : ["SET", key, "\(group.calls.count + 1)"]
            writer.make(Call(.onPrimaries, [words], startNs: nowNs), in: group)
        }
        if random.oneIn(10) { start(isFinal: false, &random) }
    }

    /// Until corrupt records are repaired, a job may lack a majority for their slots.
    func isServed(_ random: inout SeededRandom) -> Bool {
        if !hasFinalResult { start(isFinal: true, &random) }
        return hasFinalResult || group == nil
    }

    private func start(isFinal: Bool, _ random: inout SeededRandom) {
        if let running, cluster[running.node].process === running.process { return }
        guard let group, let drawn = cluster.members.randomElement(using: &random),
            case let node = cluster[cluster.node(for: .sessions, drawn: drawn.index)],
            cluster.isServing(node.index), let process = node.process
        else { return }
        running = (node.index, process)
        // A server's sweep finds the corrupt records that no client reads.
        if isFinal { for member in cluster.members { cluster.sweep(member.index) } }
        let text =
            "AGGREGATE MATCH \(group.keys[0].dropLast(2))* OF VALUE GROUP /"
            + (isFast ? " FAST" : "")
        let call = Call(.plain, [[Self.command, text]], startNs: cluster.timeNs)
        NodeJobs.start(text, database: KeyGroup.database, at: node.index, in: cluster) {
            [unowned self] reply in
            (running, call.end) = (nil, (cluster.timeNs, reply))
            group.calls.append(call)
            hasFinalResult = isFinal && !reply.isError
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
