internal import MartletCausality
internal import MartletEssentials

// The lives of a hash field: see `Life`.

extension Cell {
    var hasTTL: Bool { entries.contains(where: \.isExpiry) }

    /// Whether a TTL of it has a span that is stored.
    var hasSpans: Bool { entries.contains { !$0.span.isImplicit } }

    /// The last life with content. A TTL counts if it was set for the winning assignment, or has
    /// ended before that.
    var life: Life {
        guard hasTTL else { return .unlimited }
        var (latest, winner) = (
            Timestamp.zero, (stamp: Timestamp, dot: Dot, identity: UInt64)?.none
        )
        entries.forEach { entry in
            if entry.isContent { latest = max(latest, entry.stamp) }
            if entry.isValue, winner.map({ ($0.stamp, $0.dot) < (entry.stamp, entry.dot) }) ?? true
            {
                winner = (entry.stamp, entry.dot, entry.identity)
            }
        }
        var counted = InlineFirst<(span: TTLSpan, deadlineMs: UInt64?)>()
        entries.forEach { entry in
            guard case .expiry(let deadlineMs, let subject, var span) = entry.role else { return }
            if span.isImplicit { span.until = TTLSpan.end }
            if subject == winner?.identity ?? 0 || span.until < winner?.stamp ?? .zero {
                counted.append((span, deadlineMs))
            }
        }
        return Life(containing: latest, among: counted.indices) { counted[$0] }
    }
    /// The cell without its earlier lives; nil if it has none.
    var withoutEarlierLives: Cell? {
        guard hasSpans, life.cut != nil else { return nil }
        var cell = self
        cell.dropEarlierLives(nil)
        return cell
    }

    /// - Parameter write: see `remove`.
    mutating func dropEarlierLives(_ write: Write?) {
        // Without the old winner, the TTLs that were set for another count.
        while let cut = life.cut {
            remove(write) { $0.stamp <= cut || !$0.span.isImplicit && $0.span.until <= cut }
        }
    }

    /// Makes the running TTLs cover an increment that is about to be added, and no others.
    mutating func extendSpans(to write: Write) {
        if write.rules.hasSpans { resolveImplicitSpans() }
        for index in entries.indices {
            guard case .expiry(let deadlineMs, let subject, var span) = entries[index].role,
                !span.isImplicit, deadlineMs ?? .max > write.nowMs
            else { continue }
            span.until = max(span.until, write.event.stamp)
            entries[index].role = .expiry(deadlineMs: deadlineMs, subject: subject, span: span)
        }
    }

    /// See `Object.resolveImplicitSpans`.
    mutating func resolveImplicitSpans() {
        updateSpans { span, implied in if span.isImplicit { span = implied } }
    }

    mutating func omitImplicitSpans() {
        updateSpans { span, implied in if span == implied { span = .implicit } }
    }

    mutating func updateSpans(_ update: (inout TTLSpan, _ implied: TTLSpan) -> Void) {
        let latest = entries.reduce(Timestamp.zero) { max($0, $1.stamp) }
        for index in entries.indices {
            guard case .expiry(let deadlineMs, let subject, var span) = entries[index].role else {
                continue
            }
            update(&span, TTLSpan(since: .zero, deadlineMs: deadlineMs, covering: latest))
            entries[index].role = .expiry(deadlineMs: deadlineMs, subject: subject, span: span)
        }
    }
}
