internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletPlacement

/// One replica's copy of a partition's log: a Paxos acceptor, and how far it has applied the log.
///
/// Invariants: `accepted <= promised`; `base <= applied <= commit <= last`; the entries are a part
/// of the log of `accepted`'s leader; only committed entries are applied.
struct LogReplica: Sendable {
    private enum Progress { case waiting, applying, applied }

    private struct Slot: Sendable {
        var entry: LogEntry
        /// When this node took it; 0 if the write may be much older than that.
        let sinceNs: UInt64
        var progress = Progress.waiting
    }

    /// More than a leader lets a log grow, so entries further apart are not of one log.
    private static let spanMax: UInt64 = 1 << 20

    private(set) var positions: ClosedRange<Position>
    private(set) var promised = LogBallot.none
    private(set) var accepted = LogBallot.none
    /// The index before the first entry.
    private(set) var base: UInt64 = 0
    private(set) var commit: UInt64 = 0
    private(set) var applied: UInt64 = 0
    /// `takeDue` has returned the entries up to here.
    private var started: UInt64 = 0
    private var slots: [Slot] = []
    private(set) var bytes = 0
    /// See `LogMessage.Append.settledEpoch`.
    var settledEpoch: UInt64 = 0

    init(_ positions: ClosedRange<Position>) { self.positions = positions }

    var last: UInt64 { base + UInt64(slots.count) }
    var count: Int { slots.count }

    func entries(after index: UInt64) -> [LogEntry] {
        invariant(base <= index && index <= last, "the index is outside the log")
        return slots[Int(index - base)...].map(\.entry)
    }

    /// The keys of its writes; some more than once.
    var writtenKeys: [PeerKey] {
        slots.compactMap { if case .write(let key, _) = $0.entry { key } else { nil } }
    }

    /// Whether an entry with a key matches. The second argument is `Slot.sinceNs`.
    func contains(where isWanted: (LogEntry, UInt64) -> Bool) -> Bool {
        slots.contains { $0.entry.key != nil && isWanted($0.entry, $0.sinceNs) }
    }

    /// Whether every write is applied, and every intent is followed by one.
    var isSettled: Bool {
        var prepared: [PeerKey] = []
        for slot in slots {
            if case .intent(let key, _) = slot.entry { prepared.append(key) }
            guard case .write(let key, _) = slot.entry else { continue }
            guard slot.progress == .applied else { return false }
            prepared.removeAll { $0 == key }
        }
        return prepared.isEmpty
    }

    // MARK: Accepting

    mutating func promise(_ ballot: LogBallot, _ context: inout ShardContext) {
        invariant(ballot >= promised, "a promise was broken")
        guard ballot > promised else { return }
        promised = ballot
        storeHeader(&context)
    }

    /// Replaces the log by an empty one of a later ballot.
    mutating func restart(under ballot: LogBallot, _ context: inout ShardContext) {
        invariant(ballot >= promised && ballot > accepted, "a promise was broken")
        clear(&context)
        (promised, accepted) = (ballot, ballot)
        storeHeader(&context)
    }

    /// Deletes the entries, and keeps the ballots.
    mutating func clear(_ context: inout ShardContext) {
        drop(through: last, &context)
        (base, commit, applied, started, settledEpoch) = (0, 0, 0, 0, 0)
    }

    mutating func append(_ entry: LogEntry, sinceNs: UInt64, _ context: inout ShardContext) {
        slots.append(Slot(entry: entry, sinceNs: sinceNs))
        if case .intent(_, let id) = entry { context.preparedWrites[id.driver, default: 0] += 1 }
        bytes += entry.size
        if let change = LogRecords.put(.init(index: last, ballot: accepted, entry: entry)) {
            context.write(change)
        }
    }

    /// Removes entries that a majority has applied, whether or not this replica has them.
    mutating func drop(through index: UInt64, _ context: inout ShardContext) {
        guard index > base else { return }
        if index > applied { context.logSkips[accepted.node, default: 0] += 1 }
        let count = Int(min(index, last) - base)
        for offset in 0..<count {
            let entry = slots[offset].entry
            bytes -= entry.size
            if let change = LogRecords.delete(entry, at: base + UInt64(offset) + 1) {
                context.write(change)
            }
        }
        slots.removeFirst(count)
        (base, commit, started) = (index, max(commit, index), max(started, index))
        applied = max(applied, index)
        advanceApplied()
    }

