internal import MartletAccessControl
internal import MartletCommands
internal import MartletEssentials
internal import MartletRESP

/// HELLO and AUTH: who the client is, and which protocol it speaks.
struct AuthenticationCommands: CommandHandler {
    let session: ClientSession

    static let handlers: Handlers = [
        .auth: { $0.authenticate($1) },
        .hello: { $0.greet($1) },
    ]

    /// How long a wrong password keeps its connection from going on. A guesser gets four tries a
    /// second from each connection; somebody who mistyped does not notice.
    private static let failedAuthenticationMs: UInt64 = 250

    private static let wrongPassword =
        "WRONGPASS invalid username-password pair or user is disabled."

    private func authenticate(_ arguments: [[UInt8]]) {
        switch arguments.count {
        case 2:
            guard !desk.users.defaultUser.acceptsAnyPassword else {
                return answer(
                    .error(
                        "ERR AUTH <password> called without any password configured for the "
                            + "default user. Are you sure your configuration is correct?"))
            }
            admit(User.defaultName, arguments[1]) { answer(.ok) }
        case 3: admit(arguments[1], arguments[2]) { answer(.ok) }
        default: answer(.error("ERR syntax error"))
        }
    }

    /// Goes on with `next` when the pair is right; else answers, and not at once.
    private func admit(_ name: [UInt8], _ password: [UInt8], next: () -> Void) {
        let user = desk.users[name]
        let nowNs = desk.loop.now.monotonicNs
        if user?.isOpen != true,
            let seconds = desk.node.loginPauseSeconds(for: info.address, nowNs: nowNs)
        {
            session.noteFailedLogin(of: name, isThrottled: true)
            return refuse(
                "ERR too many wrong passwords came from this address: try again in \(seconds) s")
        }
        let digest = desk.node.passwordDigest(password)
        guard let user, user.isOpen || user.hasPassword(digest: digest) else {
            session.noteFailedLogin(of: name, isThrottled: false)
            // The same password for another user is another guess.
            let ms = desk.node.noteWrongLogin(name + digest, from: info.address, nowNs: nowNs)
            return refuse(Self.wrongPassword, afterMs: ms)
        }
        session.logIn(as: user)
        next()
    }

    private func refuse(_ text: String, afterMs ms: UInt64 = failedAuthenticationMs) {
        let sequence = deferReply()
        desk.loop.after(ms: ms) { [weak session] in
            session?.complete(sequence, .error(text))
        }
    }

    // MARK: HELLO

    private struct Greeting {
        var version: RESPVersion?
        var user: [UInt8]?
        var password: [UInt8] = []
        var name: [UInt8]?
    }

    private func greet(_ arguments: [[UInt8]]) {
        let greeting: Greeting
        do throws(CommandFailure) {
            greeting = try Self.readGreeting(arguments)
        } catch {
            return answer(.error(error.text))
        }
        if let user = greeting.user {
            admit(user, greeting.password) { welcome(greeting) }
        } else if session.access.isAuthenticated {
            welcome(greeting)
        } else {
            answer(
                .error(
                    "NOAUTH HELLO must be called with the client already authenticated, "
                        + "otherwise the HELLO <proto> AUTH <user> <pass> option can be used to "
                        + "authenticate the client and select the RESP protocol version at the "
                        + "same time"))
        }
    }

    private static func readGreeting(
        _ arguments: [[UInt8]]
    ) throws(CommandFailure) -> Greeting {
        var greeting = Greeting()
        guard arguments.count > 1 else { return greeting }
        switch Int64(decimal: arguments[1]) {
        case nil:
            throw CommandFailure("ERR Protocol version is not an integer or out of range")
        case 2: greeting.version = .two
        case 3: greeting.version = .three
        default: throw CommandFailure("NOPROTO unsupported protocol version")
        }
        var index = 2
        while index < arguments.count {
            let left = arguments.count - index - 1
            switch Keyword(arguments[index]) {
            case "auth" where left >= 2:
                greeting.user = arguments[index + 1]
                greeting.password = arguments[index + 2]
                index += 3
            case "setname" where left >= 1:
                if let refusal = ClientName.refusal(of: arguments[index + 1]) {
                    throw CommandFailure(refusal)
                }
                greeting.name = arguments[index + 1]
                index += 2
            default:
                let option = String(decoding: arguments[index], as: UTF8.self)
                throw CommandFailure("ERR Syntax error in HELLO option '\(option)'")
            }
        }
        return greeting
    }

    private func welcome(_ greeting: Greeting) {
        if let name = greeting.name { info.name = String(decoding: name, as: UTF8.self) }
        if let version = greeting.version { session.options.encoder.version = version }
        let dataMode = desk.configuration.isClusterMode ? "cluster" : "standalone"
        let mode = session.isOnSentinelPort ? "sentinel" : dataMode
        answer(
            .map([
                .bulk("server"), .bulk("redis"),
                .bulk("version"), .bulk(Release.redisVersion),
                .bulk("proto"), .integer(session.options.encoder.version == .three ? 3 : 2),
                .bulk("id"), .integer(info.id),
                .bulk("mode"), .bulk(mode),
                .bulk("role"), .bulk("master"),
                .bulk("modules"), .array([]),
            ]))
    }
}
