internal import MartletCommands
internal import MartletEngine
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// A replica does nothing for a coordinator by whose topology others hold the key: the two would
/// disagree about who has what, or about what was flushed. Nor does a request go on with a replica
/// set from before. But who is behind only for other partitions is served.
final class FenceChecker: Checker {
    let rule = Rule.fencesHold
    private(set) var cases = 0
    /// By epoch. Looked up and never iterated.
    private var topologies: [UInt64: Topology] = [:]

    func observe(_ observation: Observation, in scene: Scene) {
        switch observation {
        case .followed(_, let topology): topologies[topology.epoch] = topology
        case .adopted(let loop, let topology): checkFlights(of: loop, topology, scene)
        case .heardAcross(let node, let epoch, let message, let header, let effects):
            if effects.contains(where: { $0.refusesEpoch(of: message) }) {
                checkRefusal(message, header, epoch, scene)
            }
            guard let key = message.key,
                hasMoved(key, between: min(epoch, header.epoch), and: max(epoch, header.epoch))
            else { return }
            cases += 1
            guard effects.contains(where: \.serves) else { return }
            let name = scene.cluster[node].name
            let epochs = "in epoch \(epoch) what was sent in \(header.epoch)"
            scene.fail(self, "\(name) serves \(epochs), after \(header.fence): \(message)")
        default: break
        }
    }

    private func checkRefusal(
        _ message: PeerMessage, _ header: PeerFrameHeader, _ epoch: UInt64, _ scene: Scene
    ) {
        guard case .write = message, let key = message.key, let topology = topologies[epoch]
        else { return }
        cases += 1
        let fence = topology.fences[topology.partitioning.partition(of: key.position).index]
        guard fence <= header.epoch, header.epoch < epoch else { return }
        scene.fail(self, "what was sent in epoch \(header.epoch) is refused at a fence of \(fence)")
    }

    private func checkFlights(of loop: Cluster.LoopID, _ topology: Topology, _ scene: Scene) {
        let node = scene.cluster[loop.node]
        for (partition, epoch) in node.process?.shards[loop.shard].plane.maintenanceStatus.flights
            ?? []
        {
            cases += 1
            guard epoch < topology.fences[partition.index] else { continue }
            let text = "still uses the replicas that partition \(partition) had in epoch \(epoch)"
            scene.fail(self, "\(node.name) \(text)")
        }
    }

    /// Whether others have held the key, or it was flushed, in one of the epochs.
    private func hasMoved(_ key: ObjectKey, between first: UInt64, and last: UInt64) -> Bool {
        let known = (first...last).compactMap { topologies[$0] }
        return zip(known, known.dropFirst()).contains { before, after in
            let partition = before.partitioning.partition(of: key.position)
            let part = after.partitioning.partition(of: key.position)
            return before.flushStamp != after.flushStamp
                || before.transfers.isEmpty && after.transfers.isEmpty
                    && before.placement.replicas(of: partition).sorted()
                        != after.placement.replicas(of: part).sorted()
        }
    }
}

extension PeerMessage {
    /// What the request is about, if that is one key.
    fileprivate var key: ObjectKey? {
        switch self {
        case .write(_, let key, _, _, _, _, _, _, _), .check(_, let key, _, _, _),
            .hint(_, _, let key, _, _), .propose(_, let key, _),
            .lock(_, let key, _, _, _):
            return ObjectKey(key)
        case .forward(_, _, let arguments):
            guard case .key(let request) = Invocation.interpret(arguments: arguments) else {
                return nil
            }
            return ObjectKey(request.key)
        default: return nil
        }
    }
}

extension ShardEffect {
    fileprivate func refusesEpoch(of request: PeerMessage) -> Bool {
        guard case .answer(_, .refused(let id, .epoch), _) = self else { return false }
        return id == request.requestID
    }

    /// Whether it does something with a request but to refuse it.
    fileprivate var serves: Bool {
        switch self {
        case .read, .write: true
        case .answer(_, .refused, _): false
        case .answer: true
        default: false
        }
    }
}
