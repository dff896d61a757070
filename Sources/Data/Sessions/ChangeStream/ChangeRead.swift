internal import MartletAccessControl
internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP

/// One `DCHANGES`: runs `JournalRound`s until it has keys to report, or its time is up.
///
/// A blocked command polls, so no member keeps any state for a consumer. Its session owns it.
/// Confined to the session's loop.
final class ChangeRead {
    /// The pause between idle rounds doubles within this range.
    private static let pausesMs: ClosedRange<UInt64> = 2...50
    /// Members are unavailable for a moment while they start or adopt a new generation.
    private static let retryNs: UInt64 = 500_000_000
    /// Entries to read per round if some are filtered out.
    private static let filteredCountMin = 1000

    private unowned let session: ClientSession
    private var desk: ClientDesk { session.desk }
    private let request: ChangesRequest
    private let sequence: UInt32
    private let startNs: UInt64
    /// When enough members last responded; at first `startNs`.
    private var answeredNs: UInt64
    /// Nil until the first round of `$` has ended.
    private var cursor: JournalCursor?
    private var round: JournalRound?
    private var roundStartNs: UInt64 = 0
    private var pauseMs = ChangeRead.pausesMs.lowerBound
    /// Whether it has found nothing, and blocks.
    private(set) var isWaiting = false

    static func begin(_ arguments: [[UInt8]], for session: ClientSession) {
        do throws(CommandFailure) {
            let read = try ChangeRead(ChangesRequest(arguments: arguments), session)
            session.changeRead = read
            read.beginRound()
        } catch {
            session.answer(.error(error.text))
        }
    }

    private init(_ request: ChangesRequest, _ session: ClientSession) throws(CommandFailure) {
        if let text = request.cursor { cursor = try JournalCursor(text: text) }
        (self.request, startNs) = (request, session.desk.loop.now.monotonicNs)
        answeredNs = startNs
        sequence = session.deferReply()
        self.session = session
    }

    /// `CLIENT UNBLOCK`. Without an error, the command ends as if its time were up.
    func unblock(error: Reply?) { finish(error ?? reply(with: [])) }

    private func beginRound() {
        guard session.changeRead === self else { return }
        guard !desk.isDraining else { return finish(ClientSession.drainRefusal) }
        let (host, topology) = (desk.host, desk.host.topology)
        guard let stream = topology.changeStream, !stream.policies.isEmpty else {
            return finish(
                .error(
                    "ERR the change stream is off: turn it on with "
                        + "'martletctl keyspace set PREFIX changes=24h'"))
        }
        let round: JournalRound
        do {
            round = try JournalRound(
                cursor, stream, topology, at: host.number,
                nowMs: host.clockDefect == nil ? host.now.wallMs : 0)
        } catch {
            return finish(error)
        }
        guard !request.wantsScopes else { return finish(.array(stream.scopes.map(Self.reply))) }
        (self.round, roundStartNs) = (round, desk.loop.now.monotonicNs)
        let isFiltered = request.match != nil || !session.user.isUnrestricted
        let count = isFiltered ? max(request.count, Self.filteredCountMin) : request.count
        let timeoutMs = UInt64(desk.configuration.requestTimeoutMs)
        for (node, request) in round.requests(count: count) {
            let done: (Reply?) -> Void = { [weak self] in self?.note($0, from: node) }
            if node == host.number {
                request.serve(on: desk, done: done)
            } else if host.canReach(node) {
                desk.ask(node, request.words, timeoutMs: timeoutMs, done: done)
            } else {
                done(nil)
            }
        }
    }

    private func note(_ reply: Reply?, from node: NodeNumber) {
        guard session.changeRead === self else { return }
        round?.note(JournalResponse(reply), from: node)
        guard round?.isComplete == true, let round = round.take() else { return }
        // The user's rules may have changed while the command waited.
        if let refusal = session.refusalByRules(of: ArgumentList([Array("dchanges".utf8), []])) {
            return finish(refusal)
        }
        do {
            take(try round.page(countMax: request.count, isWanted: makeFilter()))
        } catch {
            finish(error)
        }
    }

