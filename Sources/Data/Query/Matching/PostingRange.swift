internal import MartletEssentials
internal import MartletObjects

/// Consecutive postings among which are those of the keys that match a leaf.
public struct PostingRange: Sendable {
    public let from: [UInt8]
    public let to: [UInt8]
    /// Whether only some of its terms match: see `Matcher.accepts(postingTerm:of:in:)`.
    public var isMixed = false

    fileprivate init(from: [UInt8], to: [UInt8]) { (self.from, self.to) = (from, to) }

    fileprivate init(prefix: [UInt8], isMixed: Bool = false) {
        (from, to, self.isMixed) = (prefix, prefix.successor, isMixed)
    }
}

extension SearchRequest {
    /// Ascending and disjoint. Nil if the leaf can only filter.
    public func postings(of leaf: Int, _ keys: IndexKeys) -> [PostingRange]? {
        var ranges: [PostingRange] = []
        for field in leaves[leaf].fields {
            func add(exactly term: [UInt8]) {
                ranges.append(PostingRange(prefix: keys.postings(of: field, termsFrom: term) + [0]))
            }
            func add(within numbers: ClosedRange<UInt64>) {
                var from = keys.postings(of: field, .number)
                var last = from
                from.appendBigEndian(numbers.lowerBound)
                last.appendBigEndian(numbers.upperBound)
                ranges.append(PostingRange(from: from, to: last.successor))
            }
            func add(beginningWith prefix: [UInt8]) {
                let start = keys.postings(of: field, termsFrom: prefix)
                ranges.append(PostingRange(prefix: start, isMixed: true))
            }
            ranges.append(PostingRange(prefix: keys.postings(of: field, .uncertain)))
            switch leaves[leaf].test {
            case .numbers(let numbers): add(within: numbers)
            case .area(let area):
                for scores in area.scoreRanges {
                    add(within: scores.lowerBound.ordered...scores.upperBound.ordered - 1)
                }
            case .oneOf(let terms): terms.forEach(add(exactly:))
            case .phrase(let words): add(exactly: words.max { $0.count < $1.count } ?? [])
            case .word(let word, _) where schema.fields[field].has(.noStem): add(exactly: word)
            case .word(let word, let stem):
                add(beginningWith: stem.prefix)
                if !word.starts(with: stem.prefix) { add(exactly: word) }
            case .fuzzy: return nil
            case .pattern(let pattern):
                guard case let prefix = pattern.prefix, !prefix.isEmpty else { return nil }
                add(beginningWith: prefix)
            }
        }
        // Cutting and escaping terms can reorder them, or make two equal.
        ranges.sort { $0.from.lexicographicallyPrecedes($1.from) }
        return ranges.indices.filter { $0 == 0 || ranges[$0 - 1].from != ranges[$0].from }
            .map { ranges[$0] }
    }
}

extension Matcher {
    /// Whether the keys with this term in a mixed `PostingRange` may match the leaf.
    public func accepts(postingTerm term: [UInt8], of leaf: Int, in field: Int) -> Bool {
        IndexKeys.mayBeCut(termOfSize: term.count) || term.contains(1)
            || accepts(term[...], request.leaves[leaf].test, in: field)
    }
}
