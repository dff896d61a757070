public import MartletEssentials
public import MartletPlacement

/// Keys that enter or leave `linearizable` mode.
extension Topology {
    /// The mode of a key at a node with this setting.
    public func mode(
        of key: [UInt8], in database: Database = .zero, otherwise setting: ConsistencyMode
    ) -> ConsistencyMode {

        if linearizable.contains(key, in: database, keyspaces) { return .linearizable }
        return keyspaces.mode(of: key) ?? setting
    }

    mutating func set(_ database: Database, isLinearizable: Bool) {
        let bit: UInt16 = 1 << database.number
        linearizable.databaseBits = linearizable.databaseBits & ~bit | (isLinearizable ? bit : 0)
    }

    /// Starts a `Linearizable.Change` if other keys are linearizable than in `earlier`. One that is
    /// draining goes on from its own former state, since nobody has served by the one between.
    mutating func noteModes(since earlier: Topology) throws(TopologyRefusal) {
        try checkReplicasOfLogs()
        let (bits, formerBits) = (linearizable.databaseBits, earlier.linearizable.databaseBits)
        let modes = (keyspaces.prefixes + earlier.keyspaces.prefixes).map {
            (
                was: earlier.keyspaces.mode(of: $0) == .linearizable,
                is: keyspaces.mode(of: $0) == .linearizable
            )
        }
        guard bits != formerBits || modes.contains(where: { $0.was != $0.is }) else { return }
        var change = Linearizable.Change(
            stage: .draining, since: epoch + 1, hasEntries: false,
            formerKeyspaces: earlier.keyspaces, formerDatabases: formerBits)
        if let running = linearizable.change, running.stage == .draining {
            (change.formerKeyspaces, change.formerDatabases) = (
                running.formerKeyspaces, running.formerDatabases
            )
        }
        change.hasEntries =
            linearizable.change?.hasEntries == true || bits & ~formerBits != 0
            || modes.contains { $0.is && !$0.was }
        (linearizable.isUsed, linearizable.change) = (true, change)
    }

    /// A partition has one log, so all its linearizable keys need the same replicas.
    func checkReplicasOfLogs() throws(TopologyRefusal) {
        let stored = [tiers.counts, tiers.next ?? tiers.counts]
        let prefixes = keyspaces.prefixes + stored.flatMap(\.prefixes)
        for prefix in prefixes
        where linearizable.databaseBits != 0 || keyspaces.mode(of: prefix) == .linearizable
            || linearizable.formerlyContained(prefix, in: .zero) == true
            || linearizable.change.map({ $0.stage == .draining && $0.formerDatabases != 0 }) == true
        {
            guard keyspaces.policy(of: prefix)?.n == nil,
                stored.allSatisfy({ $0.count(of: prefix) == $0.count(of: []) })
            else {
                throw .keyspaceInvalid(
                    "linearizable keys must have the cluster's n, but those with the prefix "
                        + "'\(String(decoding: prefix, as: UTF8.self))' would not: set n=DEFAULT "
                        + "there, and wait for the plan to end")
            }
        }
    }

    /// The members that the next stage of the change of modes waits for. A drain does not wait for
    /// absent ones: what they have written arrives in the later stages, which do.
    public func modeChangeAwaits(
        absent: Set<NodeNumber>, _ progress: (NodeNumber) -> MoveProgress?
    ) -> [NodeNumber] {
        guard let change = linearizable.change else { return [] }
        // A log's majority need not overlap a local quorum, so the scope changes first.
        if change.stage == .draining, regions.scopeChange != nil {
            return activeMembers.map(\.number)
        }
        return activeMembers.map(\.number).filter { node in
            if change.stage == .draining, absent.contains(node) { return false }
            guard let progress = progress(node) else { return true }
            return switch change.stage {
            case .draining: progress.settledEpoch < change.since
            case .handoff: progress.settledEpoch < change.since || progress.keepsHints
            // While partitions move, members report on those instead.
            case .comparing: progress.settledEpoch < epoch || !transfers.isEmpty
            }
        }
    }

    /// The topology of the next epoch, with the change of modes at its next stage.
    func advancingModes() -> Topology {
        var next = self
        next.epoch += 1
        guard var change = linearizable.change, change.hasEntries,
            let stage = Linearizable.Stage(rawValue: change.stage.rawValue + 1)
        else {
            next.linearizable.change = nil
            return next
        }
        (change.stage, change.since, change.formerKeyspaces) = (stage, next.epoch, Keyspaces())
        next.linearizable.change = change
        return next
    }
}
