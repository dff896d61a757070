internal import MartletAccessControl
internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP

/// `FT.*`: finds the index, checks the user's access to it, and changes the topology.
///
/// Totals and distances reveal data, so a user must be able to read every key that an index can
/// have.
struct SearchCommands: CommandHandler {
    let session: ClientSession

    static let handlers: Handlers = [
        .indexCreate: { group, words in group.attempt(words, group.create) },
        .indexDrop: { group, words in group.attempt(words, group.drop) },
        .indexList: { group, words in group.attempt(words, group.list) },
        .indexSearch: { group, words in group.attempt(words, group.search) },
        .indexAggregate: { group, words in group.attempt(words, group.aggregate) },
        .cursorRead: { group, words in group.attempt(words, group.readCursor) },
        .cursorDelete: { group, words in group.attempt(words, group.deleteCursor) },
        .indexInfo: { group, words in group.attempt(words, group.describe) },
    ]

    private static let exists = Reply.error("Index already exists")

    private func attempt(_ words: [[UInt8]], _ run: ([[UInt8]]) throws(CommandFailure) -> Void) {
        guard session.options.database == .zero else {
            return answer(.error("ERR an index in a database other than 0 is not supported"))
        }
        do { try run(words) } catch { answer(.error(error.text)) }
    }

    private func mayRead(_ index: IndexDefinition, by command: CommandID) -> Bool {
        session.user.isUnrestricted
            || session.user.keyFilter(for: command).map { index.prefixes.allSatisfy($0.showsAll) }
                ?? true
    }

    private func checkAccess(to index: IndexDefinition, by command: CommandID)
        throws(CommandFailure)
    {
        guard !mayRead(index, by: command) else { return }
        throw CommandFailure("NOPERM this user cannot read all keys with the prefixes of the index")
    }

    private func index(named name: [UInt8], for command: CommandID) throws(CommandFailure)
        -> IndexDefinition
    {
        guard let index = desk.indexes[name] else {
            try checkEpoch()
            // Programs look for any of these three phrases.
            let text = "no such index (Unknown index name, not found)"
            throw CommandFailure(
                "ERR \(String(decoding: name.prefix(128), as: UTF8.self)): \(text)")
        }
        try checkAccess(to: index, by: command)
        return index
    }

    /// A node that has just started may not know of an index yet.
    private func checkEpoch() throws(CommandFailure) {
        guard !desk.host.isEpochConfirmed else { return }
        let text = "waiting for a majority to confirm the topology epoch"
        throw CommandFailure(ErrorLine("TRYAGAIN", .notDone, text).text)
    }

    // MARK: Queries

    private func list(_: [[UInt8]]) throws(CommandFailure) {
        try checkEpoch()
        answer(.set(desk.indexes.all.filter { mayRead($0, by: .indexList) }.map { .bulk($0.name) }))
    }

    private func search(_ words: [[UInt8]]) throws(CommandFailure) {
        query(try call(words, .indexSearch), by: desk.host.queries.search)
    }

    private func aggregate(_ words: [[UInt8]]) throws(CommandFailure) {
        query(try call(words, .indexAggregate), by: desk.host.queries.aggregate)
    }

    private func query(
        _ call: QueryCall, by run: @escaping (QueryCall, @escaping (Reply) -> Void) -> Void
    ) {
        var wanted = consistency
        // The query's own timeout ends its wait.
        if call.arguments.dropFirst(3).contains(where: { Keyword($0) == "timeout" }) {
            wanted.failsFast = true
        }
        desk.outlastingStalls(under: wanted, { run(call, $0) }, done: replyLater())
    }

    private func readCursor(_ words: [[UInt8]]) throws(CommandFailure) {
        let call = try call(Array(words[1...]), .cursorRead)
        desk.host.queries.useCursor(call, done: replyLater())
    }

    private func deleteCursor(_ words: [[UInt8]]) throws(CommandFailure) {
        let call = try call(Array(words[1...]), .cursorDelete)
        desk.host.queries.useCursor(call, done: replyLater())
    }

