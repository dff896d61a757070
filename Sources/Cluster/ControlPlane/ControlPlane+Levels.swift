internal import MartletConsensus
public import MartletEssentials
public import MartletMembership

// A node's part in feature levels.
//
// Invariant: the directory's version is raised before anything of a higher level is stored in it.
// Normally that happens during finalization. A directory that was restored from before then is
// raised when the first log entry or topology of the higher level arrives.

extension ControlPlane {
    /// The build that a member ran when this node last heard of it; nil if it never has.
    public func build(of node: NodeNumber) -> NodeBuild? {
        node == raft.node ? build : builds[node]
    }

    /// Why the cluster cannot be finalized at `level`, as far as this node has heard.
    public func obstacle(toFinalizing level: FeatureLevel) -> String? {
        guard let topology, topology.featureLevel < level else { return nil }
        return topology.activeMembers.lazy.compactMap { [self] member in
            build(of: member.number)?.obstacle(to: level, at: member.number)
        }.first
    }

    /// Why a change must not be sent to the leader, whose release might not be able to decode it.
    func levelRefusal(of change: TopologyChange) -> String? {
        if case .finalize(let level) = change { return obstacle(toFinalizing: level) }
        guard let topology, topology.featureLevel < change.requiredLevel else { return nil }
        return change.requiredLevel.refusal(of: "this change", at: topology.featureLevel)
    }

    // MARK: Announcements

    mutating func noteConnection(
        to node: NodeNumber, levels: ClosedRange<FeatureLevel>, into effects: inout [Effect]
    ) {
        builds[node] = NodeBuild(handshakeLevels: levels)
        effects.append(.send(node, .levelRequest(.announcementOnly)))
    }

    mutating func answer(
        _ request: LevelRequest, of node: NodeNumber, now: Now, into effects: inout [Effect]
    ) {
        if request.level <= build.levels.upperBound {
            raiseDirectory(to: request.level, into: &effects)
        }
        guard node == raft.node else {
            return effects.append(.send(node, .announcement(round: request.round, build)))
        }
        decide(.announced(by: node, round: request.round, build), now: now, into: &effects)
    }

    mutating func raiseDirectory(to level: FeatureLevel, into effects: inout [Effect]) {
        guard level > build.directoryLevel else { return }
        build.directoryLevel = level
        effects.append(.raiseDirectory(level))
        for other in topology?.activeMembers ?? [] where builds[other.number] != nil {
            effects.append(.send(other.number, .announcement(round: 0, build)))
        }
    }

    // MARK: The log

    /// Persists a write of the log, unless this build cannot read it.
    mutating func persist(_ write: RaftWrite, into effects: inout [Effect]) {
        let contents = write.appended.compactMap(\.payload.command) + [write.snapshot?.state ?? []]
        do {
            raiseDirectory(to: try Self.level(of: contents), into: &effects)
            effects.append(.persist(write))
        } catch {
            halt(error, into: &effects)
        }
    }

    /// Whether `node` can read the message. Peers that are too old are disconnected once the level
    /// is committed, but one that was removed or restored may still be connected just before.
    func canRead(_ message: RaftMessage, at node: NodeNumber) -> Bool {
        guard let highest = builds[node]?.levels.upperBound, highest < build.directoryLevel else {
            return true
        }
        let contents: [[UInt8]] =
            if case .append(_, _, let entries) = message.kind {
                entries.compactMap(\.payload.command)
            } else if case .chunk = message.kind {
                [raft.snapshot.state]
            } else {
                []
            }
        return (try? Self.level(of: contents)).map { $0 <= highest } ?? false
    }

    /// Ends this node's part in the cluster: skipping an entry would continue another history.
    mutating func halt(_ error: DecodingError, into effects: inout [Effect]) {
        isHalted = true
        effects.append(
            .diverged(
                "the cluster's topology log has an entry that release \(build.version) cannot "
                    + "read (\(error.reason)): start this node with the release that the other "
                    + "members run"))
    }

    /// The level needed to read these log commands and snapshots.
    private static func level(of contents: [[UInt8]]) throws(DecodingError) -> FeatureLevel {
        var level = FeatureLevel.initial
        for bytes in contents where !bytes.isEmpty {
            var reader = ByteReader(bytes)
            let needed =
                TopologyStep.isStep(bytes)
                ? try TopologyStep(from: &reader).requiredLevel
                : try Topology(from: &reader).featureLevel
            level = max(level, needed)
        }
        return level
    }
}

extension DecodingError {
    /// What is wrong, for an operator.
    public var reason: String {
        switch self {
        case .truncated: "it is truncated"
        case .invalid(let field): "invalid or unknown \(field)"
        case .unknownVersion(let version): "unknown format version \(version)"
        }
    }
}
