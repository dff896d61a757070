public import MartletAccessControl
internal import MartletCommands
internal import MartletEssentials
internal import MartletRESP

/// Authentication and permissions of a connection.
extension ClientSession {
    public var user: User { access.user }

    private func setAuthenticated(_ isAuthenticated: Bool) {
        access.isAuthenticated = isAuthenticated
        limitsChanged(desk.configuration)
        updateScreening()
    }

    /// Authenticates the connection as `user`.
    func logIn(as user: User) {
        access.user = user
        setAuthenticated(true)
        if mode != .normal, !user.mayRun(.monitor) { desk.removeMonitor(self) }
    }

    /// Makes the connection the default user's, as a new one is.
    func logOut() {
        desk.removeMonitor(self)
        unsubscribeAll()
        access.user = desk.users.defaultUser
        setAuthenticated(user.isOpen)
    }

    /// Applies changed rules from the next command on. As in Redis, disabling a user or changing
    /// its passwords leaves its connections open.
    func usersChanged() {
        guard let current = desk.users[user.name], current.id == user.id,
            mode == .normal || current.mayRun(.monitor), maySubscribeToAll(as: current)
        else {
            // Commands in flight are still answered, such as the one that deleted the user.
            return closeWhenAnswered()
        }
        access.user = current
        updateScreening()
        checkBlockedCommand()
    }

    func updateScreening() {
        access.isScreened =
            !access.isAuthenticated || !user.isUnrestricted || desk.isMonitored || mode != .normal
            || !subscriptions.isEmpty || tracking != nil || isOnSentinelPort
    }

    /// Checks the command that is in the parser, and shows it to monitors.
    ///
    /// - Returns: false if the command was rejected, and has been answered.
    @inline(never)
    func screen(_ invocation: MartletCommands.Invocation) -> Bool {
        // As in Redis, what is no command at all is reported as such before anything else.
        if case .failure(.error(let text)) = invocation, CommandFailure.saysNoCommand(text) {
            return true
        }
        guard let command = pending.command else { return true }
        if let refusal = refusal(of: command) {
            reject(command, refusal)
            return false
        }
        // The commands of a transaction are shown when it has run.
        let isDeferred =
            transaction.queued != nil
            && (command == .exec || !TransactionCommands.carriedOutAtOnce.contains(command))
        if desk.isMonitored, !isDeferred { desk.publish(input.parser, of: self) }
        return true
    }

    private func refusal(of command: CommandID) -> Reply? {
        // The default user may have lost its password since the client connected.
        if !access.isAuthenticated, user.isOpen { setAuthenticated(true) }
        guard access.isAuthenticated || CommandTable.spec(command).flags.contains(.noAuth) else {
            return .error("NOAUTH Authentication required.")
        }
        if let refusal = refusalOnSentinelPort(of: command) { return refusal }
        if let refusal = refusalByRules(of: input.parser) { return refusal }
        if let refusal = refusalWhileSubscribed(of: command) { return refusal }
        if mode != .normal,
            CommandTable.spec(command).flags.accessesData
        {
            return .error("ERR Replica can't interact with the keyspace")
        }
        return nil
    }

    /// Also logs the denial.
    func refusalByRules(of arguments: some RequestArguments) -> Reply? {
        guard !user.isUnrestricted, let denial = user.denial(of: arguments) else { return nil }
        note(denial, isInTransaction: transaction.queued != nil)
        return denial.reply
    }

    func reject(_ command: CommandID, _ refusal: Reply) {
        desk.noteRejected(command)
        pending.command = nil
        let transactions = TransactionCommands(session: self)
        if command == .exec {
            transactions.abort(refusal)
        } else {
            transactions.refuseQueued(refusal)
        }
    }

    // MARK: ACL LOG and the audit log

    func note(_ denial: Denial, isInTransaction: Bool) {
        note(denial, in: isInTransaction ? .transaction : .topLevel)
    }

    func note(_ denial: Denial, in context: DenialLog.Context) {
        log(DenialLog.Event(denial, of: user, in: context))
        record(.denied(denial))
    }

    func noteFailedLogin(of name: [UInt8], isThrottled: Bool) {
        log(DenialLog.Event(failedLoginOf: name, isInTransaction: transaction.execution != nil))
        record(.loginFailed(user: name, isThrottled: isThrottled))
    }

    private func log(_ event: DenialLog.Event) {
        let (client, nowMs) = (listLine, desk.loop.now.monotonicNs / 1_000_000)
        let countMax = desk.configuration.aclLogEntriesMax
        desk.shared.denials.withLock {
            $0.add(event, client: client, nowMs: nowMs, countMax: countMax)
        }
    }

    /// Records an administrative command before it runs: it may end the connection or the process.
    func audit(_ command: CommandID, _ arguments: [[UInt8]]) {
        guard AuditedCommands.includes(command, arguments) else { return }
        record(.administered(command, arguments: arguments))
    }

    /// Records only the error's code, since its text may repeat an argument.
    @inline(never)
    func audit(failure text: String, of command: CommandID?, _ words: PendingReplies.Words) {
        guard let command, case .list(let arguments) = words,
            AuditedCommands.includes(command, arguments)
        else { return }
        record(.administrationFailed(command, code: String(text.prefix { $0 != " " })))
    }
}
