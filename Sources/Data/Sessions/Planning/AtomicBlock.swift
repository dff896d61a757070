internal import MartletCommands
internal import MartletInjection
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Arranges a `MULTI` block as a transaction and the steps around it, for `BlockPlanner`.
///
/// All commands on keys form one transaction. A command without keys runs after it, or before it if
/// it comes first or the transaction needs its effect. Only where neither order gives the right
/// result, as for `FLUSHDB` between two writes, is the block split. One that is too large runs as
/// several transactions, one after another.
struct AtomicBlock {
    /// See `Transaction` and `Operation.mayRunInBlock`.
    struct Terms {
        var mayRunUnprotected: Bool
        let isBestEffort: Bool
        let allowsCausal: Bool
    }
    /// The commands that wait for the end of the current part.
    private struct Deferred {
        var places: [Int] = []
        var flushed: Set<Database> = []
        /// Those that change scripts or functions.
        var code: [Int] = []
        /// The keys of commands such as `DIMPORT`, which cannot run in a transaction.
        var causalKeys: Set<TransactionKey> = []
    }

    private(set) var plan: ExecPlan
    /// Whether some commands on keys run outside the first transaction.
    private(set) var isSplit = false
    private(set) var splitReason = "it uses keys after a flush, or scripts after changing them"

    private let commands: [QueuedTransaction.Command]
    private var terms: Terms
    private var part = ExecPlan.Part()
    private var deferred = Deferred()
    private var setting: ConsistencyOverride
    private var keys: Set<TransactionKey>
    private var hasTransaction = false

    private init(_ block: BlockPlanner, _ terms: Terms) {
        (commands, setting, self.terms) = (block.commands, block.consistency, terms)
        plan = ExecPlan(commandCount: commands.count)
        keys = Set(block.watches.map(\.key))
        (part.watches, part.keys) = (block.watches, block.watches.map(\.key.objectKey))
    }

    /// Nil if there are too many keys.
    init?(_ block: BlockPlanner, _ terms: Terms, keysMax: Int) {
        self.init(block, terms)
        for (place, database) in block.databases.enumerated() {
            add(place, in: database)
            guard keys.count <= keysMax else { return nil }
        }
        endPart()
    }

    /// Ends each part once it has so many keys, or 16 MiB.
    init(_ block: BlockPlanner, _ terms: Terms, partKeysMax: Int) {
        self.init(block, terms)
        var size = 0
        for (place, database) in block.databases.enumerated() {
            add(place, in: database)
            size += commands[place].size
            guard keys.count >= partKeysMax || size >= 16 << 20 else { continue }
            endPart()
            (keys, size) = ([], 0)
        }
        endPart()
    }

    private mutating func add(_ place: Int, in database: Database) {
        let command = commands[place]
        let invocation = Invocation.interpret(arguments: command.words)
        var (item, script) = (CommandList.Item.failure(.null), ScriptCall?.none)
        let (named, mayWrite) = (command.keys(in: database), command.id?.isReadOnly == false)
        switch invocation {
        case .session(let id, let words) where id.runsScript:
            do throws(ScriptFailure) {
                script = try ScriptCall(id, words, in: database)
            } catch {
                item = .failure(error.reply)
            }
        case .session(let id, _):
            addKeyless(id, place, in: database)
            if injected(.splitsBlocks) { endPart() }
            if injected(.splitsBlocks) { hasTransaction = false }
            return
        case .failure(let reply): item = .failure(reply)
        case .key, .plan:
            let name = command.id?.description ?? ""
            guard
                let run = CommandRun(
                    invocation, named: name, in: database, allowsCausal: terms.allowsCausal)
            else {
                deferred.places.append(place)
                deferred.causalKeys.formUnion(named)
                splitReason =
                    terms.allowsCausal
                    ? "it has DIMPORT or DCALL ONCE" : "it has DGET, DPUT, DDEL, DEXPORT or DIMPORT"
                // A `DPUT` that escapes a watch overwrites nothing that its client has not seen.
                return noteSplit(
                    mayWrite: mayWrite
                        && CommandRun(invocation, named: name, in: database, allowsCausal: true)
                            == nil
                )
            }
            item = .command(run)
            if let id = command.id,
                RequestPlanner.replacesSource(CommandTable.spec(id), keys: named)
            {
                terms.mayRunUnprotected = terms.isBestEffort
            }
        }
        if !deferred.causalKeys.isDisjoint(with: named) { endPart() }
        if part.places.isEmpty { runLeadingCommands() }
        let isFlushed =
            script == nil
            ? named.contains { deferred.flushed.contains($0.database) } : !deferred.flushed.isEmpty
        if isFlushed { endPart() }
        if let script, script.source != .body { provideCode() }
        if hasTransaction { noteSplit(mayWrite: mayWrite) }
        if mayWrite { plan.listings.probe(named, before: place, in: &part) }
        if let script { (item, part.hasScripts) = (.script(script), true) }
        let wanted = command.consistency.map(setting.overridden) ?? setting
        if part.settings.last != wanted { part.settings.append(wanted) }
        part.places.append(place)
        part.items.append(item)
        part.keys += named.map(\.objectKey)
        part.mayWrite = part.mayWrite || mayWrite
        keys.formUnion(named)
    }

