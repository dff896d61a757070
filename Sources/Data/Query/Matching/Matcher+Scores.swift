internal import MartletKernels

/// The scoring functions of RediSearch 2.10.
enum Scorer: String {
    case tfidf = "TFIDF"
    case tfidfByLength = "TFIDF.DOCNORM"
    /// An early variant, which ignores the key's own length.
    case bm25 = "BM25"
    case standardBM25 = "BM25STD"
    case dismax = "DISMAX"
    case constant = "DOCSCORE"
}

/// What a lead knows of the text in an index.
public struct TextStatistics: Sendable {
    public var keyCount = 1.0
    /// See `Row.length`.
    public var meanLength = 1.0
    /// For each of `SearchRequest.terms`, the keys that have it.
    public var frequencies: [Double] = []

    public init() {}

    fileprivate func keyCount(of term: Int) -> Double {
        term < frequencies.count ? frequencies[term] : 1
    }
}

extension Matcher {
    /// The parameters k₁ and b of BM25, with the precision that Redis has.
    private static let (saturation, lengthShare) = (Double(Float(1.2)), 0.5)

    /// What a predicate that holds adds to a score.
    private struct Share {
        var score = 0.0
        /// Of its words, if the scorer needs them.
        var positions: [Int] = []
        /// By how much the distances between its parts reduce the score, if it is the whole query.
        var spread = 1
    }

    private struct Context {
        let statistics: TextStatistics
        let isNear: Bool
        /// What BM25 adds to a frequency before it divides by it.
        let damping: Double
        let needsPositions: Bool
    }

    /// Of a row that matches.
    public func score(of row: borrowing Row, _ verdict: Verdict, _ statistics: TextStatistics)
        -> Double
    {
        let (scorer, schema) = (request.scorer, request.schema)
        guard scorer != .constant else { return schema.score }
        guard request.isScored else {
            // The matches of a filter differ only in this, which needs no statistics.
            guard request.ranksFilter else { return schema.score }
            return 1 / max(peakFrequency(of: row), 1)
        }
        let length =
            scorer == .standardBM25
            ? row.length(schema) / max(statistics.meanLength, .leastNormalMagnitude)
            : statistics.meanLength
        let isNearest = request.vector?.count != nil
        guard !isNearest || request.predicate.kind != .everything else { return 0 }
        let context = Context(
            statistics: statistics, isNear: verdict.ifNear,
            damping: Self.saturation * (1 - Self.lengthShare + Self.lengthShare * length),
            needsPositions: !isNearest && [.tfidf, .tfidfByLength, .bm25].contains(scorer))
        let share = share(of: request.predicate, in: row, context)
        let norm =
            switch scorer {
            case .tfidf: peakFrequency(of: row)
            case .tfidfByLength: row.length(schema)
            case .bm25, .standardBM25, .dismax, .constant: 1.0
            }
        guard norm > 0 else { return 0 }
        let score = (scorer == .dismax ? 1 : schema.score) * share.score / norm
        return score.isNaN ? .infinity : score / Double(share.spread)
    }

    private func peakFrequency(of row: borrowing Row) -> Double {
        if request.schema.hasWholeWeights, let stored = row.peakFrequency { return stored }
        return spend(32 * min(row.bytes.count, 1 << 20))
            ? row.peakFrequency(request.schema, stemmer) : 0
    }

    /// - Parameter weight: in place of the predicate's own.
    private func share(
        of predicate: Predicate, in row: borrowing Row, _ context: Context, weight: Double? = nil
    ) -> Share {
        var share = Share()
        switch predicate.kind {
        case .nothing, .not, .hasField, .isNear: break
        case .everything: share.score = score(frequency: 1, keyCount: nil, context)
        case .leaf where predicate.parts.isEmpty:
            guard request.scorer != .standardBM25 else { break }
            share.score = score(frequency: 1, keyCount: nil, context)
        case .term(let index, let fields):
            let isText = request.schema.fields[fields[0]].isText
            let found = isText ? occurrences(of: request.terms[index], in: row) : ([], 1)
            let keyCount = context.statistics.keyCount(of: index)
            share.score = score(frequency: found.1, keyCount: keyCount, context)
            if context.needsPositions { share.positions = found.0 }
        case .optional:
            guard holds(predicate.parts[0], row, isNear: context.isNear) else { break }
            return self.share(of: predicate.parts[0], in: row, context, weight: predicate.weight)
        case .leaf, .any, .all, .phrase: share = sum(of: predicate, in: row, context)
        }
        share.score *= weight ?? predicate.weight
        return share
    }

