internal import MartletAccessControl
internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// `DFOLLOW` and `DAPPLY`: see `Topology.follower`.
struct FollowingCommands: CommandHandler {
    let session: ClientSession

    /// Of a source's name and of a checkpoint.
    private static let nameSizeMax = 1024
    /// In the system database. On disk.
    private static let exclusionsKey = Array("follower:exclusions".utf8)

    static let handlers: Handlers = [
        .followStart: { $0.change($1[2], by: TopologyChange.startFollowing) },
        .followStop: { $0.stop($1) },
        .followFunction: { group, words in group.attempt(words, group.changeFunctions) },
        .followExclude: { group, words in group.attempt(words, group.exclude) },
        .followExclusions: { group, _ in group.submitOnExclusions(.get) },
        .dynamoApply: { group, words in group.attempt(words, group.apply) },
    ]

    private struct Refusal: Error {
        let reply: Reply

        init(_ reply: Reply) { self.reply = reply }
        init(_ reason: String) { reply = .error(CommandFailure("ERR " + reason).text) }
    }

    private func attempt(_ words: [[UInt8]], _ run: ([[UInt8]]) throws(Refusal) -> Void) {
        do { try run(words) } catch { answer(error.reply) }
    }

    // MARK: DFOLLOW

    private func stop(_ words: [[UInt8]]) {
        guard words.count <= 3 else {
            return answer(.error(CommandTable.spec(.followStop).arityFailure.text))
        }
        guard let id = words.dropFirst(2).first ?? desk.host.topology.follower else {
            return answer(.error("ERR the cluster has no follower"))
        }
        change(id, by: TopologyChange.stopFollowing)
    }

    private func change(_ id: [UInt8], by makeChange: ([UInt8]) -> TopologyChange) {
        do {
            try desk.host.topology.checkFollower(id)
        } catch {
            return answer(.error("ERR \(error)"))
        }
        let number = reserveReply()
        desk.change(makeChange(id), answering: number) { $0.sessions.complete(number, .ok) }
    }

    private func changeFunctions(_ words: [[UInt8]]) throws(Refusal) {
        try requireFollower(words[2])
        let inner = ArgumentList([Array("FUNCTION".utf8)] + words[3...])
        guard case .session(let id, let arguments) = try permitted(inner) else {
            throw Refusal("expected a subcommand of FUNCTION")
        }
        guard CommandTable.spec(id).flags.contains(.write) else {
            throw Refusal("expected LOAD, DELETE, FLUSH or RESTORE")
        }
        SessionCommands.carryOut(id, arguments, for: session)
    }

    /// The record outlasts the migration, so that a mirror spares the keys that were left behind.
    private func exclude(_ words: [[UInt8]]) throws(Refusal) {
        try requireFollower(words[2])
        submitOnExclusions(.set(words[3]))
    }

    private func submitOnExclusions(_ operation: Operation) {
        let request = KeyRequest(key: Self.exclusionsKey, operation: operation, database: .system)
        session.submit(request, deferReply())
    }

    private func requireFollower(_ id: [UInt8]) throws(Refusal) {
        let topology = desk.host.topology
        guard topology.follower == id else {
            throw Refusal(.error("NOFOLLOWER", .notDone, "this is not the cluster's follower"))
        }
    }

    private func permitted(_ command: ArgumentList) throws(Refusal) -> Invocation {
        // The peers' table, which `interpret` uses, also has internal commands.
        guard CommandUse(in: command) != nil else {
            let name = String(decoding: command.values[0].prefix(64), as: UTF8.self)
            throw Refusal("'\(name.printable)' is an unknown command or has an unknown subcommand")
        }
        if let refusal = session.refusalByRules(of: command) { throw Refusal(refusal) }
        let invocation = Invocation.interpret(arguments: command.values)
        if case .failure(let reply) = invocation { throw Refusal(reply) }
        return invocation
    }

    // MARK: DAPPLY

    /// `DAPPLY follower:source from to [count argument...]...`
    private func apply(_ words: [[UInt8]]) throws(Refusal) {
        try requireFollower(Array(words[1].prefix { $0 != UInt8(ascii: ":") }))
        guard words[1...3].allSatisfy({ $0.count <= Self.nameSizeMax }) else {
            throw Refusal("a source and a checkpoint have at most \(Self.nameSizeMax) bytes")
        }
        // The first key locates the decision, and the checkpoint is in every batch.
        var keys = [ObjectKey(CheckpointedBatch.key(of: words[1]), in: .system)]
        var (items, rest, database) = ([CommandList.Item](), words[4...], Database.zero)
        while let prefix = rest.popFirst() {
            guard let count = Int64(decimal: prefix), count > 0, count <= rest.count else {
                throw Refusal("each command must be preceded by its argument count")
            }
            let command = ArgumentList(Array(rest.prefix(Int(count))))
            rest = rest.dropFirst(Int(count))
            let invocation = try permitted(command)
            if case .session(.select, _) = invocation {
                database = try selected(by: command.values[1])
                continue
            }
            guard let id = CommandUse(in: command)?.spec.id, id != .dynamoCall,
                let run = CommandRun(invocation, named: id.description, in: database)
            else { throw Refusal("DAPPLY takes only SELECT and commands on keys") }
            items.append(.command(run))
            if let request = run.request {
                keys.append(request.objectKey)
            } else {
                let queued = QueuedTransaction.Command(command.values, id, invocation)
                keys += queued.keys(in: database).map(\.objectKey)
            }
        }
        let size = words.reduce(0) { $0 + $1.count }
        let transaction = Transaction(
            CheckpointedBatch(source: words[1], from: words[2], to: words[3], items), keys: keys,
            mayWrite: true, size: size, for: session)
        transaction.isAlone = true
        session.start(transaction, .list(Array(words[...3])), bytes: size)
    }

    private func selected(by argument: [UInt8]) throws(Refusal) -> Database {
        do { return try Database(argument: argument) } catch { throw Refusal(.error(error.text)) }
    }
}

extension ClientSession {
    /// Whether the command in the parser is a write that is not the follower's.
    var isRefusedWhileFollowing: Bool {
        guard let spec = CommandUse.all(in: input.parser).last?.spec else { return false }
        return spec.flags.contains(.write)
            && ![.dynamoApply, .dynamoCall, .indexCreate, .indexDrop].contains(spec.id)
    }

    /// Whether the command in the parser reads or writes keys, or lists them.
    var usesData: Bool {
        guard let spec = CommandUse.all(in: input.parser).last?.spec else { return false }
        return !spec.keys.isEmpty || spec.group == .search
            || [.clusterCountKeysInSlot, .clusterGetKeysInSlot].contains(spec.id)
            || !spec.categories.isDisjoint(with: [.keyspace, .read, .write])
    }
}
