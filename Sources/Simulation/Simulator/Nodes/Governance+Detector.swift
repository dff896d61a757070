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
            case .send(let node, let message): probe(.detector(message), from: index, to: node)
            case .answer(let message):
                if let connection {
                    dispatch(.detector(message), from: index, to: connection.opener, connection)
                }
            case .judge(let node, let liveness):
                cluster.trace.note(.detector, cluster[index].name, "node \(node) is \(liveness)")
                if liveness == .dead {
                    cluster.observer?(.declaredDead(node: Int(node.rawValue), by: index))
                }
                for shard in 0..<cluster.shardCount(index) {
                    cluster.post(.peerJudged(node, liveness), to: index, shard: shard)
                }
            case .viewed: break
            }
        }
    }

    func probe(_ message: ControlMessage, from index: Int, to node: NodeNumber) {
        guard case let target = Int(node.rawValue), cluster.mail.reaches(index, target) else {
            return
        }
        let generation = cluster.network.generation(index, target)
        let connection = Connection(opener: index, shard: 0, generation: generation)
        dispatch(message, from: index, to: target, connection)
    }

    /// Detectors and clocks have a connection of their own, and one frame for each message.
    func dispatch(
        _ message: ControlMessage, from index: Int, to target: Int, _ connection: Connection
    ) {
        guard var epoch = cluster[index].process?.shards[0].plane.epoch else { return }
        // An epoch in these would hide faults in the other ways of spreading a topology.
        if case .clock = message { epoch = 0 }
        let (packed, isAnswer) = (
            PeerMessage.control(message.encoded()), connection.opener != index
        )
        var writer = PeerFrameWriter()
        writer.append(packed)
        let header = cluster.header(index, epoch: epoch)
        cluster.mail.dispatch(
            Network.Envelope(
                from: index, to: target, connection: connection, isAnswer: isAnswer,
                messages: [packed], frame: writer.take(header: header)))
    }
}
