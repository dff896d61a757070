internal import MartletCommands
internal import MartletInjection
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Decides how a multi-key command is isolated from other clients.
///
/// The default is a transaction. Each cheaper plan states why it gives the same guarantee.
final class RequestPlanner {
    /// How a command runs.
    enum Plan: Sendable, Equatable {
        /// Its own requests give all that the mode of its keys promises.
        case direct
        case transaction(Scope)
        /// It is too large to be atomic. The caller counts that.
        case keyByKey
        case refused(Reply)
    }

    /// What the transaction of one command locks and may do.
    struct Scope: Sendable, Equatable {
        let name: String
        let keys: [TransactionKey]
        let mayWrite: Bool
        /// Whether it fails rather than run key by key.
        let mustBeAtomic: Bool
    }

    /// The size up to which a command or a `MULTI` block is a transaction.
    struct Bounds: Sendable {
        var keys = Transaction.keysMax
        /// A block's commands are parsed in one pass of the loop.
        let commands = QueuedTransaction.countMax
        let bytes = 256 << 20
    }

    /// The reply to a request that would run key by key while a cut fails some of its writes.
    static let cutOff = Reply.error(
        "NOQUORUM", .notDone, "a key needs another region, in which too few replicas can be reached"
    )

    /// What they write to one key does not depend on another.
    private static let blindWrites = ["mset", "del", "unlink"].map(CommandID.init(named:))
    /// They make one request for each key.
    private static let singleStepWrites =
        blindWrites + ["lmpop", "zmpop", "xreadgroup"].map(CommandID.init(named:))

    let bounds = Bounds()
    /// For loads and reads of ordered keys, whose writes depend on no read.
    private(set) var bulkBounds = Bounds()
    private let keyspaces: Keyspaces
    /// Of the keys whose keyspace sets none.
    private let atomicity: Keyspace.Atomicity
    /// Whether a node of release 0.4.0 may coordinate a key.
    private(set) var mayMeetPreviousRelease = false
    private let hasLinearizableKeys: Bool
    /// Nil in a cluster of one region.
    private var scopes: ScopeRules?
    private let mode: (TransactionKey) -> ConsistencyMode

    init(
        hasLinearizableKeys: Bool, atomicity: Keyspace.Atomicity = .majority,
        keyspaces: Keyspaces = Keyspaces(), bulkKeysMax: Int? = nil,
        mode: @escaping (TransactionKey) -> ConsistencyMode
    ) {
        self.atomicity = atomicity
        if let bulkKeysMax { bulkBounds.keys = bulkKeysMax }
        self.keyspaces = keyspaces
        self.hasLinearizableKeys = hasLinearizableKeys
        self.mode = mode
    }

    convenience init(_ topology: Topology, _ settings: SessionSettings) {
        let setting = settings.consistencyMode
        self.init(
            hasLinearizableKeys: topology.linearizable.isUsed, atomicity: topology.atomicity,
            keyspaces: topology.keyspaces, bulkKeysMax: settings.bulkKeysMax
        ) {
            topology.mode(of: $0.bytes, in: $0.database, otherwise: setting)
        }
        mayMeetPreviousRelease = topology.featureLevel < .sixth
        if topology.regions.areSeveral { scopes = ScopeRules(topology) }
    }

    var hasRegions: Bool { scopes != nil }

    /// Whether a transaction on these keys can be decided in one region of several.
    func areLocal(_ keys: some Sequence<ObjectKey>) -> Bool {
        scopes.map { scopes in
            keys.allSatisfy { scopes.access(to: $0.bytes, in: $0.database).0 == .local }
        } ?? false
    }

    /// Whether one of the keys is in a keyspace whose writes wait for other regions.
    func needEachRegion(_ keys: some Sequence<ObjectKey>) -> Bool {
        scopes != nil && keys.contains { keyspaces.quorums(of: $0.bytes)?.w == .each }
    }

    func firstLinearizable(of keys: [ObjectKey]) -> ObjectKey? {
        hasLinearizableKeys ? keys.first { mode(TransactionKey($0)) == .linearizable } : nil
    }

    func mode(of key: ObjectKey) -> ConsistencyMode { mode(TransactionKey(key)) }
    func isStrict(_ key: [UInt8]) -> Bool { keyspaces.isStrict(key) }

    /// Whether the key refuses transactions while a majority of its primaries is gone.
    func needsMajority(_ key: ObjectKey) -> Bool {
        keyspaces.atomicity(of: key.bytes) ?? atomicity != .available
            && mode(TransactionKey(key)) != .available
    }

