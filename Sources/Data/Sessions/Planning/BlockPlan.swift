internal import MartletCommands
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Decides how a `MULTI` block runs.
///
/// A block that cannot be one transaction runs in parts only if it has no linearizable key, and
/// none of its writes can escape the check of an ordered watched key.
enum BlockPlan {
    /// With the guarantee of its keys' mode.
    case whole(TransactionScript)
    /// The caller counts that.
    case inParts(TransactionScript, AtomicityFallback, reason: String)
    case refused(Reply)

    struct Input {
        let commands: [QueuedTransaction.Command]
        var watches: [(key: TransactionKey, version: Int64)] = []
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
    }

    /// The whole plan of an unwatched block of single-key commands, without parsing them again. Nil
    /// for any other block, and unless it is one transaction.
    static func onlyPart(
        of block: QueuedTransaction, in database: Database, _ planner: RequestPlanner
    ) -> AtomicBlock.Part? {
        guard let requests = block.requests, !block.isBroken,
            requests.count <= planner.bulkBounds.keys, block.size <= planner.bulkBounds.bytes,
            planner.strongestMode(of: requests.lazy.map { TransactionKey($0.key, in: database) })
                != .available
        else { return nil }
        var part = AtomicBlock.Part(mayWrite: block.hasWrites, mayRunUnprotected: true)
        part.keys = requests.map { ObjectKey($0.key, in: database) }
        part.items = requests.compactMap {
            CommandRun(.key($0), named: "exec", in: database).map { .command($0) }
        }
        return part.items.count == requests.count ? part : nil
    }

    /// - Parameter isCutOff: see `WriteReach`.
    init(
        _ block: Input, _ planner: RequestPlanner,
        isCutOff: (TransactionKey) -> Bool = { _ in false }
    ) {
        func writesCutOffKey() -> Bool {
            planner.hasRegions
                && zip(block.commands, block.databases).contains { command, database in
                    command.mayWrite && command.keys(in: database).contains(where: isCutOff)
                }
        }
        let watchMode = planner.strongestMode(of: block.watches.map(\.key))
        let keys = zip(block.commands, block.databases).lazy.flatMap { $0.keys(in: $1) }
        let mode = planner.strongestMode(of: keys)
        let isLinearizable = mode == .linearizable || watchMode == .linearizable
        let isWatched = watchMode != .available
        let slots = block.watches.map { key, _ in
            key.database == block.database ? Position(of: key.bytes).slot : nil
        }
        guard
            isWatched || mode != .available
                || block.commands.contains(where: { $0.id?.runsScript == true })
        else {
            self =
                writesCutOffKey()
                ? .refused(RequestPlanner.cutOff)
                : .whole(TransactionScript(block.commands, watched: slots))
            return
        }
        let isStrict = planner.hasStrictKey(among: keys)
        let bounds = isLinearizable || isWatched || isStrict ? planner.bounds : planner.bulkBounds
        let fits = block.size <= bounds.bytes && block.commands.count <= bounds.commands
        var atomic =
            fits
            ? AtomicBlock(
                block, keysMax: bounds.keys, mayRunUnprotected: !isLinearizable && !isWatched) : nil
        if let atomic, !atomic.isSplit {
            self = .whole(TransactionScript(atomic))
            return
        }
        let bySlot = TransactionScript(block.commands, watched: slots)
        // One coordinator can run `DPUT` together with the other commands.
        if bySlot.isOneSlot, atomic?.writesOutside == true { atomic = nil }
        let script = atomic.map(TransactionScript.init) ?? bySlot
        let reason =
            block.commands.contains(where: \.isCausal)
            ? "it has DGET, DPUT, DDEL, DEXPORT or DIMPORT"
            : atomic == nil
                ? "it exceeds \(bounds.keys) keys, \(bounds.commands) commands or "
                    + "\(bounds.bytes) bytes"
                : "it uses keys after a flush, or code after changing it"
        if isLinearizable || isStrict
            || isWatched && (atomic?.writesOutside ?? script.writesUnguarded(block))
        {
            let subject =
                isLinearizable
                ? "on linearizable keys" : isStrict ? "on strict keys" : "after WATCH"
            self = .refused(.error("EXECABORT a block \(subject) must be atomic, but \(reason)"))
        } else if writesCutOffKey() {
            self = .refused(RequestPlanner.cutOff)
        } else {
            self = .inParts(
                script,
                atomic == nil && !block.commands.contains(where: \.isCausal)
                    ? .tooLarge : .splitBlock, reason: reason)
        }
    }
}

extension TransactionScript {
    /// Whether a command may write when the watched keys are not locked.
    fileprivate func writesUnguarded(_ block: BlockPlan.Input) -> Bool {
        guard !isOneSlot else { return false }
        let guarded = Set(guarded)
        return block.commands.enumerated().contains { place, command in
            !guarded.contains(place) && command.mayWrite
        }
    }
}
