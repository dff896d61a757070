internal import MartletAccessControl
internal import MartletCommands
internal import MartletRESP

/// Publishing, subscribing, and `PUBSUB`.
struct PubSubCommands: CommandHandler {
    let session: ClientSession
    /// Takes the reply instead of the client, if a script has called `PUBSUB`.
    private let done: ((Reply) -> Void)?

    init(session: ClientSession) { self.init(session: session, done: nil) }

    init(session: ClientSession, done: ((Reply) -> Void)?) {
        (self.session, self.done) = (session, done)
    }

    private func answer(_ reply: Reply) { (done ?? session.answer)(reply) }

    static let handlers: Handlers = [
        .publish: { $0.publish($1, .channel) },
        .shardPublish: { $0.publish($1, .shardChannel) },
        .subscribe: { $0.subscribe($1, .channel) },
        .patternSubscribe: { $0.subscribe($1, .pattern) },
        .shardSubscribe: { $0.subscribe($1, .shardChannel) },
        .unsubscribe: { $0.unsubscribe($1, .channel) },
        .patternUnsubscribe: { $0.unsubscribe($1, .pattern) },
        .shardUnsubscribe: { $0.unsubscribe($1, .shardChannel) },
        .pubsubChannels: { $0.list($1, .channel) },
        .pubsubShardChannels: { $0.list($1, .shardChannel) },
        .pubsubNumSub: { $0.count($1, .channel) },
        .pubsubShardNumSub: { $0.count($1, .shardChannel) },
        .pubsubNumPat: { group, _ in
            group.query(.names(.pattern, pattern: nil)) { .integer(Int64(union($0).count)) }
        },
    ]

    /// Answers with an error unless the user may use the channels, and their names are bounded.
    private func accepts(_ arguments: [[UInt8]], names: ArraySlice<[UInt8]>) -> Bool {
        // Users who may run everything on all keys are not screened.
        if let denial = session.user.denial(of: ArgumentList(arguments)) {
            session.note(denial, isInTransaction: session.transaction.execution != nil)
            answer(denial.reply)
        } else if names.contains(where: { $0.count > KeyRequest.keySizeMax }) {
            answer(.error("ERR a channel's name has at most \(KeyRequest.keySizeMax) bytes"))
        } else {
            return true
        }
        return false
    }

    // MARK: Publishing

    private func publish(_ arguments: [[UInt8]], _ kind: ChannelSpec.Kind) {
        guard accepts(arguments, names: arguments[1...1]) else { return }
        let channel = Subscription(kind: kind, name: arguments[1])
        guard !SentinelChannels.contains(channel) else { return answer(SentinelChannels.refusal) }
        let sequence = session.deferReply(bytes: channel.name.count + arguments[2].count)
        desk.broadcast(ChannelMessage(channel: channel, payload: arguments[2])) { members in
            guard !members.isOverloaded else {
                let reason =
                    "the send queue to a node is full: its subscribers will miss the message"
                return complete(sequence, .error("ERR", .partlyDone, reason))
            }
            complete(sequence, .integer(Self.sum(members.replies)))
        }
    }

    static func sum(_ replies: [Reply]) -> Int64 {
        replies.reduce(0) { if case .integer(let count) = $1 { $0 + count } else { $0 } }
    }

    // MARK: Subscribing

    private func subscribe(_ arguments: [[UInt8]], _ kind: ChannelSpec.Kind) {
        let names = arguments.dropFirst()
        let countMax = SessionSubscriptions.countMax
        guard session.subscriptions.all.count + names.count <= countMax else {
            return answer(.error("ERR a connection has at most \(countMax) subscriptions"))
        }
        guard accepts(arguments, names: names) else { return }
        guard kind != .pattern || names.allSatisfy({ Glob($0).isBounded }) else {
            return answer(.error(Glob.tooLong.text))
        }
        change(Array(names), kind, confirmedAs: "subscribe", session.subscribe)
    }

