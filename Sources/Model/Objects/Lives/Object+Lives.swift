internal import MartletCausality
internal import MartletEssentials

// The lives of a key: see `Life`.

extension Object {
    /// Without a finite TTL a key has one life, which hides nothing.
    @inline(__always)
    var hasFiniteTTL: Bool {
        for index in entries.indices { if case .at = entries[index].deadline { return true } }
        return false
    }

    /// The last life with content.
    @inline(__always)
    var life: Life { hasFiniteTTL ? life(containing: lifeStamp) : .unlimited }

    /// A timestamp in that life.
    private var lifeStamp: Timestamp {
        if let index = shownIndex, let collections {
            let totals = collections.tables[index].totals
            return life(containing: totals.latestStamp).shows(totals.earliestStamp)
                ? totals.latestStamp : collections.latestContent(ofTableAt: index)
        }
        // Registers that have lost have no say, since a lifted winner may be older than they are.
        var latest = winnerIndex.map { entries[$0].stamp } ?? .zero
        for index in entries.indices where entries[index].isShare {
            latest = max(latest, entries[index].stamp)
        }
        return latest
    }

    func life(containing stamp: Timestamp) -> Life {
        let rule = ttlRule
        return Life(containing: stamp, among: entries.indices) { index in
            guard counts(ttlAt: index, rule) else { return nil }
            return (entries[index].effectiveSpan, entries[index].deadlineMs)
        }
    }

    // MARK: Which TTLs count

    enum TTLRule {
        /// The TTLs of hidden strings are void.
        case collection
        /// Has the index of the best register that is no `SET NX`, which voids earlier TTLs.
        case string(overwrite: Int?)
    }

    var ttlRule: TTLRule {
        if shownIndex != nil { return .collection }
        var best: Int?
        for index in entries.indices where entries[index].isRegister {
            guard !entries[index].isConditional else { continue }
            if best.map({ entries[index].wins(over: entries[$0]) }) ?? true { best = index }
        }
        return .string(overwrite: best)
    }

    /// An overwrite would have superseded a TTL from before it, had its coordinator seen that.
    func counts(ttlAt index: Int, _ rule: TTLRule) -> Bool {
        guard entries[index].hasDeadline else { return false }
        switch rule {
        case .collection: return !entries[index].hasContent
        case .string(nil), .string(index): return true
        case .string(let overwrite?):
            return entries[index].isRegister
                ? entries[index].wins(over: entries[overwrite])
                : !entries[overwrite].isLater(than: entries[index])
        }
    }

    // MARK: Implicit spans

    /// Gives each TTL the span that its record implies, which adding an entry would change.
    mutating func resolveImplicitSpans() {
        let latest = latestHeadStamp
        for index in entries.indices
        where entries[index].hasDeadline && entries[index].span.isImplicit {
            entries[index].span = entries[index].impliedSpan(latest: latest)
        }
    }

    /// The inverse. It makes equal objects have equal bytes, and most of them those of level 4.
    mutating func omitImplicitSpans() {
        let latest = latestHeadStamp
        for index in entries.indices where !entries[index].span.isImplicit {
            guard entries[index].span == entries[index].impliedSpan(latest: latest) else {
                continue
            }
            entries[index].span = .implicit
        }
    }

    /// No cell is later than the type entries. Unlike `latestStamp`, all replicas agree on it.
    private var latestHeadStamp: Timestamp {
        var latest = Timestamp.zero
        for index in entries.indices { latest = max(latest, entries[index].stamp) }
        guard let tables = collections?.tables else { return latest }
        for index in tables.indices {
            for event in tables[index].typeEntries { latest = max(latest, event.stamp) }
        }
        return latest
    }
}

extension Entry {
    fileprivate func impliedSpan(latest: Timestamp) -> TTLSpan {
        TTLSpan(since: hasContent ? stamp : .zero, deadlineMs: deadlineMs, covering: latest)
    }

    /// Within one record, covering all its entries is the same as never ending.
    var effectiveSpan: TTLSpan { span.isImplicit ? impliedSpan(latest: TTLSpan.end) : span }
}
