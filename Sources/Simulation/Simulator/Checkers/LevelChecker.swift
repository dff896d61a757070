internal import MartletConsensus
internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership

/// Nothing of a higher feature level reaches a node whose build does not support it, or is stored
/// in a directory that such a build could open. A level is adopted only after every member has
/// raised its directory.
final class LevelChecker: Checker {
    let rule = Rule.levelsHold
    private(set) var cases = 0
    /// The highest level that each node has ever raised its directory to; a restore may have
    /// lowered it since. Looked up and never iterated.
    private var raised: [Int: FeatureLevel] = [:]
    /// The highest level that any node has adopted.
    private var adopted = FeatureLevel.initial

    func observe(_ observation: Observation, in scene: Scene) {
        guard scene.cluster.options.builds != nil else { return }
        switch observation {
        case .raisedDirectory(let node, let level): raised[node] = level
        case .controlArrived(let node, let message):
            let highest = scene.cluster[node].highestLevel
            guard highest < .highest else { return }
            cases += 1
            guard Self.level(of: message) > highest else { return }
            scene.fail(self, "\(Machine.name(node)) supports level \(highest), and got \(message)")
        case .persisted(let node, let write):
            let contents = write.appended.compactMap(\.payload.command)
            checkStored(Self.level(of: contents + [write.snapshot?.state ?? []]), by: node, scene)
        case .followed(let node, let topology):
            checkStored(topology.featureLevel, by: node, scene)
            checkMembers(of: topology, scene)
        default: break
        }
    }

    private func checkStored(_ level: FeatureLevel, by node: Int, _ scene: Scene) {
        cases += 1
        let directory = scene.cluster[node].disk.facts.directoryLevel
        guard level > directory else { return }
        scene.fail(
            self, "\(Machine.name(node)) stores level \(level) in a directory of level \(directory)"
        )
    }

    private func checkMembers(of topology: Topology, _ scene: Scene) {
        guard topology.featureLevel > max(adopted, scene.cluster.options.featureLevel) else {
            return
        }
        adopted = topology.featureLevel
        for member in topology.activeMembers {
            cases += 1
            let node = Int(member.number.rawValue)
            guard raised[node] ?? .initial < adopted else { continue }
            scene.fail(
                self, "level \(adopted) is adopted before \(Machine.name(node)) has raised it")
        }
    }

    private static func level(of message: ControlMessage) -> FeatureLevel {
        switch message {
        case .topology(let topology), .accepted(_, let topology): topology.featureLevel
        case .surveyed(_, let survey): survey.topology.featureLevel
        case .propose(_, let change): change.requiredLevel
        case .consensus(let message):
            if case .append(_, _, let entries) = message.kind {
                level(of: entries.compactMap(\.payload.command))
            } else {
                .initial
            }
        default: .initial
        }
    }

    private static func level(of contents: [[UInt8]]) -> FeatureLevel {
        contents.compactMap { bytes in
            var reader = ByteReader(bytes)
            return TopologyStep.isStep(bytes)
                ? try? TopologyStep(from: &reader).requiredLevel
                : try? Topology(from: &reader).featureLevel
        }.max() ?? .initial
    }
}
