internal import MartletAccessControl
internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP

/// Starts the transactions that run scripts.
extension ClientSession {

    /// Runs an `EVAL`, `EVALSHA` or `FCALL` as a transaction of its own.
    func runScript(_ id: CommandID, _ words: [[UInt8]]) {
        do throws(ScriptFailure) {
            let call = try ScriptCall(id, words, in: options.database)
            let program = try desk.scripts.program(for: call)
            let (script, size) = (ScriptTransaction(self), words.reduce(0) { $0 + $1.count })
            let new = Transaction(
                script.body(for: call, program), keys: call.declaredKeys,
                mayWrite: !call.isReadOnly && program?.isReadOnly != true, size: size, for: self)
            new.script = script
            desk.scheduler.forwarder.offer(new) {
                program.map {
                    .script(
                        words,
                        .init(
                            epoch: desk.host.topology.epoch, userID: user.id, userName: user.name,
                            code: $0.code))
                }
            }
            start(new, .list(words), bytes: size)
            // It looks for the script later, and must not find one that a later command has loaded.
            if program == nil { holdBack() }
        } catch {
            answer(error.reply)
        }
    }

    /// Whether the command runs a script that is not known to be read-only.
    func runsWritingScript(_ invocation: Invocation) -> Bool {
        guard case .session(let id, let words) = invocation, id.runsScript,
            let call = try? ScriptCall(id, words, in: options.database)
        else { return false }
        return !call.isReadOnly && (try? desk.scripts.program(for: call))?.isReadOnly != true
    }
}
