public import MartletCommands
public import MartletEngineInterface
internal import MartletEssentials
public import MartletMembership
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
        let options = Array(arguments.dropFirst(2))
        do {
            let schema = try IndexSchema(options)
            return IndexDefinition(
                token: token, name: arguments[1], isJSON: schema.isJSON, prefixes: schema.prefixes,
                arguments: options)
        } catch {
            throw CommandFailure(error)
        }
    }

    public func search(_ call: QueryCall, done: @escaping (Reply) -> Void) {
        run(call, call.arguments.dropFirst(2), isEstimate: false) {
            [indexes = replica.indexes, id = call.index.id] reply in
            indexes.noteQuery(of: id, hasFailed: reply.isError)
            done(reply)
        } reply: { [version = call.version] request, summary in
            request.reply(total: summary.total, summary.results, in: version)
        }
    }

    public func describe(_ call: QueryCall, done: @escaping (Reply) -> Void) {
        run(call, Self.countQuery[...], isEstimate: true, done: done) { request, summary in
            let figures: [Reply] = [
                .bulk("num_docs"), .integer(Int64(summary.total)), .bulk("hash_indexing_failures"),
                .integer(Int64(summary.invalidCount)), .bulk("indexing"),
                .integer(summary.indexedShare < 1 ? 1 : 0),
                .bulk("percent_indexed"), .double(summary.indexedShare),
            ]
            return .map(
                [.bulk("index_name"), .bulk(call.index.name)]
                    + request.schema.description(in: call.version) + figures)
        }
    }

    public func serve(_ words: [[UInt8]], done: @escaping (Reply) -> Void) -> Bool {
        guard words.first == QueryTask.command else { return false }
        replica.serve(words, done: done)
        return true
    }

    private func run(
        _ call: QueryCall, _ arguments: ArraySlice<[UInt8]>, isEstimate: Bool,
        done: @escaping (Reply) -> Void,
        reply: @escaping (SearchRequest, ResultAssembly.Summary) -> Reply
    ) {
        guard let index = replica.indexes.index(call.index.id) else {
            return done(.error("ERR no such index"))
        }
        let query: IndexQuery
        do { query = try IndexQuery(arguments, on: index) } catch {
            return done(.error(CommandFailure(error).text))
        }
        // Nothing expires while the cluster follows a Redis.
        let nowMs = replica.map.topology.isFollowing ? 0 : host.now.wallMs
        var task = QueryTask(
            indexID: index.id, nowMs: nowMs, isEstimate: isEstimate, arguments: arguments)
        let limitMs = UInt64(ConsistencyOverride.timeoutMsMax)
        task.timeoutMs =
            query.request.timeoutMs.map { $0 == 0 ? limitMs : min($0, limitMs) }
            ?? UInt64(host.rules.resolve(call.consistency).timeoutMs)
        let assembly = ResultAssembly(call, query, nowMs: nowMs, host) { result in
            switch result {
            case .success(let summary): done(reply(query.request, summary))
            case .failure(let failure): done(.error(failure.text))
            }
        }
        let run = QueryRun(task, query, call.consistency, self) { result in
            switch result {
            case .success(let leads): assembly.begin(with: leads)
            case .failure(let failure): done(.error(failure.text))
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

extension CommandFailure {
    fileprivate init(_ error: QueryError) { self.init("ERR " + error.message) }
}
