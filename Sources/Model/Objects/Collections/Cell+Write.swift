public import MartletCausality
internal import MartletEssentials

/// The dot and timestamp of a write.
public struct WriteEvent: Sendable, Equatable {
    public let dot: Dot
    public let stamp: Timestamp
}

/// A write to the cell of a hash, set, sorted set or stream.
protocol CellEdit {
    var name: [UInt8] { get }
    /// - Parameter order: the place in insertion order, should the element be new.
    func apply(to cell: inout Cell, _ event: WriteEvent, order: UInt64)
}

extension HashEdit: CellEdit {
    var name: [UInt8] {
        switch self {
        case .set(let name, _, _), .increment(let name, _, _), .setDeadline(let name, _),
            .remove(let name):
            name
        }
    }

    func apply(to cell: inout Cell, _ event: WriteEvent, order: UInt64) {
        let order = cell.hasContent ? cell.order : order
        switch self {
        case .set(_, let value, let change):
            let deadlineMs: UInt64? =
                switch change {
                case .keep: cell.deadlineMs
                case .remove: nil
                case .set(let deadlineMs): deadlineMs
                }
            cell.assign(bytes: value, order: order, event)
            if let deadlineMs { cell.setDeadline(deadlineMs, event) }
        case .increment(_, let amount, let result):
            var run = cell.run(continuedBy: event)
            guard let total = run.amount.adding(amount) else {
                return Self.set(name, value: result, deadline: .keep)
                    .apply(to: &cell, event, order: order)
            }
            run.amount = total
            cell.increment(run, bytes: result, order: order, event)
        case .setDeadline(_, let deadlineMs):
            if cell.hasContent { cell.setDeadline(deadlineMs, event) }
        case .remove: cell.entries.removeAll()
        }
    }
}

extension SetEdit: CellEdit {
    var name: [UInt8] {
        switch self {
        case .add(let name), .remove(let name): name
        }
    }

    func apply(to cell: inout Cell, _ event: WriteEvent, order: UInt64) {
        switch self {
        case .add: cell.assign(order: cell.hasContent ? cell.order : order, event)
        case .remove: cell.entries.removeAll()
        }
    }
}

extension SortedSetEdit: CellEdit {
    var name: [UInt8] {
        switch self {
        case .set(let name, _), .increment(let name, _), .remove(let name): name
        }
    }

    func apply(to cell: inout Cell, _ event: WriteEvent, order: UInt64) {
        switch self {
        case .set(_, let score):
            invariant(!score.isNaN, "a score is NaN")
            cell.assign(score: score, event)
        case .increment(_, let amount):
            let result = cell.hasContent ? cell.score + amount : amount
            invariant(!result.isNaN, "a score is NaN")
            var run = cell.run(continuedBy: event)
            run.score += amount
            guard run.score.isFinite else { return cell.assign(score: result, event) }
            cell.increment(run, score: result, event)
        case .remove: cell.entries.removeAll()
        }
    }
}

extension Cell {
    /// An assignment keeps the marks of this many actors, the newest. Without its mark, a run that
    /// is continued concurrently counts in full.
    static let marksMax = 16

    /// Supersedes all entries.
    mutating func assign(
        bytes: [UInt8] = [], score: Double = 0, order: UInt64 = 0, _ event: WriteEvent
    ) {
        var marks = marks
        for entry in entries {
            if let run = entry.run { marks.note(RunMark(dot: entry.dot, run: run)) }
        }
        // This actor's next increment starts a new run.
        marks.removeAll { $0.dot.actor == event.dot.actor }
        if marks.count > Self.marksMax {
            marks.sort { $0.dot.actor.epochMs > $1.dot.actor.epochMs }
            marks = marks.prefix(Self.marksMax).sorted { $0.dot < $1.dot }
        }
        entries.removeAll()
        insert(.value(marks), bytes: bytes, score: score, order: order, event)
    }

    fileprivate func run(continuedBy event: WriteEvent) -> Run {
        let own = entries.last { $0.dot.actor == event.dot.actor && $0.run != nil }
        return own?.run ?? Run(start: event.dot.counter)
    }

    /// Supersedes only the previous state of `run`.
    fileprivate mutating func increment(
        _ run: Run, bytes: [UInt8] = [], score: Double = 0, order: UInt64 = 0, _ event: WriteEvent
    ) {
        entries.removeAll { $0.dot.actor == event.dot.actor && $0.run?.start == run.start }
        let role = CellEntry.Role.increment(run, basis: contentIdentity)
        insert(role, bytes: bytes, score: score, order: order, event)
    }

    /// Supersedes only TTLs.
    fileprivate mutating func setDeadline(_ deadlineMs: UInt64?, _ event: WriteEvent) {
        entries.removeAll(where: \.isExpiry)
        let deadlineMs = deadlineMs.map { min(max($0, 1), UInt64(Int64.max)) }
        let role = CellEntry.Role.expiry(deadlineMs: deadlineMs, subject: winner?.identity ?? 0)
        insert(role, bytes: [], score: 0, order: 0, event)
    }

    private mutating func insert(
        _ role: CellEntry.Role, bytes: [UInt8], score: Double, order: UInt64, _ event: WriteEvent
    ) {
        let entry = CellEntry(
            dot: event.dot, stamp: event.stamp, role: role, order: order, bytes: bytes, score: score
        )
        entries.insert(entry, at: entries.firstIndex { entry.precedes($0) } ?? entries.count)
    }
}
