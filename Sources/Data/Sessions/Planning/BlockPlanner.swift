internal import MartletCommands
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Decides how a `MULTI` block runs.
///
/// A block of `available` keys without scripts runs slot by slot. Any other is one transaction if
/// it can be. Otherwise it runs in parts, but only if it has no linearizable or strict key, and
/// none of its writes can escape the check of an ordered watched key.
struct BlockPlanner {
    enum Verdict {
        /// With the guarantee of its keys' mode.
        case whole(ExecPlan)
        /// The caller counts that.
        case inParts(ExecPlan, AtomicityFallback, reason: String)
        case refused(Reply)
    }

    /// Slots whose commands run side by side: half of what a pipeline may have in flight.
    private static let slotsMax = 512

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
            rules.strongestMode(of: requests.lazy.map { TransactionKey($0.key, in: database) })
                != .available
        else { return nil }
        var part = ExecPlan.Part(mayWrite: block.hasWrites, mayRunUnprotected: true)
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
        func unlessCutOff(_ verdict: Verdict) -> Verdict {
            let writesCutOffKey =
                rules.hasRegions
                && placed.contains { $0.mayWrite && $0.keys(in: $1).contains(where: isCutOff) }
            return writesCutOffKey ? .refused(RequestPlanner.cutOff) : verdict
        }
        let keys = placed.lazy.flatMap { $0.keys(in: $1) }
        let mode = rules.strongestMode(of: keys)
        let watchMode = rules.strongestMode(of: watches.map(\.key))
        let isWatched = watchMode != .available
        guard isWatched || mode != .available || commands.contains(where: \.runsScript) else {
            return unlessCutOff(.whole(planBySlot()))
        }

        let isLinearizable = mode == .linearizable || watchMode == .linearizable
        let isStrict = rules.hasStrictKey(among: keys)
        let bounds = isLinearizable || isWatched || isStrict ? rules.bounds : rules.bulkBounds
        let atomic =
            size <= bounds.bytes && commands.count <= bounds.commands
            ? AtomicBlock(
                self, keysMax: bounds.keys, mayRunUnprotected: !isLinearizable && !isWatched) : nil
        if let atomic, !atomic.isSplit { return .whole(atomic.plan) }

        var plan = planBySlot()
        // One coordinator can run `DPUT` together with the other commands.
        if let atomic, !(plan.isOneSlot && atomic.plan.writesUnguarded) { plan = atomic.plan }
        let (fallback, reason) = whySplit(isWithinBounds: atomic != nil, bounds)
        guard isLinearizable || isStrict || isWatched && plan.writesUnguarded else {
            return unlessCutOff(.inParts(plan, fallback, reason: reason))
        }
        let subject =
            isLinearizable ? "on linearizable keys" : isStrict ? "on strict keys" : "after WATCH"
        return .refused(.error("EXECABORT a MULTI block \(subject) must be atomic, but \(reason)"))
    }

    private func whySplit(isWithinBounds: Bool, _ bounds: RequestPlanner.Bounds)
        -> (AtomicityFallback, reason: String)
    {
        if commands.contains(where: \.isCausal) {
            return (.splitBlock, "it has DGET, DPUT, DDEL, DEXPORT or DIMPORT")
        }
        if isWithinBounds {
            return (.splitBlock, "it uses keys after a flush, or scripts after changing them")
        }
        let limits = "\(bounds.keys) keys, \(bounds.commands) commands or \(bounds.bytes) bytes"
        return (.tooLarge, "it exceeds \(limits)")
    }

    // MARK: Without a transaction

    /// The commands on keys of one slot run together, and side by side with those of other slots.
    /// A command on several slots, or on no key, runs when all before it have ended.
    private func planBySlot() -> ExecPlan {
        var plan = ExecPlan(commandCount: commands.count)
        let guarded = guardedPlaces()
        if !guarded.isEmpty {
            plan.steps = [.guardedSlot(guarded, watches)]
        } else if !watches.isEmpty {
            plan.steps = [.check(watches)]
        }
        // The dictionary has each slot's index in `groups`. Looked up and never iterated.
        var (groups, indices) = ([[Int]](), [UInt16: Int]())
        func endGroups() {
            plan.steps += stride(from: 0, to: groups.count, by: Self.slotsMax).map {
                .slots(Array(groups[$0...].prefix(Self.slotsMax)))
            }
            (groups, indices) = ([], [:])
        }
        var skipped = guarded[...]
        for (place, command) in commands.enumerated() {
            guard skipped.first != place else {
                skipped.removeFirst()
                continue
            }
            if command.mayWrite { plan.writesUnguarded = true }
            guard let slot = command.slot else {
                endGroups()
                plan.steps.append(.command(place))
                continue
            }
            if let index = indices[slot] {
                groups[index].append(place)
            } else {
                indices[slot] = groups.count
                groups.append([place])
            }
        }
        endGroups()
        return plan
    }

    /// The commands that run first, together with the check of the watched keys: the whole block
    /// if it has one slot, and otherwise those on the watched keys' slot, if they have only one.
    private func guardedPlaces() -> [Int] {
        let watched = watches.map {
            $0.key.database == database ? Position(of: $0.key.bytes).slot : nil
        }
        guard let slot = watched.first ?? commands.first?.slot, watched.allSatisfy({ $0 == slot }),
            !watched.isEmpty || commands.allSatisfy({ $0.slot == slot })
        else { return [] }
        return commands.indices.prefix { commands[$0].slot != nil || commands[$0].isIndependent }
            .filter { commands[$0].slot == slot }
    }
}

extension QueuedTransaction.Command {
    fileprivate var runsScript: Bool { id?.runsScript == true }

    /// Whether commands on keys may pass it.
    fileprivate var isIndependent: Bool {
        guard let id else { return false }
        let spec = CommandTable.spec(id)
        return id.publishes
            || spec.keys.isEmpty && !spec.categories.contains(.keyspace) && id != .select
                && id != .consistency
    }
}
