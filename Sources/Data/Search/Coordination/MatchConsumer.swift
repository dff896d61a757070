internal import MartletCommands
internal import MartletQuery
internal import MartletRESP

/// Takes a query's matches in order, each as a quorum has it.
protocol MatchConsumer: Sendable {
    /// The fields or top-level members that it needs; nil for all.
    var sources: [[UInt8]]? { get }
    /// The bytes that it holds.
    var size: Int { get }
    /// Whether the query should pause, or end.
    var hasEnough: Bool { get }
    mutating func add(_ hit: Hit, _ contents: KeyContents) throws(CommandFailure)
}

/// The results of `FT.SEARCH`.
struct SearchPage: MatchConsumer {
    let request: SearchRequest
    let sizeMax: Int
    private(set) var size = 0
    private var results: [(hit: Hit, fields: [Reply])] = []

    init(_ request: SearchRequest, sizeMax: Int) {
        (self.request, self.sizeMax) = (request, sizeMax)
    }

    var sources: [[UInt8]]? { request.sources }
    var hasEnough: Bool { false }

    mutating func add(_ hit: Hit, _ contents: KeyContents) throws(CommandFailure) {
        let fields = request.fields(
            of: contents, key: Array(hit.owner.dropFirst(8)), distance: hit.distance,
            sizeMax: sizeMax - size)
        size += hit.owner.count + (hit.sortKey?.count ?? 0) + Reply.array(fields ?? []).memorySize
        guard let fields, size <= sizeMax else { throw .replyTooLarge(sizeMax: sizeMax) }
        results.append((hit, fields))
    }

    /// A key may have changed since it was ranked, and may then be in two passes.
    func reply(total: Int, in version: RESPVersion) -> Reply {
        var seen: Set<ArraySlice<UInt8>> = []
        let ranking = Ranking(sorting: request)
        let sorted = results.filter { seen.insert($0.hit.owner).inserted }.sorted {
            ranking.precedes($0.hit, $1.hit)
        }
        return request.reply(
            total: total,
            sorted.map {
                .init(
                    key: Array($0.hit.owner.dropFirst(8)), score: $0.hit.score,
                    distance: $0.hit.distance, sortKey: $0.hit.sortKey, fields: $0.fields)
            }, in: version)
    }
}

/// The rows of `FT.AGGREGATE`.
struct AggregatePage: MatchConsumer {
    /// A cursor reads so far ahead, since each pass over the index has its cost.
    private static let aheadSize = 1 << 20

    var aggregation: Aggregation
    /// The rows of one reply; nil without a cursor.
    var count: Int?
    var isFinished = false

    var sources: [[UInt8]]? { aggregation.request.sources }
    var size: Int { aggregation.size }

    /// Whether the rows of a cursor's next reply are ready.
    var isFull: Bool { aggregation.readyCount >= count ?? .max }
    var hasEnough: Bool { aggregation.isSatisfied || isFull && size > Self.aheadSize }

    mutating func add(_ hit: Hit, _ contents: KeyContents) throws(CommandFailure) {
        do {
            try aggregation.add(
                key: Array(hit.owner.dropFirst(8)), score: hit.score, distance: hit.distance,
                contents)
        } catch {
            throw CommandFailure(error)
        }
    }
}

extension CommandFailure {
    init(_ error: QueryError) { self.init(ErrorLine.defusing("ERR " + error.message)) }
}
