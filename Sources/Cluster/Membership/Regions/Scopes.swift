public import MartletEssentials
internal import MartletInjection
public import MartletPlacement

/// The scope of every key. Linearizable keys are global.
public struct Scopes: Hashable, Sendable {
    /// Of the keys of `DCALL ONCE`. Two regions could each claim a local token, so only a keyspace
    /// that names them makes them local.
    static let tokenPrefix = Array("martlet:once:".utf8)

    let defaultScope: Scope
    /// See `Linearizable.databaseBits`.
    let linearizableDatabases: UInt16
    let keyspaces: Keyspaces

    public func scope(of key: [UInt8], in database: Database) -> Scope {
        guard database != .system, linearizableDatabases >> database.number & 1 == 0 else {
            return .global
        }
        let isToken = key.starts(with: Self.tokenPrefix)
        let otherwise = isToken ? .global : defaultScope
        guard !keyspaces.isEmpty, let index = keyspaces.index(of: key),
            !isToken || keyspaces.all[index].prefix.count >= Self.tokenPrefix.count
        else { return otherwise }
        return keyspaces.all[index].mode == .linearizable
            ? .global : keyspaces.all[index].scope ?? otherwise
    }

    /// Whether some key has another scope there.
    func differ(from other: Scopes) -> Bool {
        ([[]] + keyspaces.prefixes + other.keyspaces.prefixes).contains { prefix in
            Database.allCases.contains {
                scope(of: prefix, in: $0) != other.scope(of: prefix, in: $0)
            }
        }
    }
}

/// Keys that are changing their scope.
///
/// A read of four replicas of six can miss a write on two, and so can a read of two a write on
/// four. But a majority in every region overlaps both kinds of quorum. So writes of these keys need
/// that throughout, and reads switch once all earlier writes have reached every replica.
public struct ScopeChange: Hashable, Sendable {
    /// On disk and on the wire: never reuse a number.
    public enum Stage: UInt8, CaseIterable, Sendable {
        /// Until requests from before the change have ended, and their hints are delivered.
        case widening = 1
        /// Until the replicas have been found equal.
        case comparing = 2
        /// Reads and locks use the new scope. It lasts until no request uses the former one.
        case switching = 3

        public var name: String {
            switch self {
            case .widening: "widening"
            case .comparing: "comparing"
            case .switching: "switching"
            }
        }
    }

    public internal(set) var stage: Stage
    /// The epoch at which the stage began.
    public internal(set) var since: UInt64
    public let former: Scopes
}

/// Which replicas coordinate a key at one epoch.
public struct ScopeRules: Hashable, Sendable {
    private let wanted: Scopes
    private let change: ScopeChange?

    public init(_ topology: Topology) {
        (wanted, change) = (topology.scopes, topology.regions.scopeChange)
    }

    /// The scope of the key's reads and locks, and whether it is changing.
    public func access(to key: [UInt8], in database: Database) -> (Scope, isChanging: Bool) {
        let scope = wanted.scope(of: key, in: database)
        if injected(.changesScopeAtOnce) { return (scope, false) }
        guard let change, case let former = change.former.scope(of: key, in: database),
            former != scope
        else { return (scope, false) }
        return (change.stage == .switching ? scope : former, true)
    }
}

extension Topology {
    /// The scopes that keys have, or will have after the present change.
    public var scopes: Scopes {
        Scopes(
            defaultScope: regions.defaultScope, linearizableDatabases: linearizable.databaseBits,
            keyspaces: keyspaces)
    }

    /// Starts a `ScopeChange` if keys have other scopes than in `earlier`. Until reads switch, a
    /// running change can be redirected or taken back.
    mutating func noteScopes(since earlier: Topology) throws(TopologyRefusal) {
        guard earlier.regions.areSeveral, scopes.differ(from: earlier.scopes) else { return }
        try restartScopeChange(from: earlier.scopes)
        // A joining region may be waiting for the comparison.
        if let former = regions.scopeChange?.former, !scopes.differ(from: former),
            !regions.hasJoining
        {
            regions.scopeChange = nil
        }
    }

    /// - Parameter former: the scopes that reads use, unless a change is running.
    mutating func restartScopeChange(from former: Scopes) throws(TopologyRefusal) {
        guard regions.scopeChange?.stage != .switching else {
            throw .keyspaceInvalid("a scope change is still finishing: try again")
        }
        regions.scopeChange = ScopeChange(
            stage: .widening, since: epoch + 1, former: regions.scopeChange?.former ?? former)
    }

    /// The members that the next stage of the scope change waits for.
    public func scopeChangeAwaits(_ progress: (NodeNumber) -> MoveProgress?) -> [NodeNumber] {
        guard let change = regions.scopeChange else { return [] }
        return activeMembers.filter { !$0.isWitness }.map(\.number).filter { node in
            guard let progress = progress(node) else { return true }
            return switch change.stage {
            case .widening: progress.settledEpoch < change.since || progress.keepsHints
            // While partitions move, members report on those instead.
            case .comparing: progress.settledEpoch < epoch || !transfers.isEmpty
            case .switching: progress.settledEpoch < change.since
            }
        }
    }

    /// The topology of the next epoch, with the scope change at its next stage.
    func advancingScopes() -> Topology {
        var next = self
        next.epoch += 1
        next.regions.scopeChange = regions.scopeChange.flatMap { change in
            ScopeChange.Stage(rawValue: change.stage.rawValue + 1).map {
                ScopeChange(stage: $0, since: next.epoch, former: change.former)
            }
        }
        return next
    }
}
