internal import MartletCausality
internal import MartletEssentials

// What a write does about earlier lives, and what a removal leaves for writes concurrent with it.

extension Object {
    /// Prepares a live key for a write that continues it: supersedes what is hidden, and makes the
    /// running TTLs cover the write. Its spans must be resolved.
    ///
    /// A TTL that has ended is left alone. It would hide the write if a concurrent deletion removed
    /// the longer TTL that has kept the key alive.
    mutating func continueLife(_ write: Write) {
        let life = life
        dropLives(before: life, write)
        for index in entries.indices
        where entries[index].hasDeadline && life.has(entries[index].span) {
            guard entries[index].deadlineMs ?? .max > write.nowMs else { continue }
            entries[index].span.until = max(entries[index].span.until, write.event.stamp)
        }
    }

    /// - Parameter write: nil to leave nothing of them.
    mutating func dropLives(before life: Life, _ write: Write?) {
        guard let cut = life.cut else { return }
        let isKept = write.map { $0.rules.mayRace && cut.wallMs > $0.rules.stableMs } ?? false
        let (ttls, rule) = (isKept ? ttls(of: self.life(containing: cut)) : [], ttlRule)
        let hidesRegisters = winner.map { !life.shows($0.stamp) } ?? false
        var rest = InlineFirst<Entry>()
        for (index, entry) in entries.enumerated() {
            // Without the register that has voided it, a void TTL would count again.
            if life.shows(entry.stamp), !(hidesRegisters && entry.isRegister),
                entry.hasContent || counts(ttlAt: index, rule)
            {
                rest.append(entry)
            } else {
                cover(entry)
                if let ttl = ttls.first(where: { $0.dot == entry.dot }) { rest.append(ttl) }
            }
        }
        if let index = shownIndex, collections?.tables[index].totals.earliestStamp ?? cut <= cut {
            collections?.tables[index].remove(write, keepsMarks: false) { $0.stamp <= cut }
        }
        entries = rest
        settleCounters()
    }

    /// Supersedes the key's value. If another write may be concurrent, it leaves:
    ///
    /// - the TTLs of the last life that has ended, which hide entries of it that arrive later;
    /// - marks of the increments in cells, which their actors may still be adding to;
    /// - after a deletion the running TTL, which a concurrent increment or element would lack.
    mutating func removeValue(_ write: Write, isDeletion: Bool) {
        guard write.rules.mayRace else { return dropEntries() }
        var (kept, cut) = ([Entry](), Timestamp.zero)
        if hasFiniteTTL {
            var (ended, running, next) = (Life.unlimited, Life.unlimited, life(containing: .zero))
            while let until = next.span?.until {
                if !next.hasEnded(nowMs: write.nowMs) {
                    running = next
                } else if until < write.event.stamp {
                    (ended, cut) = (next, until)
                }
                guard until < TTLSpan.end else { break }
                next = life(containing: Timestamp(rawValue: until.rawValue + 1))
            }
            if cut.wallMs > write.rules.stableMs { kept = ttls(of: ended) }
            if isDeletion, running.deadlineMs != nil, mayBeContinued {
                kept = (kept + ttls(of: running)).sorted { $0.dot < $1.dot }
            }
        }
        let marks = collections?.tables.compactMap { $0.marksLeft(by: write, after: cut) } ?? []
        dropEntries()
        entries = InlineFirst(kept)
        collections?.tables = marks
    }

    /// Supersedes the elements of all types but one. Their marks stay, since a concurrent increment
    /// can make its type the shown one again.
    mutating func removeElements(except type: CollectionType?, _ write: Write) {
        guard let tables = collections?.tables,
            tables.indices.contains(where: { tables[$0].type != type })
        else { return }
        collections?.tables = tables.compactMap { table in
            if table.type == type { return table }
            return write.rules.mayRace ? table.marksLeft(by: write, after: .zero) : nil
        }
    }

    /// Every other write to a string brings its own TTL.
    private var mayBeContinued: Bool {
        guard shownIndex == nil, let register = winnerIndex.flatMap({ entries[$0].register })
        else { return true }
        return (try? FixedDecimal(parsing: register)) != nil
    }

    /// Without the content that they share a dot with.
    private func ttls(of life: Life) -> [Entry] {
        let rule = ttlRule
        return entries.indices.filter { counts(ttlAt: $0, rule) && life.has(entries[$0].span) }
            .map { index in
                var ttl = entries[index]
                ttl.dropContent()
                return ttl
            }
    }

    /// Whether it is a tombstone with a TTL that has not ended. No replica may purge it until all
    /// have dropped that, or a new key could inherit it.
    public func hasLeftoverTTL(nowMs: UInt64) -> Bool {
        shownIndex == nil && !entries.contains(where: \.hasContent)
            && entries.contains { $0.deadlineMs ?? 0 > nowMs }
    }

    /// Makes such a tombstone a plain one. Its context keeps the dots, so merges do the same.
    public mutating func dropLeftovers() {
        invariant(!hasValue, "a live key was taken for a tombstone")
        dropEntries()
    }
}
