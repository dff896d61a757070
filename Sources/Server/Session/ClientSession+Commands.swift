internal import MartletCommands
internal import MartletEssentials
internal import MartletPlatform
internal import MartletRESP

/// Commands about the connection, the server or the cluster: when they run, and who runs them.
extension ClientSession {
    /// Takes a command that the session itself carries out.
    func begin(_ id: CommandID, _ arguments: [[UInt8]]) {
        info.lastCommand = id
        guard SessionCommands.runsAlone(id) else { return run(id, arguments) }
        guard pending.isEmpty else {
            isAlone = true
            held = (id, arguments)
            return
        }
        runAlone(id, arguments)
    }

    private func runAlone(_ id: CommandID, _ arguments: [[UInt8]]) {
        run(id, arguments)
        if !pending.isEmpty { isAlone = true }
    }

    /// A command of this client waits for its turn, and those after it would, too.
    func holdBack() {
        if !pending.isEmpty { isAlone = true }
    }

    /// The command after `CLIENT REPLY SKIP`: nothing else is taken until its reply was dropped.
    func beginSkipped() {
        replyMode = .skipThis
        isAlone = true
    }

    /// Everything before is answered: goes on with the command that waited for that, if one did.
    func leaveSolitude() {
        guard transaction.execution == nil else {
            return TransactionCommands(session: self).goOn()
        }
        isAlone = false
        if replyMode == .skipThis { replyMode = .on }
        guard let command = held else { return }
        held = nil
        pending.command = command.id
        runAlone(command.id, command.arguments)
    }

    // MARK: The commands

    /// Of commands that are not about keys.
    private static let argumentsMax = 1024
    /// Bytes of them: settings, patterns and the like are looked at on the loop.
    private static let argumentBytesMax = 64 << 10

    private func run(_ id: CommandID, _ arguments: [[UInt8]]) {
        // Also within `EXEC`: what is shown of a command depends on which it is.
        pending.command = id
        spoken = arguments
        defer { spoken = [] }
        audit(id, arguments)
        // Each may cost as much as a small command. Some are given another command, or have a bound
        // of their own.
        let hasBound = ![.commandGetKeys, .commandGetKeysAndFlags, .watch].contains(id)
        guard !hasBound || arguments.count <= Self.argumentsMax else {
            return answer(
                .error("ERR this command takes at most \(Self.argumentsMax - 1) arguments"))
        }
        let isLong = arguments.reduce(0) { $0 + $1.count } > Self.argumentBytesMax
        guard !hasBound || !isLong || id == .echo || id == .ping else {
            return answer(
                .error("ERR this command takes at most \(Self.argumentBytesMax) bytes"))
        }
        if id == .command { slotMap.isRouting = true }
        if let reply = CommandTable.reply(to: id, arguments) { return answer(reply) }
        SessionCommands.carryOut(id, arguments, for: self)
    }
}
