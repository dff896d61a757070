internal import MartletCausality
internal import MartletCommands
internal import MartletEssentials
internal import MartletObjects
internal import MartletRecords

/// The results of workers, until their commands and writes have used them.
///
/// Invariant: a lookup returns only what the caller would compute itself, except that a write's
/// timestamp and clock are those of the worker's start, as in a transaction.
struct PrecomputedResults: Sendable {
    /// Enough for a command's quorum read, or a write's load.
    static let keptNs: UInt64 = 2_000_000_000

    private struct Entry: Sendable {
        var result: Precomputed
        /// The commands up to this one may have waited for it.
        let sequence: UInt64
        /// 0 once it has been used.
        var untilNs: UInt64
    }

    private var entries: [Entry] = []
    /// The replies without a write, and the objects, that the loop has not had to compute.
    private(set) var usedCount = 0

    @inline(__always) var isEmpty: Bool { entries.isEmpty }

    mutating func add(_ result: Precomputed, after sequence: UInt64, _ now: Now) {
        entries.append(
            Entry(result: result, sequence: sequence, untilNs: now.monotonicNs + Self.keptNs))
    }

    /// Whether a worker would add nothing. A command gets one try, however often its key changes.
    func contains(
        _ subject: Precomputed.Subject, on key: ObjectKey, base: UInt64, sequence: UInt64
    ) -> Bool {
        entries.contains {
            $0.result.key == key && ($0.result.base == base || sequence <= $0.sequence)
                && $0.result.subject == subject
        }
    }

    @inline(never)
    mutating func outcome(
        of operation: Operation, on object: Object, _ key: ObjectKey, nowMs: UInt64
    )
        -> Outcome?
    {
        guard let index = index(of: .command(operation), on: key, base: object.fingerprint),
            case let thenMs = entries[index].result.nowMs,
            !object.hasExpired(afterMs: min(thenMs, nowMs), untilMs: max(thenMs, nowMs))
        else { return nil }
        entries[index].untilNs = 0
        if let outcome = entries[index].result.outcome, outcome.mutation == nil { usedCount += 1 }
        return entries[index].result.outcome
    }

    /// The object after a write under `dot`, and the write's record.
    fileprivate mutating func take(
        _ mutation: Mutation, dot: Dot, on object: Object, _ key: ObjectKey,
        where isRecent: (Timestamp, _ startedNs: UInt64) -> Bool
    ) -> (object: Object, record: [UInt8])? {
        let index = entries.lastIndex { entry in
            // `outcome` has just accepted it.
            guard entry.untilNs == 0, entry.result.key == key, let event = entry.result.event
            else { return false }
            return entry.result.base == object.fingerprint && event.dot == dot
                && isRecent(event.stamp, entry.result.startedNs)
                && entry.result.outcome?.mutation == mutation
        }
        guard let index, let record = entries[index].result.record, let new = takeObject(at: index)
        else { return nil }
        return (new, record)
    }

    /// The object that a peer's record stands for.
    @inline(never)
    mutating func takeObject(of record: [UInt8], on key: ObjectKey) -> Object? {
        index(of: .record(record), on: key, base: nil).flatMap { takeObject(at: $0) }
    }

    private mutating func takeObject(at index: Int) -> Object? {
        entries[index].untilNs = 0
        guard let object = entries[index].result.object.take(), !object.isCorrupt else {
            return nil
        }
        usedCount += 1
        return object
    }

    private func index(of subject: Precomputed.Subject, on key: ObjectKey, base: UInt64?) -> Int? {
        entries.lastIndex {
            $0.result.key == key && $0.result.base == base ?? $0.result.base
                && $0.result.subject == subject
        }
    }

    /// A result has an allocation for each element, so a worker frees it.
    mutating func tick(nowNs: UInt64, into effects: inout [ShardEffect]) {
        guard entries.contains(where: { $0.untilNs <= nowNs }) else { return }
        let expired = Locked(entries.filter { $0.untilNs <= nowNs })
        entries.removeAll { $0.untilNs <= nowNs }
        let work = BulkWork.readPages(
            {
                expired.update { $0 = [] }
                return .released
            }, otherwise: .released)
        effects.append(.bulk(work, after: .none))
    }
}

extension ShardContext {
    /// What a worker has made of this write, unless a flush or a purge may cover its timestamp.
    @inline(never)
    mutating func takePrecomputed(
        _ mutation: Mutation, dot: Dot, on object: Object, _ key: ObjectKey
    ) -> (object: Object, record: [UInt8])? {
        let (flushStamp, ageNsMax) = (routing.flushStamp, settings.purgeRestNs / 2)
        let (stampLimit, nowNs) = (clock.stampLimit(now), now.monotonicNs)
        return precomputed.take(mutation, dot: dot, on: object, key) { stamp, startedNs in
            flushStamp < stamp && stamp <= stampLimit && nowNs < startedNs + ageNsMax
        }
    }
}
