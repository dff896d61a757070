internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol

/// The members' common clock: what nodes tell each other of theirs, and what follows from it.
extension Governance {
    func tickClock(_ index: Int) {
        guard let process = cluster[index].process, let topology = process.control.topology
        else { return }
        clock(
            .members(of: topology),
            at: index)
        clock(.ticked, at: index)
    }

    /// - Parameter connection: the one on which the event came, for answers.
    func clock(_ event: CommonClock.Event, at index: Int, on connection: Connection? = nil) {
        guard cluster[index].isRunning else { return }
        var effects: [CommonClock.Effect] = []
        let now = cluster.machineNow(index)
        let wasShared = cluster[index].process?.clock.isShared
        cluster[index].process?.clock.apply(event, now: now, into: &effects)
        var isNews =
            cluster[index].process?.clock.isShared != wasShared
            && cluster[index].process?.clock.judgement != .unknown
        for effect in effects {
            switch effect {
            case .send(let node, let message): probe(.clock(message), from: index, to: node)
            case .answer(let message):
                if let connection {
                    dispatch(.clock(message), from: index, to: connection.opener, connection)
                }
            case .judged(let judgement):
                cluster.trace.note(
                    .control, cluster[index].name, judgement.defect ?? "the clock is sound")
                isNews = true
            case .moved(let ms):
                cluster.trace.note(
                    .control, cluster[index].name, "the common clock has moved by \(ms) ms")
            }
        }
        if injected(.trustsOwnClock) { return }
        guard isNews, let clock = cluster[index].process?.clock else { return }
        for shard in 0..<cluster.shardCount(index) {
            cluster.post(
                .clockJudged(clock.judgement, isShared: clock.isShared), to: index, shard: shard)
        }
    }

    /// Whether all that run go by one time, and coordinate.
    var areClocksSound: Bool {
        cluster.nodes.allSatisfy { node in
            node.process?.shards.allSatisfy { $0.plane.clockJudgement == .sound } ?? true
        }
    }

    /// An admin asks a node for a flush; one whose clock is wrong refuses it.
    func flush(at index: Int) {
        guard let plane = cluster[index].process?.shards[0].plane, plane.clockJudgement == .sound
        else { return }
        let last = cluster[index].process?.shards[0].topology.flushStamp ?? 0
        let nowMs = cluster.now(index).wallMs
        let stamp = FlushStamp.next(
            nowMs: nowMs, boundMs: cluster.options.driftMsMax, after: last)
        propose(.flush(stamp: stamp), at: index)
    }
}
