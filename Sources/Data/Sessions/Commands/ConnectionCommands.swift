internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP

/// What a client says about its own connection.
struct ConnectionCommands: CommandHandler {
    let session: ClientSession

    static let handlers: Handlers = [
        .ping: { $0.ping($1) },
        .echo: { $0.answer(.bulk($1[1])) },
        .select: { $0.select($1[1]) },
        .reset: { group, _ in group.reset() },
        .quit: { group, _ in group.quit() },
        .consistency: { $0.changeConsistency($1) },
        .ringWatch: { group, _ in group.watchRing() },
        .clientReply: { $0.setReplyMode($1[2]) },
        .clientPipelineOrder: { $0.setPipelineOrder($1[2]) },
        .readOnly: { group, _ in group.answer(.ok) },
        .readWrite: { group, _ in group.answer(.ok) },
    ]

    private func ping(_ arguments: [[UInt8]]) {
        switch arguments.count {
        case 1...2 where session.isLimitedToPubSub:
            answer(.array([.bulk("pong"), .bulk(arguments.dropFirst().first ?? [])]))
        case 1: answer(.simple("PONG"))
        case 2: answer(.bulk(arguments[1]))
        default: answer(.error("ERR wrong number of arguments for 'ping' command"))
        }
    }

    /// All before it is answered, and nothing after it is read.
    private func quit() {
        session.closeAfterReply()
        answer(.ok)
    }

    /// Answers the epoch of the topology.
    private func watchRing() {
        guard session.options.encoder.version == .three else {
            return answer(.error("ERR RINGWATCH needs push messages: send HELLO 3 first"))
        }
        let watch = RingWatch(desk.host)
        session.options.ringWatch = watch
        session.consistency.failsFast = true
        // Such a client spreads its pipelines over the nodes, and shares its connections among
        // tasks.
        session.options.ordersKeys = session.options.ordersKeys ?? false
        answer(.integer(Int64(clamping: watch.epoch)))
    }

    private func select(_ text: [UInt8]) {
        do throws(CommandFailure) {
            session.options.database = try Database(argument: text)
            answer(.ok)
        } catch {
            answer(.error(error.text))
        }
    }

    /// As if the client had just connected, except for its id and what it says it is.
    private func reset() {
        session.transaction.forget(desk.node)
        session.options.encoder.version = .two
        session.options.replyMode = .on
        session.options.ringWatch = nil
        session.options.ordersKeys = nil
        session.options.database = .zero
        info.name = ""
        info.isExemptFromEviction = false
        session.options.quorums.wanted = ConsistencyOverride()
        session.endTracking()
        session.logOut()
        answer(.simple("RESET"))
    }

    /// ON answers; OFF and SKIP do not, and silence what follows: all of it, or one command.
    private func setReplyMode(_ text: [UInt8]) {
        switch Keyword(text) {
        case "on":
            session.options.replyMode = .on
            answer(.ok)
        case "off": session.options.replyMode = .off
        case "skip": if session.options.replyMode != .off { session.options.replyMode = .skipNext }
        default: answer(.error("ERR syntax error"))
        }
    }

    private func setPipelineOrder(_ text: [UInt8]) {
        switch Keyword(text) {
        case "connection": session.options.ordersKeys = true
        case "key": session.options.ordersKeys = false
        default: return answer(.error("ERR the order must be CONNECTION or KEY"))
        }
        answer(.ok)
    }
    /// Sets what is named, and answers everything as it is then, in numbers: for keys of no
    /// keyspace.
    private func changeConsistency(_ arguments: [[UInt8]]) {
        do throws(CommandFailure) {
            let wanted = try ConsistencyOverride(arguments: arguments, before: consistency)
            let count = desk.host.topology.placement.replicaCount
            if let refusal = wanted.quorums.refusal(among: count, of: "cluster") {
                return answer(refusal)
            }
            session.options.quorums.wanted = wanted
        } catch {
            return answer(.error(error.text))
        }
        let now = desk.rules.resolve(consistency)
        let numbers = [
            ("r", now.r), ("w", now.w), ("pr", now.pr), ("pw", now.pw), ("dw", now.dw),
            ("timeout", Int(now.timeoutMs)),
        ]
        answer(.map(numbers.flatMap { [.bulk($0), .integer(Int64($1))] }))
    }
}
