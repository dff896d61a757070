internal import MartletObjects
internal import MartletPlacement

/// How many keys one vnode has in each database: a count of the disk, and the changes since.
struct VnodeKeys: Sendable {
    private struct Tally: Sendable {
        /// The change in live keys since startup or the last flush. Expired keys count until swept.
        var change = 0
        /// The keys before that, once the disk has been counted.
        var before = 0
        var deadlines: ExpiryHistogram
        /// During a count: `change` at its start, and the expiry changes since.
        var recount: (change: Int, deadlines: ExpiryHistogram)?

        mutating func noteDeadline(_ change: Int, at deadlineMs: UInt64) {
            deadlines.add(change, at: deadlineMs)
            recount?.deadlines.add(change, at: deadlineMs)
        }
    }

    /// By database, up to the last one in use.
    private var tallies: [Tally] = []
    /// Includes every database that has a value, if `isCounted`.
    private var databases = DatabaseSet()
    private(set) var isCounted: Bool
    /// Whether the counts are an even share of a split partition's.
    private(set) var isGuessed = false
    private var isRecounting = false

    /// - Parameter isEmpty: whether the vnode is known to have no keys, and so needs no count.
    init(isEmpty: Bool) { isCounted = isEmpty }

    var change: Int { tallies.reduce(0) { $0 + $1.change } }

    /// Also true if no count is running.
    var hasChangedDuringCount: Bool {
        !isRecounting || tallies.contains { $0.recount?.change != $0.change }
    }

    func mayHaveKeys(in database: Database) -> Bool { !isCounted || databases.contains(database) }

    private mutating func extend(to count: Int, nowMs: UInt64) {
        while tallies.count < count {
            let empty = ExpiryHistogram(nowMs: nowMs)
            tallies.append(Tally(deadlines: empty, recount: isRecounting ? (0, empty) : nil))
        }
    }

    mutating func note(from old: Lifetime, to new: Lifetime, in database: Database, nowMs: UInt64) {
        guard database != .system else { return }
        let index = database.index
        extend(to: index + 1, nowMs: nowMs)
        databases.insert(database)
        tallies[index].change += (new == .over ? 0 : 1) - (old == .over ? 0 : 1)
        if case .until(let deadlineMs) = old { tallies[index].noteDeadline(-1, at: deadlineMs) }
        if case .until(let deadlineMs) = new { tallies[index].noteDeadline(1, at: deadlineMs) }
    }

    mutating func beginCount(nowMs: UInt64) {
        isRecounting = true
        for index in tallies.indices {
            tallies[index].recount = (tallies[index].change, ExpiryHistogram(nowMs: nowMs))
        }
    }

    mutating func finishCount(_ found: KeyCensus, nowMs: UInt64) {
        // The partition was dropped or split during the count.
        guard isRecounting else { return }
        extend(to: found.tallies.count, nowMs: nowMs)
        for index in tallies.indices {
            guard let meanwhile = tallies[index].recount.take() else {
                fatalError("a database was left out of a count")
            }
            let read = index < found.tallies.count ? found.tallies[index] : nil
            tallies[index].before = (read?.live ?? 0) - meanwhile.change
            tallies[index].deadlines = read?.deadlines ?? ExpiryHistogram(nowMs: nowMs)
            tallies[index].deadlines.add(meanwhile.deadlines)
        }
        databases.formUnion(found.databases)
        (isCounted, isGuessed, isRecounting) = (true, false, false)
    }

    /// One of `count` even shares.
    func share(_ place: Int, of count: Int) -> VnodeKeys {
        var part = self
        part.tallies = tallies.map {
            Tally(
                change: $0.change.share(place, of: count),
                before: $0.before.share(place, of: count),
                deadlines: $0.deadlines.share(place, of: count))
        }
        (part.isGuessed, part.isRecounting) = (true, false)
        return part
    }

    func add(to count: inout KeyCount, nowMs: UInt64) {
        if isCounted { count.partitionsCounted += 1 }
        for (index, tally) in tallies.enumerated() {
            let sums = tally.deadlines.sums(nowMs: nowMs)
            // Bounded, so that the sum over all partitions cannot overflow.
            let leftMs = Int(min(max(sums.leftMs, -0x1p48), 0x1p48))
            count.add(
                KeyCount.Tally(
                    counted: tally.before, expired: sums.expired, expiring: sums.expiring,
                    leftMs: leftMs, change: tally.change), at: index)
        }
    }
}
