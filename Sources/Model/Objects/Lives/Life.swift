internal import MartletCausality

// A key expires without an event, so a replica that has not seen the TTL, or has purged the key,
// can write it again. A merge must then keep the new entries and not show the old ones. It cannot
// drop the old ones either, because a longer TTL may still arrive.
//
// So a merge keeps everything, and timestamps decide what is shown. Each TTL has a *span* of
// timestamps. Overlapping spans form a *life*, which has their longest deadline. An entry belongs
// to the first life that does not end before it, and a key shows only its last life with content.
// All of this is a function of the entries: it reads no clock.

/// The timestamps of the entries that a TTL applies to.
struct TTLSpan: Sendable, Equatable {
    var since: Timestamp
    var until: Timestamp

    /// Stands for "no span is stored". Such a TTL covers its whole record, as all do at level 4.
    static let implicit = TTLSpan(since: .zero, until: .zero)
    static let end = Timestamp(rawValue: .max)

    var isImplicit: Bool { until == .zero }

    /// Part of digests: never change the mixing.
    var fingerprint: UInt64 { since.rawValue &* 0x9E37_79B9_7F4A_7C15 &+ until.rawValue &* 67 }

    /// What two copies of one TTL merge to.
    func widened(by other: TTLSpan) -> TTLSpan {
        guard !isImplicit, !other.isImplicit else { return .implicit }
        return TTLSpan(since: min(since, other.since), until: max(until, other.until))
    }
}

extension TTLSpan {
    /// - Parameters:
    ///   - deadlineMs: nil for a TTL that never ends.
    ///   - latest: the last entry that it must cover. Timestamps can be ahead of the clock.
    init(since: Timestamp, deadlineMs: UInt64?, covering latest: Timestamp) {
        guard let deadlineMs, deadlineMs <= Self.end.wallMs else {
            self.init(since: since, until: Self.end)
            return
        }
        let last = Timestamp(rawValue: Timestamp(wallMs: max(1, deadlineMs)).rawValue - 1)
        self.init(since: since, until: max(last, latest))
    }
}

/// One period in which a key, or a field of a hash, has existed.
struct Life: Sendable, Equatable {
    /// The end of the life before it. Entries up to here are hidden.
    private(set) var cut: Timestamp?
    /// Nil for the life after all spans, which has no TTL.
    private(set) var span: TTLSpan?
    /// Milliseconds since 1970; nil for never.
    private(set) var deadlineMs: UInt64?

    /// Of a key without a TTL.
    static let unlimited = Life()

    private init() {}

    /// The life that an entry with this timestamp belongs to.
    ///
    /// - Parameter ttl: the span and deadline of an entry; nil if it has no TTL that counts.
    @inline(__always)
    init(
        containing stamp: Timestamp, among entries: Range<Int>,
        _ ttl: (Int) -> (span: TTLSpan, deadlineMs: UInt64?)?
    ) {
        while true {
            // The TTL that starts first, and then all that overlap, until the span stops growing.
            (span, deadlineMs) = (nil, nil)
            for index in entries {
                guard let next = ttl(index), shows(next.span.since),
                    next.span.since < span?.since ?? TTLSpan.end
                else { continue }
                (span, deadlineMs) = (next.span, next.deadlineMs)
            }
            guard var joined = span else { return }
            repeat {
                span = joined
                for index in entries {
                    guard let next = ttl(index), shows(next.span.since),
                        next.span.since <= joined.until
                    else { continue }
                    joined.until = max(joined.until, next.span.until)
                    deadlineMs = deadlineMs.flatMap { ms in next.deadlineMs.map { max(ms, $0) } }
                }
            } while span != joined
            if stamp <= joined.until { return }
            cut = joined.until
        }
    }

    /// Whether the timestamp is later than all earlier lives.
    @inline(__always)
    func shows(_ stamp: Timestamp) -> Bool { cut.map { stamp > $0 } ?? true }

    /// Whether a TTL with this span is one of its own.
    func has(_ other: TTLSpan) -> Bool {
        span.map { $0.since <= other.since && other.since <= $0.until } ?? false
    }

    func hasEnded(nowMs: UInt64) -> Bool { deadlineMs.map { $0 <= nowMs } ?? false }
}
