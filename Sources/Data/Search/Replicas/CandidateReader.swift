internal import MartletEssentials
internal import MartletHashing
internal import MartletInjection
internal import MartletPlacement
internal import MartletQuery
internal import MartletRecords

/// What a worker is to read of a query.
struct PageOrder: Sendable {
    let query: IndexQuery
    let task: QueryTask
    /// This replica and its slots.
    let own: Check
    var positions = Position.ring
    /// Whether it evaluates the query, and does not only list the candidates.
    let isLead: Bool
    /// The leaves that decide which keys are candidates; nil for all keys. A lead chooses them for
    /// its first page.
    var driver: [Int]?
    var statistics = TextStatistics()
    var flushStamp: UInt64 = 0
    var spansRegions = false

    var isFirst: Bool { isLead && positions == Position.ring }
}

/// Reads one page of candidates from one snapshot, on a worker.
///
/// A *candidate* is a key whose row passes a leaf of the driver. So replicas agree on them whether
/// they read postings, all rows, or the objects of a partition that they have not indexed yet.
struct CandidateReader {
    typealias Run = (positions: ClosedRange<Position>, isIndexed: Bool)

    /// A page ends at this size, and after about a tenth of a second: see `spend`.
    private static let (sizeMax, workMax) = (8 << 20, 128 << 20)

    private(set) var order: PageOrder
    private var page = CandidatePage()
    private let view: NodeIndexes.View
    private let limits: QueryLimits
    private let matcher: Matcher
    private var row: Row
    /// The candidates whose vector is yet to be read.
    private var unmeasured: [Int] = []
    private var (work, scannedCount) = (0, 0)
    private var last: Position?

    private var query: IndexQuery { order.query }
    private var postings: PostingReader {
        PostingReader(keys: query.index.keys, matcher: matcher, snapshot: view.snapshot)
    }

    init(_ order: PageOrder, _ view: NodeIndexes.View, _ limits: QueryLimits) {
        (self.order, self.view, self.limits) = (order, view, limits)
        matcher = Matcher(order.query.request, nowMs: order.task.nowMs)
        row = Row(of: order.query.index.schema)
        page.unindexed = order.own.slots.subtracting(view.complete)
    }

    /// - Parameter logged: the keys that had writes in this node's logs before the snapshot. Such a
    ///   write may be acknowledged although no follower has applied it.
    mutating func read(disputing logged: [ObjectKey]) -> Result<CandidatePage, QueryFailure> {
        guard let isRead = try? read(), isRead else {
            return .failure(
                QueryFailure(
                    node: order.own.node, cause: isOverScanLimit ? .unindexed : .unreadable))
        }
        guard !matcher.isExhausted else {
            return .failure(QueryFailure(node: order.own.node, cause: .tooExpensive))
        }
        page.disputed += logged.filter { [order] key in
            order.own.slots.contains(key.position) && order.query.index.covers(key)
        }
        return .success(page)
    }

    /// Returns false if it would have to scan more objects than the task allows.
    private mutating func read() throws(ReadFailure) -> Bool {
        if order.isFirst, query.request.isScored {
            order.statistics =
                if let given = order.task.statistics { given } else {
                    try TextStatistics(sampling: runs, order, postings)
                }
            if order.task.isSampling { return true }
        }
        let owners = try proposedOwners()
        var unread = owners?.indices ?? 0..<0
        for (positions, isIndexed) in runs where page.next == nil {
            if !isIndexed {
                try scanObjects(positions)
            } else if let owners {
                let start = unread.drop { owners[$0].position < positions.lowerBound }
                let own = start.prefix { owners[$0].position <= positions.upperBound }
                unread = own.upperBound..<unread.upperBound
                try view.snapshot.lookUp(
                    under: query.index.keys.rows, own, owner: { owners[$0][...] }
                ) { index, row in
                    let owner = owners[index]
                    return add(owner.span, row)
                }
            } else {
                try view.snapshot.scanRows(query.index.keys, positions) { add($0, $1) }
            }
            if isOverScanLimit { return false }
        }
        try measureDistances()
        return true
    }

