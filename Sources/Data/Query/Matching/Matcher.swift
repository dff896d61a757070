internal import MartletKernels
internal import MartletObjects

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
    /// About half a second.
    private static let workMax = 256 << 20
    /// A distance on the Earth, and a stem, take as long as comparing so many bytes.
    private static let (distanceWork, stemWork) = (512, 64)
    /// Of visiting a predicate.
    static let stepWork = 16

    /// The bytes that it may have compared so far.
    public private(set) var work = 0
    /// Whether it has stopped comparing, so that its results are wrong.
    public var isExhausted: Bool { work > Self.workMax }

    public let request: SearchRequest
    private let nowMs: UInt64
    private(set) lazy var stemmer = Stemmer()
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
                || has(request.leaves[leaf].test, in: field, of: row)
            {
                return true
            }
        }
        return false
    }

    /// Whether the query is about a value that the row lacks, so that the key has to be read.
    public func needsContents(_ row: borrowing Row) -> Bool {
        for field in fields.indices where row.fields[field].flags.contains(.omitted) {
            let related = fields[field].isText ? request.schema.textFields : [field]
            if request.leaves.contains(where: { related.contains($0.fields[0]) }) { return true }
        }
        return false
    }

    /// Whether the row has one of the query's terms.
    public func has(_ term: Leaf, _ row: borrowing Row) -> Bool {
        has(term.test, inAnyOf: term.fields, of: row)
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
    public func matches(_ verdict: Verdict, distance: Double?) -> Bool {
        guard let distance, let clause = request.vector else { return verdict.ifFar }
        return distance <= clause.radius ? verdict.ifNear : verdict.ifFar
    }

    /// Where the row has what the key sorts by; nil if it has nothing.
    public func sortKey(in row: borrowing Row) -> Range<Int>? {
        guard case .field(let field) = request.order, isLive(field, of: row) else { return nil }
        return row.fields[field].sortKey
    }

    /// Whether a stored row may have only the beginning of its `sortKey`.
    public func hasCutSortKey(_ row: borrowing Row) -> Bool {
        sortKey(in: row).map { row.mayBeCut(sortKey: $0) } ?? false
    }

    /// What the key sorts by, for a row that `hasCutSortKey`.
    public func sortKey(of contents: KeyContents) -> [UInt8] {
        guard case .field(let field) = request.order else { return [] }
        return request.schema.sortKey(of: contents, in: field)
    }

    func isLive(_ field: Int, of row: borrowing Row) -> Bool {
        row.has(field) && row.fields[field].deadlineMs > nowMs
    }

    func holds(_ predicate: Predicate, _ row: borrowing Row, isNear: Bool) -> Bool {
        guard spend(Self.stepWork) else { return false }
        switch predicate.kind {
        case .everything, .optional: return true
        case .nothing: return false
        case .hasField(let field): return isLive(field, of: row)
        case .isNear: return isNear
        case .not: return !holds(predicate.parts[0], row, isNear: isNear)
        case .all, .phrase:
            for part in predicate.parts where !holds(part, row, isNear: isNear) { return false }
            let proximity = predicate.proximity ?? Proximity(slop: 0, isOrdered: true)
            return areWithin(proximity, predicate.parts, row, isNear: isNear)
        case .any:
            for part in predicate.parts where holds(part, row, isNear: isNear) { return true }
            return false
        case .leaf(let leaf): return has(request.leaves[leaf], row)
        case .term(let term, let fields):
            return has(request.terms[term].test, inAnyOf: fields, of: row)
        }
    }

    func spend(_ amount: Int) -> Bool {
        work += amount
        return !isExhausted
    }

    private func has(_ test: Leaf.Test, inAnyOf fields: [Int], of row: borrowing Row) -> Bool {
        for field in fields where isLive(field, of: row) && has(test, in: field, of: row) {
            return true
        }
        return false
    }

    /// Whether one of the field's values passes the test.
    private func has(_ test: Leaf.Test, in field: Int, of row: borrowing Row) -> Bool {
        guard spend(row.fields[field].values.count) else { return false }
        switch test {
        case .numbers(let range): return row.containsNumber(in: field, where: range.contains)
        case .area(let area):
            return row.containsNumber(in: field) {
                !spend(Self.distanceWork)
                    || area.distance(to: GeoPoint(score: $0.value)) != nil
            }
        case .oneOf, .word, .inflection, .pattern, .fuzzy:
            let bytes = row.bytes
            return row.containsTerm(in: field) { accepts(bytes[$0], test, in: field) }
        }
    }

    private func isInflection(_ term: ArraySlice<UInt8>, of stem: Stem, in field: Int) -> Bool {
        term.count >= Stem.inflectionSizeMin && term.starts(with: stem.prefix)
            && term != stem.bytes[...] && !fields[field].has(.noStem) && spend(Self.stemWork)
            && stemmer.stem(term) == stem.bytes
    }

    func accepts(_ term: ArraySlice<UInt8>, _ test: Leaf.Test, in field: Int) -> Bool {
        switch test {
        case .numbers, .area: return true
        case .pattern(let pattern):
            guard !term.isEmpty || !fields[field].isText else { return false }
            return spend(term.count * pattern.parts.count)
                && pattern.matches(term == Tokenizer.emptyText[...] ? [] : term)
        case .fuzzy(let fuzzy):
            return !term.isEmpty && spend(term.count * fuzzy.characters.count)
                && fuzzy.matches(term == Tokenizer.emptyText[...] ? [] : term)
        case .word(let word, let stem, let isScoped):
            return term == word[...] || isInflection(term, of: stem, in: field)
                || term == stem.bytes[...] && !(isScoped && fields[field].has(.noStem))
        case .inflection(let stem): return isInflection(term, of: stem, in: field)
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
