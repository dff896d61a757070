public import MartletEssentials
public import MartletMembership
public import MartletPlacement

/// `GET /v1/keyspaces`: the keyspaces of the cluster, as the node that was asked knows them. Also
/// what a change is answered.
public struct KeyspaceReport: Sendable {
    /// The version of the topology that has them.
    public var epoch: UInt64
    public var n: Int
    /// What the node that was asked is set to: for all that no keyspace decides.
    public var settings: QuorumReport
    public var mode = ConsistencyMode.ordered
    /// Ascending by prefix.
    public var keyspaces: [Keyspace]
    /// By keyspace: the prefix of the size bound that it has or inherits.
    public var boundPrefixes: [[UInt8]: [UInt8]] = [:]
    /// What the settings come to for keys with another n; nil: the same.
    public var settingsByN: (@Sendable (Int) -> QuorumReport)?
    /// Whether there is a plan: keys may not have their n yet.
    public var isMoving: Bool
    public var linearizableDatabases: [Database] = []
    /// Nil unless keys are entering or leaving `linearizable` mode.
    public var modeChange: Linearizable.Stage?
    public var bounds: [BoundReport] = []
    public var regions = Regions()
    public var changePolicies: [ChangeStream.Policy] = []
    /// Of the keys whose keyspace sets none.
    public var atomicity = Keyspace.Atomicity.majority
    /// What the change gives up; nil unless this answers one.
    public var losses: [Loss]?

    public init(
        epoch: UInt64, n: Int, settings: QuorumReport, keyspaces: [Keyspace], isMoving: Bool = false
    ) {
        self.isMoving = isMoving
        self.epoch = epoch
        self.n = n
        self.settings = settings
        self.keyspaces = keyspaces
    }

    /// Scripted against: names may be added, never changed.
    ///
    ///     {"epoch", "n", "settings": {"r", "w", "pr", "pw", "dw", "doubt", "mode"},
    ///      "keyspaces": [{"prefix", "prefix_hex", "r", "w", "pr", "pw", "dw", "n", "doubt",
    ///                     "mode", "atomicity", "scope", "inherits", "bound"}],
    ///      "moving", "linearizable_databases", "mode_change", "bounds": [`BoundReport`],
    ///      "default_atomicity", "default_scope", "scope_change",
    ///      "changes": [{"prefix", "prefix_hex", "database", "retention_seconds"}],
    ///      "losses": [`Loss`]}
    ///
    /// `prefix` shows bytes that are no UTF-8 as U+FFFD, `prefix_hex` has them all. A quorum is a
    /// number, `"ONE"`, `"QUORUM"`, `"ALL"`, or null where the settings of each node decide.
    /// A keyspace's `n` is null where it is the cluster's; while `moving`, keys may not have it
    /// yet. `doubt` says what reads may miss, or is null. A keyspace's `mode` may be null too.
    /// `mode_change` is `draining`, `handoff`, `comparing` or null. `atomicity` is null for the
    /// default. `default_scope` is null in a cluster of one region, and a keyspace's `scope`
    /// where it is the default. `w` may be `"EACH"`. `scope_change` is as in `RegionReport`.
    /// A keyspace has the values in effect. `inherits` names those that follow the enclosing
    /// keyspace, and `bound` is the prefix of the size bound that its keys count towards, or null.
    /// A change policy for all keys has neither a prefix nor a database.
    public var json: JSON {
        let doubt = JSON.Member("doubt", settings.doubt(n: n).map(JSON.string) ?? .null)
        let report: JSON = [
            "epoch": .exact(epoch),
            "n": .integer(n),
            "settings": .object(
                settings.json.members + [doubt, JSON.Member("mode", .string(mode.rawValue))]),
            "keyspaces": .array(keyspaces.map { row($0) }),
            "moving": .bool(isMoving),
            "linearizable_databases": .array(linearizableDatabases.map { .integer($0.index) }),
            "mode_change": modeChange.map { .string($0.name) } ?? .null,
            "bounds": .array(bounds.map(\.json)),
            "default_atomicity": .string(atomicity.rawValue),
            "default_scope": regions.areSeveral ? .string(regions.defaultScope.name) : .null,
            "scope_change": regions.scopeChange.map { .string($0.stage.name) } ?? .null,
            "changes": .array(changePolicies.map(\.json)),
        ]
        return report.adding(losses)
    }

    private func row(_ keyspace: Keyspace) -> JSON {
        var members = [
            JSON.Member("prefix", .readable(keyspace.prefix)),
            JSON.Member("prefix_hex", .hexadecimal(keyspace.prefix)),
        ]
        for name in Quorums.Name.allCases {
            members.append(JSON.Member(name.text, Self.json(keyspace.quorums[name])))
        }
        members.append(JSON.Member("n", keyspace.n.map(JSON.integer) ?? .null))
        let n = keyspace.n ?? n
        var numbers = settingsByN?(n) ?? settings
        numbers.r = keyspace.quorums.r?.count(of: n) ?? numbers.r
        numbers.w = keyspace.quorums.w?.count(of: n) ?? numbers.w
        members.append(JSON.Member("doubt", numbers.doubt(n: n).map(JSON.string) ?? .null))
        members.append(JSON.Member("mode", keyspace.mode.map { .string($0.rawValue) } ?? .null))
        members.append(
            JSON.Member("atomicity", keyspace.atomicity.map { .string($0.rawValue) } ?? .null))
        members.append(JSON.Member("scope", keyspace.scope.map { .string($0.name) } ?? .null))
        let inherited = Keyspace.Value.allCases.filter(keyspace.inherits)
        members.append(JSON.Member("inherits", .array(inherited.map { .string($0.name) })))
        members.append(
            JSON.Member("bound", boundPrefixes[keyspace.prefix].map(JSON.readable) ?? .null))
        return .object(members)
    }

    private static func json(_ quorum: Quorum?) -> JSON {
        switch quorum {
        case nil: .null
        case .number(let number): .integer(number)
        case let quorum?: .string(quorum.text)
        }
    }
}
