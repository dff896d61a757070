internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol

/// Failure detectors: their messages, and what they tell the shards.
extension Governance {
    func tickDetector(_ index: Int) {
        guard cluster.options.hasDetectors, let process = cluster[index].process,
            let topology = process.control.topology
        else { return }
        if process.detectorEpoch != topology.epoch {
            cluster[index].process?.detectorEpoch = topology.epoch
            detect(.members(of: topology, seenBy: process.detector.node), at: index)
        }
        let isStalled = process.shards.indices.contains { process.shards[$0].plane.isDiskStalled }
        detect(.stalled(isStalled), at: index)
        detect(.ticked, at: index)
    }

    /// - Parameter connection: the one on which the event came, for answers.
    func detect(
        _ event: FailureDetector.Event, at index: Int, on connection: Connection? = nil
    ) {
        guard cluster.options.hasDetectors, cluster[index].isRunning else { return }
        var effects: [FailureDetector.Effect] = []
        let now = cluster.now(index)
        cluster[index].process?.detector.apply(event, now: now, into: &effects)
        for effect in effects {
            switch effect {
            case .send(let node, let message):
                let target = Int(node.rawValue)
                guard cluster.mail.reaches(index, target) else { continue }
                let generation = cluster.network.generation(index, target)
                let connection = Connection(opener: index, shard: 0, generation: generation)
                dispatch(message, from: index, to: target, connection, isAnswer: false)
            case .answer(let message):
                guard let connection else { continue }
                dispatch(message, from: index, to: connection.opener, connection, isAnswer: true)
            case .judge(let node, let liveness):
                cluster.trace.note(.detector, cluster[index].name, "node \(node) is \(liveness)")
                for shard in 0..<cluster.shardCount(index) {
                    cluster.post(.peerJudged(node, liveness), to: index, shard: shard)
                }
            case .viewed: break
            }
        }
    }

    /// Detectors have a connection of their own, and a frame a message.
    private func dispatch(
        _ message: DetectorMessage, from index: Int, to target: Int, _ connection: Connection,
        isAnswer: Bool
    ) {
        guard let epoch = cluster[index].process?.shards[0].plane.epoch else { return }
        let packed = PeerMessage.control(ControlMessage.detector(message).encoded())
        var writer = PeerFrameWriter()
        writer.append(packed)
        let header = cluster.header(index, epoch: epoch)
        cluster.mail.dispatch(
            Network.Envelope(
                from: index, to: target, connection: connection, isAnswer: isAnswer,
                messages: [packed], frame: writer.take(header: header)))
    }
}
