internal import MartletAccessControl
internal import MartletCommands
internal import MartletEssentials
internal import MartletRESP

/// What is kept of commands that were answered.
extension ClientSession {
    func noteErrors(in replies: Reply) {
        guard case .array(let replies) = replies else { return }
        for case .error(let text) in replies { desk.statistics.noteError(text) }
    }

    /// What was slow of a transaction: each command for itself, as if it had come alone.
    func noteSlow(_ execution: TransactionExecution) {
        for (command, ns) in zip(execution.commands, execution.durationsNs)
        where ns >= desk.slowNs && desk.slowlogBudget > 0 {
            noteSlow(.list(command.words), of: command.id, ns)
        }
    }

    func noteSlow(_ words: PendingReplies.Words, of command: CommandID?, _ durationNs: UInt64) {
        if case .block(let commands) = words {
            for command in commands { noteSlow(.list(command.words), of: command.id, durationNs) }
        }
        guard command != .exec, desk.slowlogBudget > 0,
            let words = Slowlog.words(words, of: command)
        else { return }
        desk.noteSlow(words, durationNs, of: info, user: user.id)
    }
}
