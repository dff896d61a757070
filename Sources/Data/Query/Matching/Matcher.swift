internal import MartletKernels
internal import MartletObjects

/// What a lead knows of the text in an index, for BM25.
public struct TextStatistics: Sendable {
    public var keyCount = 1.0
    /// The terms of a key.
    public var meanLength = 1.0
    /// By leaf: the keys that it matches.
    public var frequencies: [Double] = []

    public init() {}
}

/// What a row says about its key, before the distance of its vector is known.
public struct Verdict: Sendable {
    /// Whether the key matches if its vector is within the query's radius, and if it is not.
    public var (ifNear, ifFar) = (false, false)
    public var needsDistance = false
    /// Whether it exists, and has a value that cannot be indexed.
    public var isInvalid = false

    public init() {}
}

/// Evaluates a query on rows. Confined to one thread.
public final class Matcher {
    /// The usual parameters of BM25 (Robertson and Zaragoza, 2009).
    private static let (saturation, lengthShare) = (1.2, 0.75)

    /// About half a second.
    private static let workMax = 256 << 20
    /// A distance on the Earth takes as long as comparing so many bytes.
    private static let distanceWork = 512

    /// The bytes that it may have compared so far.
    public private(set) var work = 0
    /// Whether it has stopped comparing, so that its results are wrong.
    public var isExhausted: Bool { work > Self.workMax }

    public let request: SearchRequest
    private let nowMs: UInt64
    private lazy var stemmer = Stemmer()
    private var fields: [IndexField] { request.schema.fields }

    /// - Parameter nowMs: what expires up to then is gone.
    public init(_ request: SearchRequest, nowMs: UInt64) {
        (self.request, self.nowMs) = (request, nowMs)
    }

    /// Whether the key is a candidate of a query that these leaves drive. It does not depend on the
    /// time, so replicas with the same version of a key agree.
    public func isCandidate(_ row: borrowing Row, of driver: [Int]) -> Bool {
        for leaf in driver {
            for field in request.leaves[leaf].fields
            where row.fields[field].flags.contains(.uncertain)
                || count(leaf, in: field, of: row, upTo: 1) > 0
            {
                return true
            }
        }
        return false
    }

    public func verdict(on row: borrowing Row) -> Verdict {
        var verdict = Verdict()
        guard row.state == .shown, row.deadlineMs > nowMs else { return verdict }
        verdict.isInvalid = row.fields.contains {
            $0.flags.contains(.invalid) && $0.deadlineMs > nowMs
        }
        guard !verdict.isInvalid else { return verdict }
        let isFarMatch = holds(request.predicate, row, isNear: false)
        guard let clause = request.vector, isLive(clause.field, of: row) else {
            // The nearest keys are among those with a vector.
            verdict.ifFar = isFarMatch && request.vector?.count == nil
            return verdict
        }
        verdict.ifFar = isFarMatch
        verdict.ifNear =
            clause.count == nil ? holds(request.predicate, row, isNear: true) : isFarMatch
        verdict.needsDistance = verdict.ifNear || verdict.ifFar
        return verdict
    }

    /// - Parameter distance: nil if the verdict needs none.
    public func matches(_ verdict: Verdict, distance: Float?) -> Bool {
        guard let distance, let clause = request.vector else { return verdict.ifFar }
        return distance <= clause.radius ? verdict.ifNear : verdict.ifFar
    }

    /// Where the row has what the key sorts by; nil if it has nothing.
    public func sortKey(in row: borrowing Row) -> Range<Int>? {
        guard case .field(let field) = request.order, isLive(field, of: row) else { return nil }
        return row.fields[field].sortKey
    }

