internal import MartletCommands
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Decides how a `MULTI` block runs.
///
/// It is one transaction if it can be. Otherwise it runs in parts, but only if it has no
/// linearizable or strict key, and none of its writes can escape the check of an ordered watched
/// key.
struct BlockPlanner {
    enum Verdict {
        /// With the guarantee of its keys' mode.
        case whole(ExecPlan)
        /// The caller counts that.
        case inParts(ExecPlan, AtomicityFallback, reason: String)
        case refused(Reply)
    }

    let commands: [QueuedTransaction.Command]
    var watches: [WatchedKey] = []
    /// The bytes of all arguments.
    var size = 0
    /// The connection's, at `EXEC`.
    var database = Database.zero
    var consistency = ConsistencyOverride()

    /// The database that each command runs in.
    var databases: [Database] {
        var current = database
        return commands.map { command in
            // An invalid `SELECT` reports its own error when it runs.
            if command.id == .select, let next = try? Database(argument: command.words[1]) {
                current = next
            }
            return current
        }
    }

    /// A shortcut for an unwatched block of single-key commands, which does not parse them again.
    /// Nil for any other block, and unless `plan` would make it one transaction.
    static func onlyPart(
        of block: QueuedTransaction, in database: Database, _ rules: RequestPlanner
    ) -> ExecPlan.Part? {
        guard let requests = block.requests, !block.isBroken,
            requests.count <= rules.bulkBounds.keys, block.size <= rules.bulkBounds.bytes,
            requests.allSatisfy({ $0.consistency == nil })
        else { return nil }
        var part = ExecPlan.Part(mayWrite: block.hasWrites, mayRunUnprotected: true)
        part.isBestEffort =
            rules.strongestMode(of: requests.lazy.map { TransactionKey($0.key, in: database) })
            == .available
        part.keys = requests.map { ObjectKey($0.key, in: database) }
        part.items = requests.compactMap {
            CommandRun(.key($0), named: "exec", in: database).map { .command($0) }
        }
        return part.items.count == requests.count ? part : nil
    }

    /// - Parameter isCutOff: see `WriteReach`.
    func plan(_ rules: RequestPlanner, isCutOff: (TransactionKey) -> Bool = { _ in false })
        -> Verdict
    {
        let placed = zip(commands, databases)
        let keys = placed.lazy.flatMap { $0.keys(in: $1) }
        let mode = rules.strongestMode(of: keys)
        let watchMode = rules.strongestMode(of: watches.map(\.key))
        let isWatched = watchMode != .available
        let isLinearizable = mode == .linearizable || watchMode == .linearizable
        let isStrict = rules.hasStrictKey(among: keys)
        let bounds = isLinearizable || isWatched || isStrict ? rules.bounds : rules.bulkBounds
        let isBestEffort =
            !isWatched && mode == .available && !commands.contains(where: \.runsScript)
        // Release 0.4.0 refuses a causal command in a branch, and only such a block can start over.
        let terms = AtomicBlock.Terms(
            mayRunUnprotected: !isLinearizable && !isWatched, isBestEffort: isBestEffort,
            allowsCausal: !isLinearizable && (isBestEffort || !rules.mayMeetPreviousRelease))

        let fitting =
            size <= bounds.bytes && commands.count <= bounds.commands
            ? AtomicBlock(self, terms, keysMax: bounds.keys) : nil
        if let fitting, !fitting.isSplit { return .whole(fitting.plan) }
        let block =
            fitting
            ?? AtomicBlock(self, terms, partKeysMax: min(bounds.keys, TransactionGroup.keysMax))
        let limits = "\(bounds.keys) keys, \(bounds.commands) commands or \(bounds.bytes) bytes"
        let reason = fitting?.splitReason ?? "it exceeds \(limits)"

        let escapesWatch = isWatched && (fitting == nil || block.plan.writesUnguarded)
        guard isLinearizable || isStrict || escapesWatch else {
            if rules.hasRegions,
                placed.contains(where: { $0.mayWrite && $0.keys(in: $1).contains(where: isCutOff) })
            {
                return .refused(RequestPlanner.cutOff)
            }
            return terms.isBestEffort
                ? .whole(block.plan)
                : .inParts(block.plan, fitting == nil ? .tooLarge : .splitBlock, reason: reason)
        }
        let subject =
            isLinearizable ? "on linearizable keys" : isStrict ? "on strict keys" : "after WATCH"
        return .refused(.error("EXECABORT a MULTI block \(subject) must be atomic, but \(reason)"))
    }
}

extension QueuedTransaction.Command {
    fileprivate var runsScript: Bool { id?.runsScript == true }
}