    private func sum(of predicate: Predicate, in row: borrowing Row, _ context: Context) -> Share {
        let isUnion = predicate.kind != .all && predicate.kind != .phrase
        var parts = predicate.parts
        // Redis replaces a union by its only part that some key has.
        if predicate.kind == .any {
            let present = parts.filter { !isAbsent($0, context.statistics) }
            if present.count == 1, holds(present[0], row, isNear: context.isNear) {
                return share(of: present[0], in: row, context)
            }
        }
        if context.needsPositions, predicate.proximity?.isOrdered == false {
            parts = parts.map { ($0, estimate(of: $0, context.statistics)) }
                .sorted { $0.1 < $1.1 }.map(\.0)
        }
        var (total, count, squares, previous) = (Share(), 0, 0.0, [Int]())
        for part in parts where !isUnion || holds(part, row, isNear: context.isNear) {
            let share = share(of: part, in: row, context)
            total.score =
                isUnion && request.scorer == .dismax
                ? max(total.score, share.score) : total.score + share.score
            count += 1
            guard !share.positions.isEmpty, spendSorting(share.positions) else { continue }
            let gap = Double(Self.gap(between: previous[...], and: share.positions[...]))
            (squares, previous) = (squares + gap * gap, share.positions)
            total.positions += share.positions
        }
        total.positions.sort()
        if context.needsPositions {
            total.spread = squares > 0 ? Int(squares.squareRoot()) : max(count - 1, 1)
        }
        return total
    }

    private func isAbsent(_ predicate: Predicate, _ statistics: TextStatistics) -> Bool {
        guard spend(Self.stepWork) else { return false }
        return switch predicate.kind {
        case .nothing: true
        case .term(let term, _): statistics.keyCount(of: term) == 0
        case .leaf, .any:
            !predicate.parts.isEmpty && predicate.parts.allSatisfy { isAbsent($0, statistics) }
        case .everything, .hasField, .isNear, .all, .not, .phrase, .optional: false
        }
    }

    /// Redis orders the parts of a conjunction by how many keys they may match.
    private func estimate(of predicate: Predicate, _ statistics: TextStatistics) -> Double {
        guard spend(Self.stepWork) else { return 0 }
        return switch predicate.kind {
        case .term(let term, _): statistics.keyCount(of: term)
        case .all, .phrase: 0
        case .leaf where !predicate.parts.isEmpty, .any:
            predicate.parts.reduce(0) { $0 + estimate(of: $1, statistics) }
        case .everything, .nothing, .leaf, .hasField, .isNear, .not, .optional: statistics.keyCount
        }
    }

    /// The least distance between two lists of positions, or the first that is at most 1. It is 0
    /// if one is empty.
    private static func gap(between first: ArraySlice<Int>, and second: ArraySlice<Int>) -> Int {
        var (first, second, least) = (first, second, Int?.none)
        while let left = first.first, let right = second.first, least ?? .max > 1 {
            least = min(least ?? .max, abs(left - right))
            if left < right { first.removeFirst() } else { second.removeFirst() }
        }
        return least ?? 0
    }

    /// - Parameter keyCount: the keys that have the term; nil for a clause without terms.
    private func score(frequency: Double, keyCount: Double?, _ context: Context) -> Double {
        let all = max(context.statistics.keyCount, 1)
        let keyCount = keyCount.map { min(max($0, 1), all) }
        if request.scorer == .standardBM25 {
            let ratio = keyCount.map { 1 + Float(all - $0 + 0.5) / Float($0 + 0.5) }
            let rarity = ratio.map { naturalLogarithm(Double($0)) } ?? 1
            return rarity * frequency * Double(Float(Self.saturation) + 1)
                / (frequency + context.damping)
        }
        guard request.scorer != .dismax else { return frequency }
        let rarity = keyCount.map { Double((1 + (all + 1) / $0).exponent) } ?? 1
        return rarity * frequency / (request.scorer == .bm25 ? frequency + context.damping : 1)
    }
}
