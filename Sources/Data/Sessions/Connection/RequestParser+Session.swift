internal import MartletCommands
internal import MartletRESP

extension RequestParser {
    /// The command that stands ready, and its name. Mutating, so that a session's parser is read
    /// where it is: it would be copied else, since nobody can know that it stays the same.
    mutating func interpret() -> (CommandID?, MartletCommands.Invocation) {
        var command: CommandID?
        let invocation = MartletCommands.Invocation.interpret(self, command: &command)
        return (command, invocation)
    }

    /// As much of the command as the slow log shows.
    mutating func shownWords() -> [[UInt8]] {
        let count = min(argumentCount, Slowlog.argumentsMax)
        var words = (0..<count).map { Slowlog.shown(argument($0)) }
        if argumentCount > count { words[count - 1] = Slowlog.more(argumentCount - count + 1) }
        return words
    }
}
