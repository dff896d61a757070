internal import MartletAccessControl
internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletRESP

/// `ACL` and `MONITOR`.
struct AccessCommands: CommandHandler {
    let session: ClientSession

    static let handlers: Handlers = [
        .aclWhoAmI: { group, _ in group.answer(.bulk(group.session.user.name)) },
        .aclUsers: { group, _ in group.answer(.array(group.users.all.map { .bulk($0.name) })) },
        .aclList: { group, _ in group.answer(.array(group.users.all.map { .bulk($0.line) })) },
        .aclGetUser: { $0.answer($0.users[$1[2]]?.reply ?? .null) },
        .aclSetUser: { $0.setUser($1[2], rules: Array($1.dropFirst(3))) },
        .aclDeleteUser: { $0.deleteUsers(Array($1.dropFirst(2))) },
        .aclCategories: { $0.answer(listCategories($1)) },
        .aclLog: { $0.answer($0.showLog($1)) },
        .aclDryRun: { $0.answer($0.dryRun($1)) },
        .aclGeneratePassword: { $0.answer($0.generatePassword($1)) },
        .monitor: { group, _ in group.monitor() },
    ]

    private static let notAnInteger = Reply.error("ERR value is not an integer or out of range")

    private var users: UserDirectory { desk.users }

    // MARK: Changes

    private func setUser(_ name: [UInt8], rules: [[UInt8]]) {

        let deadlineNs = desk.loop.now.monotonicNs + UserChange.durationNsMax
        UserChange(name: name, rules: rules, number: reserveReply(), deadlineNs: deadlineNs)
            .propose(on: desk)
    }

    private func deleteUsers(_ names: [[UInt8]]) {
        guard !names.contains(User.defaultName) else {
            return answer(.error("ERR The 'default' user cannot be removed"))
        }

        // Also those unknown here: this node may not have heard of them yet.
        let possible = Array(Set(names.filter { $0.count <= UserRecord.nameSizeMax }))
        let count = possible.count { users[$0] != nil }
        let number = reserveReply()
        desk.change(.deleteUsers(possible), answering: number) {
            $0.sessions.complete(number, .integer(Int64(count)))
        }
    }

    // MARK: Queries

    private static func listCategories(_ arguments: [[UInt8]]) -> Reply {
        guard arguments.count <= 3 else { return tooManyArguments(arguments) }
        guard arguments.count == 3 else { return .array(CommandCategory.names.map { .bulk($0) }) }
        guard let commands = CommandCategory.commands(in: arguments[2]) else {
            return .error("ERR Unknown category '\(shown(arguments[2]))'")
        }
        return .array(commands.map { .bulk(CommandTable.spec($0).name) })
    }

    private func showLog(_ arguments: [[UInt8]]) -> Reply {
        guard arguments.count <= 3 else { return Self.tooManyArguments(arguments) }
        let access = desk.shared
        if arguments.count == 3, Keyword(arguments[2]) == "reset" {
            access.denials.withLock { $0 = DenialLog() }
            return .ok
        }
        guard let count = arguments.count == 3 ? Int64(decimal: arguments[2]) : 10 else {
            return Self.notAnInteger
        }
        return access.denials.withLock { $0 }.reply(
            count: Int(max(0, count)), for: session.user,
            nowMs: desk.loop.now.monotonicNs / 1_000_000)
    }

    private func dryRun(_ arguments: [[UInt8]]) -> Reply {
        guard let user = users[arguments[2]] else {
            return .error("ERR User '\(Self.shown(arguments[2]))' not found")
        }
        let request = ArgumentList(Array(arguments.dropFirst(3)))
        guard let spec = CommandUse(in: request)?.spec else {
            return .error("ERR Command '\(Self.shown(arguments[3]))' not found")
        }
        guard spec.accepts(argumentCount: request.argumentCount) else {
            return .error(spec.arityFailure.text)
        }
        return user.denial(of: request)?.replyToDryRun ?? .ok
    }

    private func generatePassword(_ arguments: [[UInt8]]) -> Reply {
        guard arguments.count <= 3 else { return Self.tooManyArguments(arguments) }
        guard let bits = arguments.count == 3 ? Int64(decimal: arguments[2]) : 256 else {
            return Self.notAnInteger
        }
        guard 1...4096 ~= bits else {
            return .error(
                "ERR ACL GENPASS argument must be the number of bits for the output password, a "
                    + "positive number up to 4096")
        }
        let digits = (Int(bits) + 3) / 4
        let random = desk.node.secureRandomBytes(count: (digits + 1) / 2)
        return .bulk(Array(random.hexadecimal.prefix(digits)))
    }

    private static func tooManyArguments(_ arguments: [[UInt8]]) -> Reply {
        .error(
            "ERR unknown subcommand or wrong number of arguments for '\(shown(arguments[1]))'. "
                + "Try ACL HELP.")
    }

    private static func shown(_ word: [UInt8]) -> String {
        String(decoding: word.prefix(128), as: UTF8.self)
    }

    // MARK: MONITOR

    private func monitor() {
        guard session.transaction.execution == nil else {
            return answer(.error("ERR MONITOR isn't allowed for DENY BLOCKING client"))
        }
        // Redis does not answer a second one.
        guard session.mode == .normal else { return }
        desk.addMonitor(session, reply: reserveReply())
    }
}
