internal import MartletCommands
internal import MartletEssentials
internal import MartletPlacement
internal import MartletRESP

/// Starts the transactions that run scripts.
extension ClientSession {
    /// Lua states up to this size are bounded by their number, and not charged to their clients.
    private static let freeScriptBytes = 256 << 10

    /// What the running script counts towards `client-memory`.
    var scriptBytes: Int { script.map { max(0, $0.footprint - Self.freeScriptBytes) } ?? 0 }

    /// Runs an `EVAL`, `EVALSHA` or `FCALL` as a transaction of its own.
    func runScript(_ id: CommandID, _ words: [[UInt8]]) {
        do throws(ScriptFailure) {
            let call = try ScriptCall(id, words, in: options.database)
            let program = try desk.scripts.program(for: call)
            let transaction = beginScriptTransaction()
            let plan = transaction.plan(
                transaction.body(for: call, program), keys: call.declaredKeys,
                mayWrite: !call.isReadOnly && program?.isReadOnly != true)
            start(plan, .list(words), bytes: words.reduce(0) { $0 + $1.count })
        } catch {
            answer(error.reply)
        }
    }

    /// The plan for a part of a `MULTI` block that has scripts.
    func plan(
        withScripts part: AtomicBlock.Part, _ consistency: ConsistencyOverride?
    ) -> MultiKeyPlan {
        let transaction = beginScriptTransaction()
        var items = part.items
        for (index, call) in part.scripts { items[index] = .script(transaction.body(for: call)) }
        return transaction.plan(
            CommandList(items, watches: part.watches), keys: Array(part.keys),
            mayWrite: part.mayWrite, consistency: consistency)
    }

    /// A script runs alone, so the session's next plan is the script's.
    private func beginScriptTransaction() -> ScriptTransaction {
        invariant(script == nil && pending.isEmpty, "a script started beside other commands")
        let transaction = ScriptTransaction(self)
        script = transaction
        return transaction
    }

    /// Whether the command runs a script that is not known to be read-only.
    func runsWritingScript(_ invocation: Invocation) -> Bool {
        guard case .session(let id, let words) = invocation, id.runsScript,
            let call = try? ScriptCall(id, words, in: options.database)
        else { return false }
        return !call.isReadOnly && (try? desk.scripts.program(for: call))?.isReadOnly != true
    }
}
