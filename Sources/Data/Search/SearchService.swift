public import MartletCommands
public import MartletEngineInterface
internal import MartletEssentials
public import MartletMembership
internal import MartletObjects
internal import MartletQuery
public import MartletRESP

/// The queries of one loop's clients, and the loop's part in those of other nodes.
/// docs/internals/indexes.md has the protocol.
///
/// Confined to its host's loop.
public final class SearchService: QueryService {
    private static let tickMs: UInt64 = 20
    /// A node that has failed a query is asked last for so long.
    private static let avoidedNs: UInt64 = 5_000_000_000
    private static let countQuery = ["*", "LIMIT", "0", "0"].map { Array($0.utf8) }
    /// Clients look these up in `FT.INFO`. They are about structures in Redis' memory.
    private static let absentStatistics = [
        "max_doc_id", "num_terms", "num_records", "inverted_sz_mb", "vector_index_sz_mb",
        "total_inverted_index_blocks", "offset_vectors_sz_mb", "doc_table_size_mb",
        "sortable_values_size_mb", "key_table_size_mb", "records_per_doc_avg",
        "bytes_per_record_avg", "offsets_per_term_avg", "offset_bits_per_record_avg", "cleaning",
    ]

    let replica: QueryReplica
    private var host: any QueryHost { replica.host }
    /// Those that may still be waiting for their leads.
    private var runs: [QueryRun] = []
    private var avoided: [(node: NodeNumber, untilNs: UInt64)] = []

    public init(_ host: any QueryHost, _ indexes: NodeIndexes) {
        replica = QueryReplica(host, indexes)
    }

    // MARK: Commands

    public func definition(_ arguments: [[UInt8]], token: UInt64) throws(CommandFailure)
        -> IndexDefinition
    {
        var options = Array(arguments.dropFirst(2))
        let schema: IndexSchema
        do { schema = try IndexSchema(options) } catch { throw CommandFailure(error) }
        if let option = schema.hasFormatOption ? "choosing a format" : schema.ignoredOption {
            throw CommandFailure("ERR \(option) is not supported")
        }
        if let feature = schema.sixthLevelFeature { try requireLevel(for: feature) }
        options = Self.formatOptions(at: replica.map.topology.featureLevel) + options
        return IndexDefinition(
            token: token, name: arguments[1], isJSON: schema.isJSON, prefixes: schema.prefixes,
            arguments: options)
    }

    /// What the definition of a new index begins with.
    public static func formatOptions(at level: FeatureLevel) -> [[UInt8]] {
        level < .sixth
            ? [] : [level < .seventh ? IndexSchema.secondFormat : IndexSchema.thirdFormat]
    }

    public func search(_ call: QueryCall, done: @escaping (Reply) -> Void) {
        find(call, call.arguments.dropFirst(2), isEstimate: false, done: counting(call, done)) {
            $0.consumer.reply(total: $0.total ?? 0, in: call.version)
        }
    }

    public func aggregate(_ call: QueryCall, done: @escaping (Reply) -> Void) {
        let done = counting(call, done)
        do { try AggregateRuns(service: self).begin(call, on: index(of: call), done: done) } catch {
            done(.error(error.text))
        }
    }

    public func useCursor(_ call: QueryCall, done: @escaping (Reply) -> Void) {
        do { try AggregateRuns(service: self).useCursor(call, done: done) } catch {
            done(.error(error.text))
        }
    }

    public func describe(_ call: QueryCall, done: @escaping (Reply) -> Void) {
        find(call, Self.countQuery[...], isEstimate: true, done: done) { progress in
            let figures: [Reply] =
                [
                    .bulk("num_docs"), .integer(Int64(progress.total ?? 0)),
                    .bulk("hash_indexing_failures"),
                    .integer(Int64(progress.invalidCount)), .bulk("indexing"),
                    .integer(progress.indexedShare < 1 ? 1 : 0),
                    .bulk("percent_indexed"), .double(progress.indexedShare), .bulk("Index Errors"),
                    .map([.bulk("indexing failures"), .integer(Int64(progress.invalidCount))]),
                ]
                + Self.absentStatistics.flatMap {
                    [
                        .bulk($0),
                        $0.hasSuffix("_mb") || $0.hasSuffix("_avg") ? .double(0) : .integer(0),
                    ]
                }
            return .map(
                [.bulk("index_name"), .bulk(call.index.name)]
                    + progress.index.schema.description(in: call.version) + figures)
        }
    }

    public func serve(_ words: [[UInt8]], done: @escaping (Reply) -> Void) -> Bool {
        if words.first == AggregateRuns.command {
            AggregateRuns(service: self).serve(words, done: done)
        } else if words.first == QueryTask.command {
            replica.serve(words, done: done)
        } else {
            return false
        }
        return true
    }

    private func counting(_ call: QueryCall, _ done: @escaping (Reply) -> Void) -> (Reply) -> Void {
        { [indexes = replica.indexes, id = call.index.id] reply in
            indexes.noteQuery(of: id, hasFailed: reply.isError)
            done(reply)
        }
    }

    private func index(of call: QueryCall) throws(CommandFailure) -> LocalIndex {
        guard let index = replica.indexes.index(call.index.id) else {
            throw CommandFailure("ERR no such index")
        }
        return index
    }

