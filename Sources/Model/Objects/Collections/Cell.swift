internal import MartletCausality
internal import MartletEssentials
internal import MartletHashing

/// What one write event left in a cell. Only its timestamp can change afterwards, and it
/// can take in the runs of retired actors.
struct CellEntry: Sendable, Equatable {
    enum Role: Sendable, Equatable {
        /// An assignment, with the state of each run of increments that it superseded.
        case value([RunMark])
        /// The latest increment of one actor's run. `basis` identifies the other contents of the
        /// cell at that time: while they are unchanged, the entry's result is the cell's value.
        indirect case increment(Run, basis: UInt64)
        /// The TTL of a hash field. It applies while the winning assignment is `subject`.
        indirect case expiry(deadlineMs: UInt64?, subject: UInt64, span: TTLSpan)
        /// The state of each run that a removal has superseded: see `CellTable+Marks.swift`.
        case removal([RunMark])
    }

    var dot: Dot
    var stamp: Timestamp
    var role: Role
    /// The element's place in insertion order, in hashes and sets.
    var order: UInt64 = 0
    /// The value in hashes, lists and HyperLogLogs; for an increment, its result.
    var bytes: [UInt8] = []
    /// The same in sorted sets.
    var score: Double = 0

    /// An entry is identified by its dot and its kind. On disk and on the wire.
    var kind: UInt8 {
        switch role {
        case .value: 0
        case .increment: 1
        case .expiry: 2
        case .removal: 4
        }
    }

    var isValue: Bool { kind == 0 }
    var isContent: Bool { kind <= 1 }
    var isExpiry: Bool { kind == 2 }
    var isRemoval: Bool { kind == 4 }
    var event: WriteEvent { WriteEvent(dot: dot, stamp: stamp) }
    var span: TTLSpan { if case .expiry(_, _, let span) = role { span } else { .implicit } }
    var run: Run? { if case .increment(let run, _) = role { run } else { nil } }
    var marks: [RunMark] {
        switch role {
        case .value(let marks), .removal(let marks): marks
        case .increment, .expiry: []
        }
    }
    /// A hash of the dot and the kind. It is stored in other entries: never change it.
    var identity: UInt64 { dot.fingerprint(salt: UInt64(kind)) }

    func precedes(_ other: CellEntry) -> Bool { (dot, kind) < (other.dot, other.kind) }
    func isEarlier(than other: CellEntry) -> Bool { (stamp, dot) < (other.stamp, other.dot) }
}

/// Consecutive increments of one element by one actor.
struct Run: Sendable, Equatable {
    /// The counter of the first increment's dot.
    var start: UInt64
    /// Their sum in a hash.
    var amount = Amount.integer(0)
    /// Their sum in a sorted set. Always finite.
    var score: Double = 0
}

/// The state of a run at `dot`, up to which an assignment or a removal has superseded it.
struct RunMark: Sendable, Equatable {
    var dot: Dot
    var run: Run
}

/// One element of a collection: its name and the entries that no write has superseded.
///
/// Invariant: `entries` is sorted by dot and kind, without repetition.
struct Cell: Sendable, Equatable {
    /// Cells sort by this and then by name. It is the name's hash, and thus the scan order, except
    /// in lists and streams, where it is the first word of the name.
    let key: UInt64
    /// A field, a member or a list position; empty in a HyperLogLog.
    let name: [UInt8]
    var entries = InlineFirst<CellEntry>()

    init(name: [UInt8], type: CollectionType) {
        self.init(name: name, key: Self.key(of: name.span, in: type))
    }

    init(name: [UInt8], key: UInt64) {
        self.name = name
        self.key = key
    }

    static func key(of name: Span<UInt8>, in type: CollectionType) -> UInt64 {
        guard type.isOrderedByName else { return xxh3(name) }
        var key: UInt64 = 0
        for index in 0..<8 { key = key << 8 | UInt64(index < name.count ? name[index] : 0) }
        return key
    }

    func precedes(_ other: Cell) -> Bool {
        key == other.key ? name.lexicographicallyPrecedes(other.name) : key < other.key
    }

    /// False if only marks are left, or a TTL that was set concurrently with the field's removal.
    var hasContent: Bool { entries.contains(where: \.isContent) }

    var order: UInt64 { entries.lazy.filter(\.isContent).map(\.order).min() ?? 0 }

    /// The latest assignment.
    var winner: CellEntry? { entries.lazy.filter(\.isValue).max { $0.isEarlier(than: $1) } }

    /// The longest TTL of the field's last life.
    var deadlineMs: UInt64? {
        let life = life
        return (life.cut == nil ? life : withoutEarlierLives?.life ?? life).deadlineMs
    }

    func isLive(nowMs: UInt64) -> Bool { hasContent && deadlineMs.map { $0 > nowMs } ?? true }

    /// The value of a hash field or list element. Increments do not count into text.
    var bytes: [UInt8] {
        if entries.count > 1, let shown = withoutEarlierLives { return shown.bytes }
        if let entry = decisive { return entry.bytes }
        let base = winner?.bytes ?? FixedDecimal.zero.text
        guard var sum = try? FixedDecimal(parsing: base) else { return base }
        forEachRun { _, run, superseded in
            let rest = run.amount.decimal.saturatingDifference(superseded.amount.decimal)
            sum = sum.saturatingSum(rest)
        }
        return sum.text
    }

    var score: Double {
        if let entry = decisive { return entry.score }
        var sum = winner?.score ?? 0
        forEachRun { _, run, superseded in sum += run.score - superseded.score }
        return sum.isNaN ? winner?.score ?? 0 : sum
    }

    /// The sum of the identities of all entries that the value depends on.
    var contentIdentity: UInt64 { entries.reduce(0) { $1.isExpiry ? $0 : $0 &+ $1.identity } }

    /// For each actor, the latest state of its increments that was superseded.
    var marks: [RunMark] {
        var marks: [RunMark] = []
        entries.forEach { for mark in $0.marks { marks.note(mark) } }
        return marks
    }

    /// The entry that holds the cell's value; nil if concurrent increments must be added up.
    private var decisive: CellEntry? {
        if entries.count == 1, entries[0].isValue { return entries[0] }
        guard entries.contains(where: { $0.run != nil }) else { return winner }
        let all = contentIdentity
        return entries.first { entry in
            guard case .increment(_, let basis) = entry.role else { return false }
            return basis == all &- entry.identity
        }
    }

    /// Visits each run with its superseded part, in dot order, so that all replicas round alike.
    func forEachRun(_ body: (CellEntry, Run, _ superseded: Run) -> Void) {
        let marks = marks
        for entry in entries {
            guard let run = entry.run else { continue }
            // An earlier state of a run can return after the context has forgotten its dot.
            let latest = entries.last {
                $0.dot.actor == entry.dot.actor && $0.run?.start == run.start
            }
            guard latest?.dot == entry.dot else { continue }
            let mark = marks.first { $0.dot.actor == entry.dot.actor && $0.run.start == run.start }
            body(entry, run, mark?.run ?? Run(start: run.start))
        }
    }
}

extension [RunMark] {
    /// Keeps the later mark of each actor, ascending by actor.
    mutating func note(_ mark: RunMark) {
        let index = firstIndex { mark.dot.actor <= $0.dot.actor } ?? count
        if index == count || self[index].dot.actor != mark.dot.actor {
            insert(mark, at: index)
        } else if self[index].dot < mark.dot {
            self[index] = mark
        }
    }
}
