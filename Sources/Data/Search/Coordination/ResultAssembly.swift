internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletQuery
internal import MartletRESP
internal import MartletRecords

/// Makes a query's reply from the results of its leads, at the client's node.
///
/// It reads the disputed keys at their quorum, which also repairs them, and evaluates the query on
/// those. Then it reads the keys of the page, and drops any that have stopped matching.
final class ResultAssembly {
    /// What the reply is made of.
    struct Summary: Sendable {
        var total = 0
        var invalidCount = 0
        var results: [SearchRequest.Result] = []
        /// The share of the ring that every replica has read from its index.
        var indexedShare = 1.0
        fileprivate var ranking: Ranking
        fileprivate var size = 0
        fileprivate var isExhausted = false
    }

    /// A key to read, and what evaluating it needs.
    fileprivate struct Item: Sendable {
        let key: ObjectKey
        let statistics: TextStatistics
        /// Nil for a disputed key.
        var hit: Hit?
    }

    /// Reads are sent in batches, which grow while their replies stay below this size.
    private static let (batchCounts, batchSize) = (16...256, 4 << 20)
    /// Smaller replies are evaluated on the loop.
    private static let loopSizeMax = 128 << 10

    private let host: any QueryHost
    private let call: QueryCall
    private let query: IndexQuery
    private let nowMs: UInt64
    private var summary: Summary
    private var batchCount = ResultAssembly.batchCounts.lowerBound
    /// What `call.hold` has been given.
    private var heldSize = 0
    private let done: (Result<Summary, CommandFailure>) -> Void

    init(
        _ call: QueryCall, _ query: IndexQuery, nowMs: UInt64, _ host: any QueryHost,
        done: @escaping (Result<Summary, CommandFailure>) -> Void
    ) {
        (self.call, self.query, self.nowMs, self.host) = (call, query, nowMs, host)
        (summary, self.done) = (Summary(ranking: Ranking(selecting: query.request)), done)
    }

    func begin(with leads: [LeadResult]) {
        var disputed: [Item] = []
        for lead in leads {
            summary.total += lead.total
            summary.invalidCount += lead.invalidCount
            summary.indexedShare -= Double(lead.unindexed.count) / Double(SlotSet.slotCount)
            for hit in lead.hits { summary.ranking.add(hit) }
            disputed += lead.disputed.map { Item(key: $0, statistics: lead.statistics) }
        }
        read(disputed[...], query.request.schema.sources) { [self] in
            summary.total = min(summary.total, query.request.vector?.count ?? .max)
            let page = summary.ranking.page(of: query.request).map {
                Item(key: ObjectKey(owner: $0.owner), statistics: leads[0].statistics, hit: $0)
            }
            read(page[...], query.request.sources) { [self] in finish(.success(summary)) }
        }
    }

    private func finish(_ result: Result<Summary, CommandFailure>) {
        if heldSize > 0 { _ = call.hold(-heldSize) }
        done(result)
    }

    // MARK: Reading keys

    private func read(
        _ items: ArraySlice<Item>, _ sources: [[UInt8]]?, then next: @escaping () -> Void
    ) {
        guard !items.isEmpty else { return next() }
        let (batch, rules) = (Array(items.prefix(batchCount)), host.rules)
        let operation = Operation.fields(sources, ofDocument: query.request.schema.isJSON)
        var (replies, leftCount) = (batch.map { _ in Reply.null }, batch.count)
        let note = { [self] (place: Int, reply: Reply) in
            (replies[place], leftCount) = (reply, leftCount - 1)
            guard leftCount == 0 else { return }
            take(replies, to: batch) { [self] in
                let rest = items.dropFirst(batch.count)
                guard !rest.isEmpty || batch[0].hit == nil else { return next() }
                // The shard is in the middle of delivering replies.
                host.after(ms: 0) { [self] in read(rest, sources, then: next) }
            }
        }
        for place in batch.indices {
            let key = batch[place].key
            host.run(operation, on: key, rules.resolve(call.consistency, for: key.bytes)) {
                note(place, $0)
            }
        }
    }

    private func take(_ replies: [Reply], to batch: [Item], then next: @escaping () -> Void) {
        if case .error(let text) = replies.first(where: \.isError) {
            return finish(.failure(CommandFailure(text)))
        }
        let size = Reply.array(replies).extent.bytes
        let fitting = batch.count * Self.batchSize / max(size, 1)
        batchCount = max(1, min(fitting, 4 * batchCount, Self.batchCounts.upperBound))
        let sizeMax = call.replySizeMax
        host.compute(isHeavy: size > Self.loopSizeMax) { [summary, query, nowMs] in
            var summary = summary
            let matcher = Matcher(query.request, nowMs: nowMs)
            for (item, reply) in zip(batch, replies) {
                summary.add(
                    item, KeyContents(reply, isJSON: query.request.schema.isJSON), matcher,
                    sizeMax: sizeMax)
            }
            summary.isExhausted = matcher.isExhausted
            return summary
        } done: { [self] updated in
            guard let updated else {
                return finish(.failure(Self.overloaded("too many queries are queued")))
            }
            guard updated.size <= sizeMax else {
                return finish(.failure(.replyTooLarge(sizeMax: sizeMax)))
            }
            guard !updated.isExhausted else {
                return finish(.failure(CommandFailure("ERR " + QueryFailure.tooExpensiveText)))
            }
            summary = updated
            guard summary.size > heldSize + Self.loopSizeMax else { return next() }
            let hasRoom = call.hold(summary.size - exchange(&heldSize, with: summary.size))
            if hasRoom {
                next()
            } else {
                finish(.failure(Self.overloaded("replies exceed 'client-memory'")))
            }
        }
    }

    private static func overloaded(_ reason: String) -> CommandFailure {
        CommandFailure(ErrorLine("OVERLOADED", .notDone, reason).text)
    }
}

extension ResultAssembly.Summary {
    /// - Parameter contents: what a quorum has of the key; nil if that is nothing of the index's
    ///   type.
    fileprivate mutating func add(
        _ item: ResultAssembly.Item, _ contents: KeyContents?, _ matcher: Matcher, sizeMax: Int
    ) {
        var current = item.hit
        if contents == nil || contents?.fingerprint != item.hit?.fingerprint {
            current = contents.flatMap { evaluate($0, item, matcher) }
        }
        guard item.hit != nil else {
            guard let current else { return }
            total += 1
            return ranking.add(current)
        }
        guard let current, let contents else { return total -= 1 }
        guard size <= sizeMax,
            let fields = matcher.request.fields(
                of: contents, distance: current.distance, sizeMax: sizeMax - size)
        else { return size = sizeMax + 1 }
        size += item.key.bytes.count + Reply.array(fields).memorySize
        results.append(.init(key: item.key.bytes, score: current.score, fields: fields))
    }

    private mutating func evaluate(
        _ contents: KeyContents, _ item: ResultAssembly.Item, _ matcher: Matcher
    )
        -> Hit?
    {
        let request = matcher.request
        let row = request.schema.row(of: contents)
        let verdict = matcher.verdict(on: row)
        if verdict.isInvalid { invalidCount += 1 }
        let distance =
            verdict.needsDistance ? request.vector?.distance(to: contents, request.schema) : nil
        guard matcher.matches(verdict, distance: distance),
            request.keys?.contains(item.key.bytes) ?? true
        else { return nil }
        return Hit(
            owner: item.key.owner[...], fingerprint: contents.fingerprint,
            score: matcher.score(of: row, item.statistics), distance: distance,
            sortKey: matcher.sortKey(in: row).map { Array(row.bytes[$0])[...] })
    }
}