    /// BM25 over the text leaves, in which an occurrence counts as its field's weight.
    public func score(of row: borrowing Row, _ statistics: TextStatistics) -> Double {
        guard request.isScored else { return request.schema.score }
        let relativeLength = Double(row.length(request.schema)) / max(statistics.meanLength, 1)
        let damping = Self.saturation * (1 - Self.lengthShare + Self.lengthShare * relativeLength)
        var score = 0.0
        for (index, keys) in zip(request.leaves.indices, statistics.frequencies)
        where request.leaves[index].isScored {
            var frequency = 0.0
            for field in request.leaves[index].fields where isLive(field, of: row) {
                guard case .text(let weight) = fields[field].kind else { continue }
                frequency += weight * Double(count(index, in: field, of: row, upTo: .max))
            }
            let others = max(0, statistics.keyCount - keys)
            let rarity = naturalLogarithm(1 + (others + 0.5) / (keys + 0.5))
            let saturated = frequency * (Self.saturation + 1) / (frequency + damping)
            score += request.leaves[index].weight * rarity * saturated
        }
        let weighted = score * request.schema.score
        return weighted.isNaN ? .infinity : weighted
    }

    private func isLive(_ field: Int, of row: borrowing Row) -> Bool {
        row.has(field) && row.fields[field].deadlineMs > nowMs
    }

    private func holds(_ predicate: Predicate, _ row: borrowing Row, isNear: Bool) -> Bool {
        switch predicate {
        case .everything, .optional: return true
        case .nothing: return false
        case .hasField(let field): return isLive(field, of: row)
        case .isNear: return isNear
        case .not(let inner): return !holds(inner, row, isNear: isNear)
        case .all(let parts):
            for part in parts where !holds(part, row, isNear: isNear) { return false }
            return true
        case .any(let parts):
            for part in parts where holds(part, row, isNear: isNear) { return true }
            return false
        case .leaf(let leaf):
            for field in request.leaves[leaf].fields
            where isLive(field, of: row) && count(leaf, in: field, of: row, upTo: 1) > 0 {
                return true
            }
            return false
        }
    }

    private func spend(_ amount: Int) -> Bool {
        work += amount
        return !isExhausted
    }

    /// How many of the field's values pass the leaf's test.
    private func count(_ leaf: Int, in field: Int, of row: borrowing Row, upTo limit: Int) -> Int {
        let (test, bytes) = (request.leaves[leaf].test, row.bytes)
        let passes = if case .phrase(let words) = test { words.count } else { 1 }
        guard spend(passes * row.fields[field].values.count) else { return 0 }
        var count = 0
        func add(_ isMatch: Bool) -> Bool {
            if isMatch { count += 1 }
            return count >= limit
        }
        switch test {
        case .numbers(let range): _ = row.containsNumber(in: field) { add(range.contains($0)) }
        case .area(let area):
            _ = row.containsNumber(in: field) {
                !spend(Self.distanceWork)
                    || add(area.distance(to: GeoPoint(score: Double(ordered: $0))) != nil)
            }
        case .phrase(let words):
            // By the number of its words that end here, less one.
            var begun = [Bool](repeating: false, count: words.count)
            _ = row.containsTerm(in: field) { term in
                for place in words.indices.reversed() {
                    begun[place] =
                        (place == 0 || begun[place - 1]) && bytes[term] == words[place][...]
                }
                return add(begun[words.count - 1])
            }
        case .oneOf, .word, .pattern, .fuzzy:
            _ = row.containsTerm(in: field) { add(accepts(bytes[$0], test, in: field)) }
        }
        return count
    }

    func accepts(_ term: ArraySlice<UInt8>, _ test: Leaf.Test, in field: Int) -> Bool {
        switch test {
        case .numbers, .area, .phrase: return true
        case .pattern(let pattern):
            return !term.isEmpty && spend(term.count * pattern.parts.count) && pattern.matches(term)
        case .fuzzy(let fuzzy):
            return !term.isEmpty && spend(term.count * fuzzy.characters.count)
                && fuzzy.matches(term)
        case .word(let word, let stem):
            return term == word[...]
                || term.starts(with: stem.prefix) && !fields[field].has(.noStem)
                    && stemmer.stem(term) == stem.bytes
        case .oneOf(let terms):
            var (low, high) = (0, terms.count)
            while high - low > 1 {
                let middle = (low + high) / 2
                if term.lexicographicallyPrecedes(terms[middle]) {
                    high = middle
                } else {
                    low = middle
                }
            }
            return term == terms[low][...]
        }
    }
}
