internal import MartletQuery
internal import MartletRecords

/// Finds the keys that postings propose for a query.
struct PostingReader {
    /// The leaves whose postings have every match, and the owners of those postings.
    typealias Proposal = (driver: [Int], owners: [[UInt8]])

    /// So few candidates cost less than looking for a better driver.
    private static let fewCount = 16

    let keys: IndexKeys
    let matcher: Matcher
    let snapshot: any IndexSnapshot

    /// Chooses the driver. The limit grows, so a rare term is found without reading a common one.
    /// Nil if every driver has more than `countMax` postings.
    func propose(countMax: Int) throws(ReadFailure) -> Proposal? {
        for limit in [256, 8192].filter({ $0 < countMax }) + [countMax] {
            if let found = try propose(matcher.request.predicate, limit: limit) { return found }
        }
        return nil
    }

    private func propose(_ predicate: Predicate, limit: Int) throws(ReadFailure) -> Proposal? {
        switch predicate.kind {
        case .everything, .term, .hasField, .isNear, .not, .optional: return nil
        case .nothing: return ([], [])
        case .leaf(let leaf): return try owners(of: [leaf], limit: limit).map { ([leaf], $0) }
        case .all, .phrase:
            var best: Proposal?
            for part in predicate.parts where best?.owners.count ?? .max > Self.fewCount {
                best = try propose(part, limit: best.map { $0.owners.count - 1 } ?? limit) ?? best
            }
            return best
        case .any:
            var all: Proposal = ([], [])
            for part in predicate.parts {
                guard let found = try propose(part, limit: limit - all.owners.count) else {
                    return nil
                }
                all.driver += found.driver
                all.owners += found.owners
            }
            return all
        }
    }

    /// In no order, and with repetitions. Nil if there are more than `limit`.
    func owners(of driver: [Int], limit: Int) throws(ReadFailure) -> [[UInt8]]? {
        try owners(of: driver.map { matcher.request.leaves[$0] }, limit: limit)
    }

    func owners(of leaves: [Leaf], limit: Int) throws(ReadFailure) -> [[UInt8]]? {
        var owners: [[UInt8]] = []
        for leaf in leaves {
            guard let ranges = leaf.postings(keys),
                try collect(ranges[...], of: leaf, into: &owners, limit: limit)
            else { return nil }
        }
        return owners
    }

    /// Returns false if it has stopped at the limit.
    private func collect(
        _ all: ArraySlice<PostingRange>, of leaf: Leaf, into owners: inout [[UInt8]], limit: Int
    ) throws(ReadFailure) -> Bool {
        guard let first = all.first, let last = all.last else { return true }
        var (ranges, skipCount, accepted) = (all, 0, [UInt8]?.none)
        try snapshot.scan(IndexKeys.family, from: first.from, to: last.to, fillsCache: true) {
            name, _ in
            while let range = ranges.first, name.compare(range.to[...]) >= 0 {
                ranges.removeFirst()
            }
            guard let range = ranges.first else { return .stop }
            guard name.compare(range.from[...]) >= 0 else { return .seek(range.from) }
            guard let (field, term, owner) = keys.parse(posting: name) else { return .next }
            if range.isMixed, case let start = name.extracting(0..<term.upperBound),
                accepted.map({ start.compare($0[...]) }) != 0
            {
                let text = [UInt8](copying: name.extracting(term))
                guard matcher.accepts(postingTerm: text, of: leaf, in: field) else {
                    skipCount += 1
                    return owners.count + skipCount > limit
                        ? .stop : .seek([UInt8](copying: start) + [1])
                }
                accepted = [UInt8](copying: start)
            }
            owners.append([UInt8](copying: name.extracting(owner..<name.count)))
            return owners.count > limit ? .stop : .next
        }
        return owners.count + skipCount <= limit
    }
}
