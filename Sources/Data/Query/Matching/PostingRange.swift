internal import MartletEssentials
internal import MartletObjects

/// Consecutive postings among which are those of the keys that match a leaf.
public struct PostingRange: Sendable {
    public let from: [UInt8]
    public let to: [UInt8]
    /// Whether only some of its terms match: see `Matcher.accepts(postingTerm:of:in:)`.
    public var isMixed = false

    fileprivate init(from: [UInt8], to: [UInt8], isMixed: Bool = false) {
        (self.from, self.to, self.isMixed) = (from, to, isMixed)
    }

    fileprivate init(prefix: [UInt8], isMixed: Bool = false) {
        (from, to, self.isMixed) = (prefix, prefix.successor, isMixed)
    }
}

extension Leaf {
    /// Ascending and disjoint. Nil if the leaf can only filter.
    public func postings(_ keys: IndexKeys) -> [PostingRange]? {
        var ranges: [PostingRange] = []
        for field in fields {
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
            // No ending begins with a digit, so `user1` does not pass over all of `user1…`.
            func add(formsOf stem: Stem) {
                let start = keys.postings(of: field, termsFrom: stem.prefix)
                let (zero, nine) = (start + "0".utf8, start + "9".utf8)
                ranges.append(PostingRange(from: start, to: zero, isMixed: true))
                ranges.append(
                    PostingRange(from: nine.successor, to: start.successor, isMixed: true))
            }
            ranges.append(PostingRange(prefix: keys.postings(of: field, .uncertain)))
            switch test {
            case .numbers(let numbers): add(within: numbers.ordered)
            case .area(let area):
                for scores in area.scoreRanges {
                    add(within: scores.lowerBound.ordered...scores.upperBound.ordered - 1)
                }
            case .oneOf(let terms): terms.forEach(add(exactly:))
            case .inflection(let stem): add(formsOf: stem)
            case .word(let word, let stem, _):
                add(formsOf: stem)
                if !word.starts(with: stem.prefix) { add(exactly: word) }
            case .fuzzy: return nil
            case .pattern(let pattern):
                guard case let prefix = pattern.prefix, !prefix.isEmpty else { return nil }
                let start = keys.postings(of: field, termsFrom: prefix)
                ranges.append(PostingRange(prefix: start, isMixed: true))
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
    public func accepts(postingTerm term: [UInt8], of leaf: Leaf, in field: Int) -> Bool {
        IndexKeys.mayBeCut(termOfSize: term.count) || term.contains(1)
            || accepts(term[...], leaf.test, in: field)
    }
}
