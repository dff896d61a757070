internal import MartletCommands
internal import MartletEngineInterface
internal import MartletQuery

/// How far a query has come. It passes over the index as often as it needs, each time for the
/// matches after the last one, so that its memory does not depend on their number.
struct QueryProgress<Consumer: MatchConsumer>: Sendable {
    let index: LocalIndex
    /// What expires up to then is gone.
    let nowMs: UInt64
    let consistency: ConsistencyOverride
    var consumer: Consumer
    /// These four are from the first pass.
    var total: Int?
    var invalidCount = 0
    /// The share of the ring that every replica has read from its index.
    var indexedShare = 1.0
    var statistics: TextStatistics?
    /// The ranks that are wanted, counted from after `last`.
    private(set) var ranks: Range<Int>
    /// The query and its options.
    let arguments: ArraySlice<[UInt8]>
    private let passCountMax: Int
    private var last: Hit?
    /// Whether no match is left.
    var isAtEnd = false

    init(
        _ arguments: ArraySlice<[UInt8]>, on index: LocalIndex, ranks: Range<Int>,
        passCountMax: Int, nowMs: UInt64, _ consistency: ConsistencyOverride, _ consumer: Consumer
    ) {
        (self.arguments, self.index, self.ranks) = (arguments, index, ranks)
        (self.passCountMax, self.nowMs, self.consistency) = (passCountMax, nowMs, consistency)
        self.consumer = consumer
    }

    /// The query of the next pass; nil for the client's own.
    var nextArguments: ArraySlice<[UInt8]>? {
        guard last != nil || ranks.upperBound > passCountMax else { return nil }
        var words = ["LIMIT", "0", "\(ranks.isEmpty ? 0 : min(ranks.upperBound, passCountMax))"].map
        { Array($0.utf8) }
        if let last {
            words += [SearchRequest.afterOption, []]
            last.encode(into: &words[words.count - 1])
        }
        return arguments + words
    }

    mutating func advance(past hits: some BidirectionalCollection<Hit>) {
        last = hits.last ?? last
        ranks = max(0, ranks.lowerBound - hits.count)..<ranks.upperBound - hits.count
    }
}