    private func describe(_ words: [[UInt8]]) throws(CommandFailure) {
        let (call, queries) = (try call(words, .indexInfo), desk.host.queries)
        desk.outlastingStalls(
            under: consistency, { queries.describe(call, done: $0) }, done: replyLater())
    }

    private func call(_ words: [[UInt8]], _ command: CommandID) throws(CommandFailure) -> QueryCall
    {
        var call = QueryCall(try index(named: words[1], for: command), words)
        (call.version, call.consistency) = (session.options.encoder.version, consistency)
        call.replySizeMax = session.input.parser.replySizeMax
        call.token = desk.random.next()
        call.hold = { [totals = desk.totals, sizeMax = desk.configuration.clientMemoryBytesMax] in
            totals.addBuffered(bytes: $0)
            return totals.bufferedBytes <= sizeMax
        }
        return call
    }

    private func replyLater() -> (Reply) -> Void {
        let number = reserveReply()
        return { [desk] in desk.sessions.complete(number, $0) }
    }

    // MARK: Definitions

    private func create(_ words: [[UInt8]]) throws(CommandFailure) {
        let index = try desk.host.queries.definition(words, token: desk.random.next())
        try checkAccess(to: index, by: .indexCreate)
        guard desk.indexes[index.name] == nil else { return answer(Self.exists) }
        if let reason = desk.indexes.refusal(of: index) { throw CommandFailure("ERR " + reason) }
        let number = reserveReply()
        desk.change(.createIndex(index), answering: number) { desk in
            let isOwn = desk.host.topology.indexes[index.name]?.token ?? index.token == index.token
            desk.sessions.complete(number, isOwn ? .ok : Self.exists)
        }
    }

    private func drop(_ words: [[UInt8]]) throws(CommandFailure) {
        guard words.count == 2 || words.count == 3 && Keyword(words[2]) == "dd" else {
            throw CommandFailure("ERR syntax error")
        }
        let index = try index(named: words[1], for: .indexDrop)
        let deletes = words.count == 3
        for command in [.indexDrop] + (deletes ? [CommandID.keysDelete] : [])
        where !session.user.isUnrestricted {
            guard
                index.prefixes.allSatisfy({ session.user.mayWriteAll(withPrefix: $0, by: command) })
            else {
                throw CommandFailure(
                    "NOPERM this user needs '+\(command)' and write access to all keys with "
                        + "the prefixes of the index")
            }
        }
        if deletes, desk.isFollowing { return answer(FollowingSpecs.readOnly) }
        let jobs = (deletes ? index.prefixes : []).map { prefix in
            let options = ["TYPE", index.isJSON ? "ReJSON-RL" : "hash"].map { Array($0.utf8) }
            let arguments = [
                Array("DKEYS".utf8), Array("DELETE".utf8), Glob.pattern(forPrefix: prefix),
            ]
            var job = KeysCommand(
                id: .keysDelete, arguments: arguments + options, user: session.user, database: .zero
            )
            job.prefix = prefix
            return job
        }
        let retirement = TopologyChange.retireIndex(index.id, token: index.token)
        let mayRetire = !deletes && desk.host.topology.featureLevel >= retirement.requiredLevel
        Self.drop(
            by: mayRetire ? retirement : .dropIndexes([index.id]), after: jobs[...],
            answering: reserveReply(), desk)
    }

    /// The keys go first, so that the command can be repeated after a failure.
    private static func drop(
        by change: TopologyChange, after jobs: ArraySlice<KeysCommand>, answering number: UInt64,
        _ desk: ClientDesk
    ) {
        guard let job = jobs.first else {
            return desk.change(change, answering: number) {
                $0.sessions.complete(number, .ok)
            }
        }
        let done = desk.resuming { [unowned desk] reply in
            guard let error = reply.errorLine else {
                return drop(by: change, after: jobs.dropFirst(), answering: number, desk)
            }
            let isFirst = jobs.startIndex == 0
            desk.sessions.complete(
                number, isFirst ? reply : .error(error.code, .partlyDone, error.message))
        }
        desk.node.run(job, isWanted: { true }, done: done)
    }
}
