internal import MartletEssentials
internal import MartletQuery

/// A key that matches a query.
struct Hit: Sendable {
    /// See `ObjectKey.owner`.
    var owner: ArraySlice<UInt8>
    /// Of the version that matches.
    let fingerprint: UInt64
    let score: Double
    let distance: Double?
    var sortKey: ArraySlice<UInt8>?
}

/// Keeps the first of any number of hits, in bounded memory.
struct Ranking: Sendable {
    /// Of the sort keys of the hits that are kept.
    static let sortKeysSizeMax = 64 << 20

    private let order: SearchRequest.Order
    private let isDescending: Bool
    /// Whether equal scores go by distance.
    private let isNearest: Bool
    private let countMax: Int
    /// In order after `trim`.
    private(set) var hits: [Hit] = []
    /// The last that was kept, once some were dropped.
    private var threshold: Hit?
    /// The last of the previous pass.
    private var previous: Hit?
    private var sortKeysSize = 0
    /// Whether the sort keys have exceeded their limit. It has no hits then.
    private(set) var hasOverflowed = false

    /// For the hits from which a request's page is taken. With `KNN` they are the nearest, whatever
    /// they are sorted by afterwards.
    init(selecting request: SearchRequest) {
        let nearest = request.vector?.count
        order = nearest == nil ? request.order : .distance
        isNearest = nearest != nil
        isDescending = nearest == nil && request.isDescending
        countMax = request.page.isEmpty ? 0 : nearest ?? request.page.upperBound
        if let bytes = request.previous {
            var reader = ByteReader(bytes)
            previous = try? Hit(from: &reader)
        }
    }

    /// For the order of the reply.
    init(sorting request: SearchRequest) {
        (order, isDescending, countMax) = (request.order, request.isDescending, .max)
        isNearest = request.vector?.count != nil
    }

    mutating func add(_ hit: Hit) {
        guard countMax > 0, !hasOverflowed, threshold.map({ precedes(hit, $0) }) ?? true,
            previous.map({ precedes($0, hit) }) ?? true
        else { return }
        hits.append(hit)
        sortKeysSize += hit.sortKey?.count ?? 0
        if hits.count >= 2 * countMax + 16 || sortKeysSize > 2 * Self.sortKeysSizeMax { trim() }
    }

    mutating func trim() {
        hits = Array(hits.sorted(by: precedes).prefix(countMax))
        sortKeysSize = hits.reduce(0) { $0 + ($1.sortKey?.count ?? 0) }
        if sortKeysSize > Self.sortKeysSizeMax { (hits, hasOverflowed) = ([], true) }
        if hits.count == countMax { threshold = hits.last }
    }

    /// Makes trimmed hits independent of the page whose bytes they refer to.
    mutating func detach() {
        for place in hits.indices {
            hits[place].owner = Array(hits[place].owner)[...]
            hits[place].sortKey = hits[place].sortKey.map { Array($0)[...] }
        }
        if threshold != nil { threshold = hits.last }
    }

    /// The hits in the order of the reply.
    mutating func sorted(for request: SearchRequest) -> [Hit] {
        trim()
        return request.vector?.count == nil
            ? hits : hits.sorted(by: Ranking(sorting: request).precedes)
    }

    func precedes(_ left: Hit, _ right: Hit) -> Bool {
        switch order {
        case .key: break
        case .score where left.score != right.score: return left.score > right.score
        case .score where !isNearest: break
        case .score, .distance:
            guard left.distance != right.distance else { break }
            guard let first = left.distance, let second = right.distance else {
                return right.distance == nil
            }
            return (first < second) != isDescending
        case .field:
            guard left.sortKey != right.sortKey else { break }
            guard let first = left.sortKey, let second = right.sortKey else {
                return right.sortKey == nil
            }
            return first.lexicographicallyPrecedes(second) != isDescending
        }
        let names = left.owner.span.compare(right.owner, from: 8)
        return isDescending ? names > 0 : names < 0
    }
}