    func hasStrictKey(among keys: some Sequence<TransactionKey>) -> Bool {
        !keyspaces.isEmpty && keys.contains { isStrict($0.bytes) }
    }

    /// The strongest mode among the keys. Beyond the largest transaction, keys are examined only if
    /// they can be linearizable.
    func strongestMode(of keys: some Sequence<TransactionKey>) -> ConsistencyMode {
        var strongest = ConsistencyMode.available
        for key in keys.prefix(hasLinearizableKeys ? .max : self.bounds.keys) {
            switch mode(key) {
            case .linearizable: return .linearizable
            case .ordered where !hasLinearizableKeys: return .ordered
            case .ordered: strongest = .ordered
            case .available: break
            }
        }
        return strongest
    }

    /// Whether a multi-key command can lose another client's write unless it is isolated.
    private static func writesWhatItReads(_ id: CommandID) -> Bool {
        CommandTable.spec(id).flags.contains(.write) && !blindWrites.contains(id)
    }

    /// Whether a command stores its result in one of the keys that it reads.
    static func replacesSource(_ spec: CommandSpec, keys: some Sequence<TransactionKey>) -> Bool {
        var rest = keys.makeIterator()
        guard spec.flags.contains(.write), spec.keys.count > 1, let first = rest.next() else {
            return false
        }
        return IteratorSequence(rest).contains(first)
    }

    /// Plans a command, or one attempt of a blocking command.
    ///
    /// - Parameter arguments: what `command` was parsed from, including any `DCALL`.
    /// - Parameter size: their bytes.
    /// - Parameter isCutOff: see `WriteReach`.
    func plan(
        _ command: MultiKeyPlan, _ arguments: some RequestArguments, size: Int,
        in database: Database, isCutOff: (TransactionKey) -> Bool = { _ in false }
    ) -> Plan {
        // A key's queue isolates one operation. An attempt of a blocking command is one operation
        // on each key, in the turn that the key's home has given it, unless it moves an element.
        if command.isSingleOperation || command.wait != nil && command.keysOfAttempt.isEmpty {
            return .direct
        }
        guard let use = CommandUse.all(in: arguments).last else {
            fatalError("a plan was parsed from an unknown command")
        }
        let named = use.spec.keys.map { $0.indices(in: arguments, at: use.start) }.joined().lazy
            .map { TransactionKey(arguments.argument($0), in: database) }
        var keys = Array(named.prefix(self.bounds.keys + 1))
        if let other = command.namedDatabase, let last = keys.last {
            keys = [keys[0], TransactionKey(last.bytes, in: other)]
        }
        let mayWrite = use.spec.flags.contains(.write) && !use.sortsWithoutStoring(keys.count)
        let hasPatterns = use.keyPatternIndex(in: arguments) != nil
        if injected(.skipsRepeatedKeys), Set(keys).count == 1 { return .direct }
        if injected(.skipsTransactionOnce), use.start > 0 { return .direct }
        // The reply, and the write if there is one, come from one operation.
        if keys.count == 1, !hasPatterns, !mayWrite || Self.singleStepWrites.contains(use.spec.id) {
            return .direct
        }
        let mode =
            keys.count > self.bounds.keys ? strongestMode(of: named) : strongestMode(of: keys)
        func unlessCutOff(_ plan: Plan) -> Plan {
            hasRegions && mayWrite && named.contains(where: isCutOff) ? .refused(Self.cutOff) : plan
        }
        guard mode != .available else { return unlessCutOff(.direct) }
        let replacesSource =
            mayWrite && Self.replacesSource(use.spec, keys: named)
        let mustBeAtomic = mode == .linearizable || replacesSource || hasStrictKey(among: named)
        let bounds = mustBeAtomic || Self.writesWhatItReads(use.spec.id) ? bounds : bulkBounds
        guard keys.count <= bounds.keys, size <= bounds.bytes else {
            guard mustBeAtomic else { return unlessCutOff(.keyByKey) }
            let subject =
                replacesSource
                ? "that overwrites its source"
                : mode == .linearizable ? "on linearizable keys" : "on strict keys"
            let limit = "at most \(bounds.keys) keys and \(bounds.bytes) bytes"
            return .refused(.error("ERR a command \(subject) must be atomic, and takes \(limit)"))
        }
        return .transaction(
            Scope(
                name: use.spec.name, keys: keys, mayWrite: mayWrite,
                mustBeAtomic: mustBeAtomic))
    }
}

extension CommandUse {
    fileprivate func sortsWithoutStoring(_ keyCount: Int) -> Bool {
        spec.id == .sort && keyCount == 1
    }
}
