internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletObjects
internal import MartletQuery
internal import MartletRESP
internal import MartletRecords

/// Reads are sent in batches, which grow while their replies stay below this size.
private let (batchCounts, batchSize) = (16...256, 4 << 20)
/// Smaller replies are evaluated on the loop.
private let loopSizeMax = 128 << 10
/// The keys of so many bytes share the work that one `Matcher` may do.
private let matchedSizeMax = 1 << 20

/// Turns the results of one pass's leads into matches for a consumer, at the client's node.
///
/// It reads the disputed keys at their quorum, which also repairs them, and evaluates the query on
/// those. Then it reads the wanted keys, and drops any that have stopped matching.
final class ResultAssembly<Consumer: MatchConsumer> {
    /// Workers take turns with the loop at it.
    typealias Progress = Locked<QueryProgress<Consumer>>

    /// A key to read, and what evaluating it needs.
    private struct Item: Sendable {
        let key: ObjectKey
        let statistics: TextStatistics
        /// Nil for a disputed key.
        var hit: Hit?
    }

    private let host: any QueryHost
    private let query: IndexQuery
    private let progress: Progress
    private let ranking: Locked<Ranking>
    private let isFirstPass: Bool
    private let hold: (Int) -> Bool
    private let done: (CommandFailure?) -> Void
    private var batchCount = batchCounts.lowerBound
    /// What `hold` has been given.
    private var heldSize = 0

    /// - Parameter hold: see `QueryCall.hold`.
    init(
        _ query: IndexQuery, _ progress: Progress, _ host: any QueryHost,
        hold: @escaping (Int) -> Bool, done: @escaping (CommandFailure?) -> Void
    ) {
        (self.query, self.progress, self.host, self.hold, self.done) = (
            query, progress, host, hold, done
        )
        (ranking, isFirstPass) = (
            Locked(Ranking(selecting: query.request)), progress.update { $0.total == nil }
        )
    }

    func begin(with leads: [LeadResult]) {
        var disputed: [Item] = []
        for lead in leads {
            ranking.update { for hit in lead.hits { $0.add(hit) } }
            disputed += lead.disputed.map { Item(key: $0, statistics: lead.statistics) }
            guard isFirstPass else { continue }
            progress.update {
                $0.total = ($0.total ?? 0) + lead.total
                $0.invalidCount += lead.invalidCount
                $0.indexedShare -= Double(lead.unindexed.count) / Double(SlotSet.slotCount)
                $0.statistics = query.request.isScored ? lead.statistics : nil
            }
        }
        read(disputed[...], query.request.schema.sources) { [self] in
            readMatches(leads[0].statistics)
        }
    }

    private func readMatches(_ statistics: TextStatistics) {
        let request = query.request
        let hits = ranking.update { $0.sorted(for: request) }
        guard !ranking.update({ $0.hasOverflowed }) else {
            return finish(CommandFailure("ERR " + QueryFailure.sortKeysText))
        }
        let (wanted, sources, isLast) = progress.update {
            $0.total = $0.total.map { min($0, request.vector?.count ?? .max) }
            let ranks = $0.ranks.clamped(to: hits.indices)
            let isLast =
                request.vector?.count != nil || hits.count < request.page.upperBound
                || hits.count >= $0.ranks.upperBound || $0.ranks.isEmpty
            $0.advance(past: hits[..<ranks.lowerBound])
            return (hits[ranks], $0.consumer.sources, isLast)
        }
        let items = wanted.map {
            Item(key: ObjectKey(owner: $0.owner), statistics: statistics, hit: $0)
        }
        read(items[...], sources) { [self] in
            progress.update { $0.isAtEnd = isLast }
            finish(nil)
        }
    }

    private func finish(_ failure: CommandFailure?) {
        if heldSize > 0 { _ = hold(-heldSize) }
        done(failure)
    }

    // MARK: Reading keys