    private var isOverScanLimit: Bool { scannedCount > limits.scannedMax && !order.task.isPatient }

    /// The positions to read, ascending.
    private var runs: [Run] {
        let indexed = order.own.slots.subtracting(page.unindexed).ranges.map { ($0, true) }
        return (indexed + page.unindexed.ranges.map { ($0, false) })
            .sorted { $0.0.lowerBound < $1.0.lowerBound }
            .map { (SlotSet.positions(of: $0), $1) }
            .filter { $0.0.overlaps(order.positions) }
            .map { ($0.clamped(to: order.positions), $1) }
    }

    /// Ascending and distinct; nil if all rows have to be read.
    private mutating func proposedOwners() throws(ReadFailure) -> [[UInt8]]? {
        guard page.unindexed != order.own.slots else { return nil }
        var found: [[UInt8]]?
        if order.isFirst {
            let proposal = try postings.propose(countMax: limits.postingsMax)
            (order.driver, found) = (proposal?.driver, proposal?.owners)
        } else if let driver = order.driver {
            // A checker may have some more than its lead.
            found = try postings.owners(of: driver, limit: 2 * limits.postingsMax)
        }
        guard var owners = found?.map({ (position: $0.position, name: $0) }) else { return nil }
        owners.sort {
            $0.position == $1.position
                ? $0.name.lexicographicallyPrecedes($1.name) : $0.position < $1.position
        }
        return owners.indices.filter { $0 == 0 || owners[$0 - 1] != owners[$0] }.map {
            owners[$0].name
        }
    }

    private mutating func scanObjects(_ positions: ClosedRange<Position>) throws(ReadFailure) {
        let (reader, index) = (
            ObjectReader(view.snapshot, flushStamp: order.flushStamp), query.index
        )
        try reader.scan(positions) { key, record in
            scannedCount += 1
            guard !isOverScanLimit,
                spend(Self.work(ofObjectWithSize: record.count), at: key.position)
            else {
                return false
            }
            guard index.covers(key), let contents = reader.contents(of: key, record, in: [index])[0]
            else { return true }
            let (owner, row) = (key.owner, index.schema.row(of: contents, storedFor: key).bytes)
            return add(owner.span, row.span, contents)
        }
    }

    // MARK: Candidates

    /// Counts work of about a nanosecond each. Returns false if the page ends before the position.
    private mutating func spend(_ amount: Int, at position: Position) -> Bool {
        // Pages are small unless each reads the postings again, or may wait for another region.
        let isSmall = order.isLead && order.driver == nil && !order.spansRegions
        let isFull =
            work + matcher.work > Self.workMax
            || page.candidates.count >= limits.pageCountMax / (isSmall ? 4 : 1)
            || page.bytes.count > Self.sizeMax
        guard !isFull || position == last ?? position else {
            page.next = position
            return false
        }
        (work, last) = (work + amount, position)
        return true
    }

    /// Takes a row. Returns false if the page is full.
    ///
    /// - Parameter contents: what it was made of, unless it is from the index.
    private mutating func add(
        _ owner: Span<UInt8>, _ record: Span<UInt8>, _ contents: KeyContents? = nil
    )
        -> Bool
    {
        let position = Position(ownerAt: 0, in: owner)
        guard spend(256 + record.count + 16 * query.request.leaves.count, at: position) else {
            return false
        }
        var isRead = order.isLead || order.driver != nil
        if injected(.comparesOnlyMatches) { isRead = true }
        if isRead { row.load(record) }
        guard let fingerprint = Row.fingerprint(of: record), !isRead || row.state != .unreadable
        else {
            page.disputed.append(ObjectKey(owner: [UInt8](copying: owner)[...]))
            return true
        }
        if let driver = order.driver, !matcher.isCandidate(row, of: driver) { return true }
        if injected(.comparesOnlyMatches), !matcher.verdict(on: row).ifFar { return true }
        var candidate = CandidatePage.Candidate(
            position: position, fingerprint: fingerprint,
            owner: page.bytes.count..<page.bytes.count + owner.count)
        page.bytes.append(copying: owner)
        if order.isLead, query.request.keys?.contains(page.key(of: candidate).bytes) ?? true {
            if matcher.needsContents(row) {
                page.disputed.append(page.key(of: candidate))
            } else {
                evaluate(&candidate, contents)
            }
        }
        page.candidates.append(candidate)
        return true
    }