    private func unsubscribe(_ arguments: [[UInt8]], _ kind: ChannelSpec.Kind) {
        let countMax = SessionSubscriptions.countMax
        guard arguments.count - 1 <= countMax else {
            return answer(.error("ERR this command takes at most \(countMax) arguments"))
        }
        let names =
            arguments.count > 1
            ? Array(arguments.dropFirst())
            : session.subscriptions.all.filter { $0.kind == kind }.map(\.name)
        guard !names.isEmpty else { return answer(confirmation("unsubscribe", kind, .null)) }
        change(names, kind, confirmedAs: "unsubscribe", session.unsubscribe)
    }

    /// Confirms each name; the last confirmation is the command's reply.
    private func change(
        _ names: [[UInt8]], _ kind: ChannelSpec.Kind, confirmedAs verb: String,
        _ apply: (Subscription) -> Void
    ) {
        desk.deliverMessages()
        // `CLIENT REPLY` drops the reply, but no confirmation.
        let isMuted = [.off, .skipThis].contains(session.options.replyMode)
        // What it is sent may take the client over its limits.
        for (index, name) in names.enumerated() where !session.state.isGone {
            apply(Subscription(kind: kind, name: name, isOnSentinelPort: session.isOnSentinelPort))
            let reply = confirmation(verb, kind, .bulk(name))
            let isLast = index == names.count - 1
            if !isLast || isMuted { session.push(reply) }
            if isLast { answer(reply) }
        }
    }

    private func confirmation(_ verb: String, _ kind: ChannelSpec.Kind, _ name: Reply) -> Reply {
        let prefix =
            switch kind {
            case .channel: ""
            case .pattern: "p"
            case .shardChannel: "s"
            }
        let count = session.subscriptions.confirmedCount(for: kind)
        return .push([.bulk(prefix + verb), name, .integer(Int64(count))])
    }

    // MARK: PUBSUB

    private func list(_ arguments: [[UInt8]], _ kind: ChannelSpec.Kind) {
        guard arguments.count <= 3 else {
            let name = String(decoding: arguments[1], as: UTF8.self)
            return answer(
                .error(
                    "ERR unknown subcommand or wrong number of arguments for '\(name)'. "
                        + "Try PUBSUB HELP."))
        }
        let pattern = arguments.dropFirst(2).first
        guard pattern.map({ Glob($0).isBounded }) ?? true else {
            return answer(.error(Glob.tooLong.text))
        }
        query(.names(kind, pattern: pattern)) { .array(Self.union($0).map { .bulk($0) }) }
    }

    private func count(_ arguments: [[UInt8]], _ kind: ChannelSpec.Kind) {
        let names = Array(arguments.dropFirst(2))
        query(.counts(kind, names)) { lists in
            .array(
                names.indices.flatMap { index -> [Reply] in
                    let counts = lists.compactMap { $0.dropFirst(index).first }
                    return [.bulk(names[index]), .integer(Self.sum(counts))]
                })
        }
    }

    private static func union(_ lists: [[Reply]]) -> [[UInt8]] {
        var distinct: Set<[UInt8]> = []
        for case .bulk(let name) in lists.joined() { distinct.insert(name) }
        return distinct.sorted { $0.lexicographicallyPrecedes($1) }
    }

    /// Asks every reachable node. Cluster clients ask each node themselves, and members of an
    /// earlier release have no subscribers.
    private func query(_ request: ChannelRequest, _ combine: @escaping ([[Reply]]) -> Reply) {
        func lists(_ replies: [Reply]) -> [[Reply]] {
            replies.map { if case .array(let items) = $0 { items } else { [] } }
        }
        let own = desk.serve(request)
        guard !desk.configuration.isClusterMode else {
            return answer(combine(lists([own])))
        }
        let finish = done ?? { [sequence = deferReply()] in complete(sequence, $0) }
        let silent = Reply.error("NOQUORUM", .notDone, "a node has not reported its subscribers")
        desk.outlastingStalls(
            under: consistency,
            { [desk] done in
                desk.askMembers(request.words) { members in
                    done(members.isComplete ? combine(lists(members.replies + [own])) : silent)
                }
            }, done: finish)
    }
}