    private func find(
        _ call: QueryCall, _ arguments: ArraySlice<[UInt8]>, isEstimate: Bool,
        done: @escaping (Reply) -> Void, reply: @escaping (QueryProgress<SearchPage>) -> Reply
    ) {
        let (index, request): (LocalIndex, SearchRequest)
        do { index = try self.index(of: call) } catch { return done(.error(error.text)) }
        do { request = try SearchRequest(arguments, index.schema) } catch {
            return done(.error(CommandFailure(error).text))
        }
        let progress = progress(
            arguments, of: request, on: index, ranks: request.page, call,
            SearchPage(request, sizeMax: call.replySizeMax))
        advance(
            progress, as: IndexQuery(request, on: index), isEstimate: isEstimate, hold: call.hold
        ) { failure in
            done(failure.map { .error($0.text) } ?? progress.update { reply($0) })
        }
    }

    // MARK: Passes

    func requireLevel(for feature: String) throws(CommandFailure) {
        guard case let level = replica.map.topology.featureLevel, level < .sixth else { return }
        throw CommandFailure("ERR " + FeatureLevel.sixth.refusal(of: feature, at: level))
    }

    func progress<Consumer>(
        _ arguments: ArraySlice<[UInt8]>, of request: SearchRequest, on index: LocalIndex,
        ranks: Range<Int>, _ call: QueryCall, _ consumer: Consumer
    ) -> Locked<QueryProgress<Consumer>> {
        let topology = replica.map.topology
        let isSinglePass = request.vector?.count != nil || topology.featureLevel < .sixth
        return Locked(
            QueryProgress(
                arguments, on: index, ranks: ranks,
                passCountMax: isSinglePass
                    ? SearchRequest.passCountMax : replica.indexes.limits.passCountMax,
                // Nothing expires while the cluster follows a Redis.
                nowMs: topology.isFollowing ? 0 : host.now.wallMs, call.consistency, consumer))
    }

    /// Makes passes until no match is left, or the consumer has enough.
    ///
    /// - Parameter parsed: the client's own query, if that is at hand.
    func advance<Consumer>(
        _ progress: Locked<QueryProgress<Consumer>>, as parsed: IndexQuery? = nil,
        isEstimate: Bool = false, hold: @escaping (Int) -> Bool,
        done: @escaping (CommandFailure?) -> Void
    ) {
        let (next, own, index, nowMs, wanted, statistics, isLater, isOver) = progress.update {
            (
                $0.nextArguments, $0.arguments, $0.index, $0.nowMs, $0.consistency, $0.statistics,
                $0.total != nil, $0.isAtEnd || $0.consumer.hasEnough
            )
        }
        guard !isOver else { return done(nil) }
        do {
            if let option = parsed?.request.sixthLevelOption { try requireLevel(for: option) }
            if isLater {
                try requireLevel(for: "a LIMIT beyond \(SearchRequest.passCountMax) matches")
            }
        } catch { return done(error) }
        guard let query = next == nil ? parsed : try? IndexQuery(next ?? own, on: index) else {
            fatalError("a query that was parsed before cannot be parsed")
        }
        var task = QueryTask(
            indexID: index.id, nowMs: nowMs, isEstimate: isEstimate, statistics: statistics,
            arguments: next ?? own)
        let limitMs = UInt64(ConsistencyOverride.timeoutMsMax)
        task.timeoutMs =
            query.request.timeoutMs.map { $0 == 0 ? limitMs : min($0, limitMs) }
            ?? UInt64(host.rules.resolve(wanted).timeoutMs)
        let assembly = ResultAssembly(query, progress, host, hold: hold) { [self] failure in
            guard failure == nil, !progress.update({ $0.isAtEnd }) else { return done(failure) }
            // The shard is in the middle of delivering replies.
            host.after(ms: 0) { [self] in advance(progress, hold: hold, done: done) }
        }
        let run = QueryRun(task, query, wanted, self) { result in
            switch result {
            case .success(let leads): assembly.begin(with: leads)
            case .failure(let failure): done(failure)
            }
        }
        if runs.isEmpty { scheduleTick() }
        runs.append(run)
        run.attempt()
    }

    private func scheduleTick() {
        host.after(ms: Self.tickMs) { [weak self] in
            guard let self else { return }
            for run in runs where !run.isOver { run.tick() }
            runs.removeAll(where: \.isOver)
            if !runs.isEmpty { scheduleTick() }
        }
    }

    // MARK: Choosing replicas

    func avoid(_ node: NodeNumber) {
        let nowNs = host.now.monotonicNs
        avoided.removeAll { $0.node == node || $0.untilNs <= nowNs }
        avoided.append((node, nowNs + Self.avoidedNs))
    }

    /// See `ReplicaMap.cover`.
    func penalty(of node: NodeNumber) -> Int? {
        let fitness = host.fitness(of: node)
        guard fitness != .unreachable else { return nil }
        let isAvoided = avoided.contains { $0.node == node && host.now.monotonicNs < $0.untilNs }
        return Int(fitness.rawValue) + (isAvoided ? Int(Fitness.stalled.rawValue) : 0)
    }
}