    /// A command on keys runs outside the first transaction.
    private mutating func noteSplit(mayWrite: Bool) {
        isSplit = true
        if mayWrite { plan.writesUnguarded = true }
    }

    private mutating func addKeyless(_ id: CommandID, _ place: Int, in database: Database) {
        let words = commands[place].words
        // It has no effect, so it can run before the watched keys are checked.
        if id.observesKeyspace, part.places.isEmpty, deferred.places.isEmpty {
            return plan.steps.append(.command(place))
        }
        deferred.places.append(place)
        plan.listings.add(words, at: place, in: database)
        if id.changesCode { deferred.code.append(place) }
        if CommandTable.spec(id).writesEveryKey {
            deferred.flushed.formUnion(id == .flushDB ? [database] : Database.allCases)
        }
        if id == .consistency {
            // The command reports its own error when it runs.
            setting = (try? ConsistencyOverride(arguments: words, before: setting)) ?? setting
        }
    }

    /// Runs the commands before a part's first key in their place, unless a watched key may still
    /// discard them. Messages wait for the commit, which they may announce.
    private mutating func runLeadingCommands() {
        let (all, commands) = (deferred.places, commands)
        let mayWait = { (place: Int) in
            commands[place].id.map { $0.publishes || Self.unrelated.contains($0) } ?? true
        }
        guard part.watches.isEmpty, !all.allSatisfy(mayWait) else { return }
        plan.steps += all.filter { commands[$0].id?.publishes != true }.map { .command($0) }
        deferred = Deferred(places: all.filter { commands[$0].id?.publishes == true })
        plan.listings.endPart(&part)
        part.isFirst = false
    }

    /// No command on keys can tell whether these have run.
    private static let unrelated: [CommandID] = [.ping, .echo, .time, .unwatch, .select]

    /// Has the block's earlier changes of scripts and functions made before the next call.
    private mutating func provideCode() {
        guard !deferred.code.isEmpty else { return }
        // A script that is loaded for a discarded block does no harm.
        let onlyLoads = deferred.code.allSatisfy { commands[$0].id == .scriptLoad }
        guard onlyLoads || part.watches.isEmpty && !part.hasScripts else { return endPart() }
        plan.steps += deferred.code.map { .command($0) }
        deferred.places.removeAll(where: Set(deferred.code).contains)
        deferred.code = []
        part.isFirst = part.isFirst && onlyLoads
    }

    private mutating func endPart() {
        plan.listings.endPart(&part)
        (part.mayRunUnprotected, part.isBestEffort) = (terms.mayRunUnprotected, terms.isBestEffort)
        if !part.places.isEmpty || !part.watches.isEmpty {
            plan.steps.append(.transaction(part))
            hasTransaction = true
        }
        plan.steps += deferred.places.map { .command($0) }
        (part, deferred) = (ExecPlan.Part(isFirst: false), Deferred())
    }
}

extension CommandID {
    private static let keyspaceObservers: [CommandID] = [
        .dbSize, .keys, .scan, .randomKey, .dynamoGlobal, .info, .clusterCountKeysInSlot,
        .clusterGetKeysInSlot,
    ]
    private static let codeChanges: [CommandID] = [
        .scriptLoad, .scriptFlush, .functionLoad, .functionDelete, .functionFlush, .functionRestore,
    ]

    var isReadOnly: Bool { CommandTable.spec(self).flags.contains(.readonly) }
    var observesKeyspace: Bool { Self.keyspaceObservers.contains(self) }
    fileprivate var changesCode: Bool { Self.codeChanges.contains(self) }
}
