public import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
public import MartletRESP

/// Commands about the connection, the server or the cluster: when they run, and who runs them.
extension ClientSession {
    /// Takes a command that the session itself carries out.
    func begin(_ id: CommandID, _ arguments: [[UInt8]]) {
        if id == .exec, TransactionCommands(session: self).executePipelined() { return }
        if id.runsScript, mayPipelineTransactions { return run(id, arguments) }
        // A message may announce earlier writes, so it waits for them, but not for other messages.
        let isPipelined =
            id.publishes && (pending.isEmpty || pending.lastCommand?.publishes == true)
        guard SessionCommands.runsAlone(id), !isPipelined else { return run(id, arguments) }
        guard pending.isEmpty else { return transition(.commandHeld(id, arguments: arguments)) }
        runAlone(id, arguments)
    }

    /// Runs a command that neither overtakes others nor is overtaken.
    func runAlone(_ id: CommandID, _ arguments: [[UInt8]]) {
        invariant(pending.isEmpty, "a command that runs alone started beside others")
        run(id, arguments)
        holdBack()
    }

    /// Starts no more commands until those in flight are answered.
    public func holdBack() {
        if !pending.isEmpty { pending.hasBarrier = true }
    }

    /// The command after `CLIENT REPLY SKIP`: no other starts until its reply has been dropped.
    func beginSkipped() {
        options.replyMode = .skipThis
        pending.hasBarrier = true
    }

    /// Everything before the barrier is answered. A running transaction keeps it for its next step.
    func passBarrier() {
        guard transaction.execution == nil else {
            return TransactionCommands(session: self).goOn()
        }
        pending.hasBarrier = false
        if options.replyMode == .skipThis { options.replyMode = .on }
    }

    // MARK: The commands

    /// Of commands that are not about keys.
    private static let argumentsMax = 1024
    /// Bytes of them: settings, patterns and the like are looked at on the loop.
    private static let argumentBytesMax = 64 << 10

    public static func refusalBySize(of arguments: [[UInt8]], _ id: CommandID) -> Reply? {
        // Each may cost as much as a small command. Some are given another command, or have a bound
        // of their own.
        guard
            ![.commandGetKeys, .commandGetKeysAndFlags, .watch, .dynamoApply, .dynamoChanges]
                .contains(id),
            !id.runsScript, CommandTable.spec(id).channels == nil
        else { return nil }
        guard arguments.count <= argumentsMax else {
            return .error("ERR this command takes at most \(argumentsMax - 1) arguments")
        }
        let isLong = arguments.reduce(0) { $0 + $1.count } > argumentBytesMax
        guard isLong, id != .followFunction,
            ![.echo, .ping, .scriptLoad, .functionLoad, .functionRestore].contains(id)
        else { return nil }
        return .error("ERR this command takes at most \(argumentBytesMax) bytes")
    }

    private func run(_ id: CommandID, _ arguments: [[UInt8]]) {
        // Also within `EXEC`: what is shown of a command depends on which it is.
        pending.command = id
        input.arguments = arguments
        defer { input.arguments = [] }
        audit(id, arguments)
        if let refusal = Self.refusalBySize(of: arguments, id) { return answer(refusal) }
        if id == .command { options.slotMap.isRouting = true }
        if let reply = CommandTable.reply(to: id, arguments) { return answer(reply) }
        SessionCommands.carryOut(id, arguments, for: self)
    }
}