    private mutating func evaluate(
        _ candidate: inout CandidatePage.Candidate, _ given: KeyContents?
    ) {
        candidate.verdict = matcher.verdict(on: row)
        guard candidate.verdict.ifNear || candidate.verdict.ifFar else { return }
        let isCut = matcher.hasCutSortKey(row)
        var contents = given
        if given == nil,
            isCut || candidate.verdict.needsDistance && query.request.vector?.needsContents == true
        {
            let key = page.key(of: candidate)
            contents = readContents(of: key)
            guard contents?.fingerprint == candidate.fingerprint, contents?.state == .shown else {
                return page.disputed.append(key)
            }
        }
        candidate.score = matcher.score(of: row, candidate.verdict, order.statistics)
        if let range = matcher.sortKey(in: row) {
            let sortKey = isCut ? contents.map { matcher.sortKey(of: $0)[...] } : nil
            let start = page.bytes.count
            page.bytes += sortKey ?? row.bytes[range]
            candidate.sortKey = start..<page.bytes.count
        }
        if candidate.verdict.needsDistance, let clause = query.request.vector {
            work += clause.size
            guard let contents else { return unmeasured.append(page.candidates.count) }
            candidate.distance = clause.distance(to: contents, query.request.schema)
        }
        candidate.isMatch = matcher.matches(candidate.verdict, distance: candidate.distance)
    }

    /// For what the records have only a part of. Nil if the object is missing or unreadable.
    private mutating func readContents(of key: ObjectKey) -> KeyContents? {
        guard let record = try? view.snapshot.read(RecordKey.head(of: key), from: .objects) else {
            return nil
        }
        work += Self.work(ofObjectWithSize: record.count)
        let reader = ObjectReader(view.snapshot, flushStamp: order.flushStamp)
        return reader.contents(of: key, record.span, in: [query.index])[0]
    }

    private static func work(ofObjectWithSize size: Int) -> Int { 2048 + 8 * size }

    private mutating func measureDistances() throws(ReadFailure) {
        guard let clause = query.request.vector, !unmeasured.isEmpty else { return }
        let (bytes, owners) = (page.bytes, unmeasured.map { page.candidates[$0].owner })
        let prefix = query.index.keys.vectors(of: clause.field)
        let end = page.next ?? order.positions.upperBound
        let share = Double(end.rawValue - order.positions.lowerBound.rawValue) / Double(UInt64.max)
        let fitsCache = Double(owners.count * clause.size) <= share * Double(limits.cachedSizeMax)
        try view.snapshot.lookUp(
            under: prefix, owners.indices, fillsCache: fitsCache, owner: { bytes[owners[$0]] }
        ) {
            index, vectors in
            let (place, distance) = (unmeasured[index], clause.distance(to: vectors))
            page.candidates[place].distance = distance
            page.candidates[place].isMatch = matcher.matches(
                page.candidates[place].verdict, distance: distance)
            return true
        }
        // The index is inconsistent.
        for place in unmeasured where page.candidates[place].distance == nil {
            page.disputed.append(page.key(of: page.candidates[place]))
        }
    }
}

extension [UInt8] {
    /// Of an owner.
    fileprivate var position: Position { Position(ownerAt: 0, in: span) }
}