    private func read(
        _ items: ArraySlice<Item>, _ sources: [[UInt8]]?, then next: @escaping () -> Void
    ) {
        guard let first = items.first else { return next() }
        let (hasEnough, wanted) = progress.update { ($0.consumer.hasEnough, $0.consistency) }
        // No later pass can go on among the nearest vectors.
        if hasEnough, first.hit != nil, query.request.vector?.count == nil { return finish(nil) }
        let (batch, rules) = (Array(items.prefix(batchCount)), host.rules)
        let operation = Operation.fields(sources, ofDocument: query.request.schema.isJSON)
        var (replies, leftCount) = (batch.map { _ in Reply.null }, batch.count)
        let note = { [self] (place: Int, reply: Reply) in
            (replies[place], leftCount) = (reply, leftCount - 1)
            guard leftCount == 0 else { return }
            take(replies, to: batch) { [self] in
                let rest = items.dropFirst(batch.count)
                guard !rest.isEmpty || first.hit == nil else { return next() }
                // The shard is in the middle of delivering replies.
                host.after(ms: 0) { [self] in read(rest, sources, then: next) }
            }
        }
        for place in batch.indices {
            let key = batch[place].key
            host.run(operation, on: key, rules.resolve(wanted, for: key.bytes)) { note(place, $0) }
        }
    }

    private func take(_ replies: [Reply], to batch: [Item], then next: @escaping () -> Void) {
        if case .error(let text) = replies.first(where: \.isError) {
            return finish(CommandFailure(text))
        }
        let size = Reply.array(replies).extent.bytes
        let fitting = batch.count * batchSize / max(size, 1)
        batchCount = max(1, min(fitting, 4 * batchCount, batchCounts.upperBound))
        // An aggregation's expressions can be long.
        let isHeavy = size > loopSizeMax || Consumer.self == AggregatePage.self
        host.compute(isHeavy: isHeavy) { [query, progress, ranking, isFirstPass] in
            progress.update { progress in
                ranking.update { ranking in
                    Result { () throws(CommandFailure) in
                        var (matcher, size) = (Matcher(query.request, nowMs: progress.nowMs), 0)
                        for (item, reply) in zip(batch, replies) {
                            if size > matchedSizeMax {
                                (matcher, size) = (Matcher(query.request, nowMs: progress.nowMs), 0)
                            }
                            size += reply.extent.bytes
                            try Self.add(
                                item, reply, matcher, counts: isFirstPass, &ranking, &progress)
                            guard !matcher.isExhausted else {
                                throw CommandFailure("ERR " + QueryFailure.tooExpensiveText)
                            }
                        }
                        progress.advance(past: batch.compactMap(\.hit))
                        return progress.consumer.size
                    }
                }
            }
        } done: { [self] result in
            switch result {
            case nil: finish(.overloaded("too many queries are queued"))
            case .failure(let failure): finish(failure)
            case .success(let size) where size <= heldSize + loopSizeMax: next()
            case .success(let size):
                let hasRoom = hold(size - exchange(&heldSize, with: size))
                if hasRoom { next() } else { finish(.overloaded("replies exceed 'client-memory'")) }
            }
        }
    }

    /// - Parameter reply: what a quorum has of the key.
    private static func add(
        _ item: Item, _ reply: Reply, _ matcher: Matcher, counts: Bool, _ ranking: inout Ranking,
        _ progress: inout QueryProgress<Consumer>
    ) throws(CommandFailure) {
        let contents = KeyContents(reply, isJSON: matcher.request.schema.isJSON)
        var (current, isInvalid) = (item.hit, false)
        if contents == nil || contents?.fingerprint != item.hit?.fingerprint {
            (current, isInvalid) = contents.map { evaluate($0, item, matcher) } ?? (nil, false)
        }
        if counts {
            progress.total? += (current == nil ? 0 : 1) - (item.hit == nil ? 0 : 1)
            progress.invalidCount += isInvalid ? 1 : 0
        }
        guard let current, let contents else { return }
        if item.hit == nil {
            ranking.add(current)
        } else {
            try progress.consumer.add(current, contents)
        }
    }

    private static func evaluate(_ contents: KeyContents, _ item: Item, _ matcher: Matcher) -> (
        Hit?, isInvalid: Bool
    ) {
        let request = matcher.request
        let row = request.schema.row(of: contents)
        let verdict = matcher.verdict(on: row)
        let distance =
            verdict.needsDistance ? request.vector?.distance(to: contents, request.schema) : nil
        guard matcher.matches(verdict, distance: distance),
            request.keys?.contains(item.key.bytes) ?? true
        else { return (nil, verdict.isInvalid) }
        let hit = Hit(
            owner: item.key.owner[...], fingerprint: contents.fingerprint,
            score: matcher.score(of: row, verdict, item.statistics), distance: distance,
            sortKey: matcher.sortKey(in: row).map { Array(row.bytes[$0])[...] })
        return (hit, false)
    }
}

extension CommandFailure {
    static func overloaded(_ reason: String) -> CommandFailure {
        CommandFailure(ErrorLine("OVERLOADED", .notDone, reason).text)
    }
}