    private func storeHeader(_ context: inout ShardContext) {
        context.write(
            LogRecords.put(.init(positions: positions, promised: promised, accepted: accepted)))
    }

    // MARK: Applying

    mutating func commit(through index: UInt64) { commit = max(commit, min(index, last)) }

    /// The next committed write to apply. Report the outcome to `finish`.
    mutating func takeDue() -> (index: UInt64, key: PeerKey, record: [UInt8])? {
        while started < commit {
            let offset = Int(started - base)
            started += 1
            guard slots[offset].progress == .waiting else { continue }
            guard case .write(let key, let record) = slots[offset].entry else {
                slots[offset].progress = .applied
                advanceApplied()
                continue
            }
            slots[offset].progress = .applying
            return (started, key, record)
        }
        return nil
    }

    /// Returns false if the entry has left the log meanwhile.
    mutating func finish(_ index: UInt64, of ballot: LogBallot, isApplied: Bool) -> Bool {
        guard ballot == accepted, index > base, index <= commit else { return false }
        let offset = Int(index - base - 1)
        if slots[offset].progress != .applied {
            slots[offset].progress = isApplied ? .applied : .waiting
        }
        advanceApplied()
        return true
    }

    /// Makes `takeDue` return the entries again that could not be applied.
    mutating func retry() {
        started = applied
        checkInvariants()
    }

    /// Has the key's applied writes applied again. Returns the last one's index, if there is any.
    mutating func reapply(_ key: PeerKey) -> UInt64? {
        var lastIndex: UInt64?
        for offset in slots.indices where slots[offset].progress == .applied {
            guard case .write(key, _) = slots[offset].entry else { continue }
            slots[offset].progress = .waiting
            applied = min(applied, base + UInt64(offset))
            lastIndex = base + UInt64(offset) + 1
        }
        retry()
        return lastIndex
    }

    private mutating func advanceApplied() {
        while applied < commit, slots[Int(applied - base)].progress == .applied { applied += 1 }
        started = max(started, applied)
        checkInvariants()
    }

    private func checkInvariants() {
        invariant(base <= applied && applied <= started, "the applied index is out of range")
        invariant(started <= commit, "an uncommitted entry is being applied")
        invariant(commit - base <= slots.count, "the commit index is past the end of the log")
        invariant(slots.isEmpty == (bytes == 0), "the log's size does not match its entries")
    }

    // MARK: Startup and splits

    /// - Parameter found: the entries of this partition, ascending.
    mutating func restore(
        _ header: LogRecords.Header, _ found: [LogRecords.Entry], _ context: inout ShardContext
    ) {
        (promised, accepted) = (header.promised, header.accepted)
        let end = found.last { $0.ballot == accepted }?.index ?? 0
        for one in found {
            guard one.ballot == accepted, one.index > last, end - one.index < Self.spanMax else {
                if let change = LogRecords.delete(one.entry, at: one.index) {
                    context.write(change)
                }
                continue
            }
            if slots.isEmpty { base = one.index - 1 }
            while last < one.index {
                let entry = last + 1 == one.index ? one.entry : .empty
                slots.append(Slot(entry: entry, sinceNs: 0))
                bytes += entry.size
            }
        }
        (commit, applied, started) = (base, base, base)
    }

    /// Keeps the indices, and only the entries of these positions.
    mutating func narrow(to part: ClosedRange<Position>) {
        positions = part
        for offset in slots.indices {
            guard let key = slots[offset].entry.key,
                !part.contains(Position(rawValue: key.position))
            else { continue }
            slots[offset].entry = .empty
            if slots[offset].progress == .applying { slots[offset].progress = .waiting }
        }
        bytes = slots.reduce(0) { $0 + $1.entry.size }
        retry()
    }
}