    private func makeFilter() -> (JournalEntry) -> Bool {
        let (user, current) = (session.user, session.options.database.index)
        let (match, keys) = (request.match, user.keyFilter(for: .dynamoChanges))
        let databases = Database.allCases.map {
            user.isUnrestricted || user.mayUse($0.index, from: current)
        }
        return {
            databases[$0.database.index] && keys?.shows($0.key) != false
                && match?.matches($0.key) != false
        }
    }

    private func take(_ page: JournalRound.Page) {
        guard !page.entries.isEmpty || page.missingQuorum.isEmpty else {
            return retry(without: page.missingQuorum)
        }
        (cursor, answeredNs) = (page.cursor, desk.loop.now.monotonicNs)
        let elapsedMs = (desk.loop.now.monotonicNs - startNs) / 1_000_000
        // Without `BLOCK`, only a backlog of unwanted keys is worth another round.
        let limitMs =
            request.blockMs.map { $0 == 0 ? .max : $0 }
            ?? (page.hasMore ? UInt64(desk.configuration.requestTimeoutMs) : 0)
        guard page.entries.isEmpty, elapsedMs < limitMs, session.state.isOpen else {
            return finish(reply(with: page.entries))
        }
        if request.blockMs != nil, !exchange(&isWaiting, with: true) {
            // The next flush resumes reading: see `ReadSuspension.blocked`.
            session.markDirty()
        }
        guard !page.hasMore else { return beginRound() }
        beginRound(afterMs: min(pauseMs, limitMs - elapsedMs))
        pauseMs = min(2 * pauseMs, Self.pausesMs.upperBound)
    }

    private func retry(without nodes: [NodeNumber]) {
        let wanted = session.consistency
        let stallNs =
            desk.mayHaveStalled(sinceNs: roundStartNs, under: wanted)
            ? UInt64(desk.rules.resolve(wanted).silenceMs) * 1_000_000 : 0
        guard desk.loop.now.monotonicNs >= answeredNs + max(Self.retryNs, stallNs) else {
            return beginRound(afterMs: Self.pausesMs.upperBound)
        }
        let names = nodes.map(\.description).joined(separator: ", ")
        finish(.error("NOQUORUM", .notDone, "the journals of node \(names) cannot be read"))
    }

    private func beginRound(afterMs ms: UInt64) {
        desk.loop.after(ms: ms) { [weak self] in self?.beginRound() }
    }

    private func reply(with entries: [JournalEntry]) -> Reply {
        guard let cursor else { fatalError("a page before the first round") }
        desk.statistics.reportedChanges += entries.count
        let keys = entries.map { Reply.array([.integer(Int64($0.database.index)), .bulk($0.key)]) }
        return .array([.bulk(cursor.text), .array(keys)])
    }

    private static func reply(for scope: ChangeStream.Scope) -> Reply {
        .array([
            scope.database.map { .integer(Int64($0.index)) } ?? .null, .bulk(scope.prefix ?? []),
        ])
    }

    private func finish(_ resync: JournalRound.Resync) {
        guard request.cursor != nil else {
            return finish(.error("TRYAGAIN", .notDone, resync.reason))
        }
        desk.statistics.resyncs += 1
        finish(.error("RESYNC", .notDone, "\(resync.reason); restart from cursor '$' and rescan"))
    }

    private func finish(_ reply: Reply) {
        session.changeRead = nil
        guard !session.state.isGone else { return }
        // The time spent waiting is no latency.
        if isWaiting {
            session.pending.excludeTime(sinceNs: startNs, nowNs: desk.loop.now.monotonicNs)
        }
        session.complete(sequence, reply)
        // The next flush resumes it, and starts the commands that have arrived meanwhile.
        if isWaiting, session.input.unparsedBytes > 0 { session.stream.pauseReading() }
    }
}
