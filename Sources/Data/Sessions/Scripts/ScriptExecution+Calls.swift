internal import MartletAccessControl
internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP

/// `redis.call`: which commands a script may run, and how. The error texts are those of Redis.
extension ScriptExecution {
    private static let notAllowed = Reply.error("ERR This Redis command is not allowed from script")

    private var limits: RequestLimits {
        session?.input.parser.limits ?? desk.configuration.requestLimits
    }

    func effect(of words: [[UInt8]]) -> Effect {
        let arguments = ArgumentList(words, replySizeMax: limits.replySizeMax)
        guard let spec = CommandUse(in: arguments)?.spec else {
            // An unknown subcommand of these is one of Redis' administrative ones.
            let isAdministrative = ["cluster", "config"].contains(arguments.keyword(0))
            return .reply(
                isAdministrative
                    ? Self.notAllowed : .error("ERR Unknown Redis command called from script"))
        }
        if let refusal = refusal(of: spec, arguments) {
            // Only its client's node can log a denial.
            guard refusal != ForwardedTransaction.declined else { return .abort(refusal) }
            desk.noteRejected(spec.id)
            return .reply(refusal)
        }
        if desk.isMonitored, let session {
            desk.publish(arguments, of: session, byScriptIn: database)
        }
        current = (spec.id, desk.loop.now.monotonicNs)
        let invocation = Invocation.interpret(ofScript: arguments)
        switch invocation {
        case .failure(let error): return .reply(error)
        case .session(let id, _): return effect(ofKeyless: id, words)
        case .key, .plan:
            if let session, session.tracking != nil, spec.flags.contains(.readonly) {
                session.trackReads(of: arguments)
            }
            // The replies of a script's reads do not add up to one that could be too large.
            let name = spec.flags.contains(.readonly) ? "eval" : spec.name
            let run = CommandRun(invocation, named: name, in: database)
            return run.map(Effect.run) ?? .reply(Self.notAllowed)
        }
    }

    private func refusal(of spec: CommandSpec, _ arguments: ArgumentList) -> Reply? {
        guard spec.accepts(argumentCount: arguments.argumentCount) else {
            return .error("ERR Wrong number of args calling Redis command from script")
        }
        // The options of `DCALL` apply to a whole transaction or not at all.
        guard !spec.flags.contains(.noscript), spec.id != .dynamoCall else {
            return Self.notAllowed
        }
        // A message has its own errors.
        if !spec.id.publishes,
            let refusal = limits.refusal(of: arguments.values)
        {
            return refusal
        }
        if case let user = transaction.user, !user.isUnrestricted || spec.channels != nil,
            let denial = user.denial(of: arguments)
        {
            guard let session else { return ForwardedTransaction.declined }
            session.note(denial, in: .script)
            return denial.replyInScript
        }
        if isReadOnly, spec.flags.contains(.write) || spec.id.publishes {
            return .error("ERR Write commands are not allowed from read-only scripts.")
        }
        if desk.isFollowing, spec.flags.contains(.write) { return FollowingSpecs.readOnly }
        if let session, session.mode != .normal, spec.flags.accessesData {
            return .error("ERR Replica can't interact with the keyspace")
        }
        return nil
    }

    private func effect(ofKeyless id: CommandID, _ words: [[UInt8]]) -> Effect {
        switch id {
        case .ping where words.count == 1: return .reply(.simple("PONG"))
        case .ping where words.count > 2:
            return .reply(.error("ERR wrong number of arguments for 'ping' command"))
        case .ping, .echo: return .reply(.bulk(words[1]))
        case .time:
            let us = desk.node.clusterTimeUs
            return .reply(.array([.bulk("\(us / 1_000_000)"), .bulk("\(us % 1_000_000)")]))
        // No replica has the script's writes yet.
        case .wait: return .reply(.integer(0))
        case .waitAOF: return .reply(.array([.integer(0), .integer(0)]))
        case .select: return .reply(select(words[1]))
        case .publish: return publish(words, .channel)
        case .shardPublish: return publish(words, .shardChannel)
        case .info, .scan, .keys, .randomKey, .dbSize:
            guard let session else { return .abort(TransactionForwarder.needsClient) }
            if let refusal = ClientSession.refusalBySize(of: words, id) { return .reply(refusal) }
            if id == .info { return .query { [desk] in desk.host.report(.info(words), done: $0) } }
            return .query { [database, probe] in
                ScanCommands(session: session, in: database, probe: probe, done: $0)
                    .run(id, words, nil)
            }
        case .pubsubChannels, .pubsubShardChannels, .pubsubNumSub, .pubsubShardNumSub,
            .pubsubNumPat:
            guard let session else { return .abort(TransactionForwarder.needsClient) }
            if let refusal = ClientSession.refusalBySize(of: words, id) { return .reply(refusal) }
            return .query {
                PubSubCommands.handlers[id]?(PubSubCommands(session: session, done: $0), words)
            }
        case .clusterKeySlot: return .reply(.integer(Int64(Position(of: words[2]).slot)))
        // `COMMAND`, and the `HELP` of any container.
        default:
            return .reply(
                ClientSession.refusalBySize(of: words, id) ?? CommandTable.reply(to: id, words)
                    ?? Self.notAllowed)
        }
    }

    private func select(_ text: [UInt8]) -> Reply {
        do throws(CommandFailure) {
            database = try Database(argument: text)
            return .ok
        } catch {
            return .error(error.text)
        }
    }

    private func publish(_ words: [[UInt8]], _ kind: ChannelSpec.Kind) -> Effect {
        guard words[1].count <= KeyRequest.keySizeMax else {
            return .reply(.error("ERR a channel's name has at most \(KeyRequest.keySizeMax) bytes"))
        }
        guard words[2].count <= desk.configuration.valueBytesMax else {
            return .reply(.error("ERR the message is larger than 'value-max'"))
        }
        let channel = Subscription(kind: kind, name: words[1])
        guard !SentinelChannels.contains(channel) else { return .reply(SentinelChannels.refusal) }
        guard transaction.buffer(ChannelMessage(channel: channel, payload: words[2])) else {
            return .abort(.error("ERR Script aborted: its messages exceeded the memory limit"))
        }
        return countReceivers(of: channel)
    }

    /// Other members are asked once per channel, and no more after one has failed to respond.
    private func countReceivers(of channel: Subscription) -> Effect {
        let own = desk.serve(.receivers(channel))
        if let known = receiverCounts?[channel] { return .reply(known) }
        guard receiverCounts != nil,
            desk.host.topology.members.count > 1
        else { return .reply(own) }
        let startNs = desk.loop.now.monotonicNs
        return .query { [desk] done in
            let words = ChannelRequest.receivers(channel).words
            desk.askMembers(words, otherRegions: .skipped) { [weak self] members in
                let count = Reply.integer(PubSubCommands.sum(members.replies + [own]))
                self?.receiverCounts?[channel] = count
                if !members.isComplete { self?.receiverCounts = nil }
                self?.transaction.extendLimit(ns: desk.loop.now.monotonicNs - startNs)
                done(count)
            }
        }
    }
}
