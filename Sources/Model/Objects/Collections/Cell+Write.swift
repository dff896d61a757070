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
    func apply(to cell: inout Cell, _ write: Write, order: UInt64)
}

extension HashEdit: CellEdit {
    var name: [UInt8] {
        switch self {
        case .set(let name, _, _), .increment(let name, _, _), .setDeadline(let name, _),
            .remove(let name):
            name
        }
    }

    func apply(to cell: inout Cell, _ write: Write, order: UInt64) {
        if cell.hasTTL { cell.dropEarlierLives(write) }
        let (event, order) = (write.event, cell.hasContent ? cell.order : order)
        switch self {
        case .set(_, let value, let change):
            let deadlineMs: UInt64? =
                switch change {
                case .keep: cell.deadlineMs
                case .remove: nil
                case .set(let deadlineMs): deadlineMs
                }
            cell.assign(bytes: value, order: order, event)
            if let deadlineMs { cell.setDeadline(deadlineMs, event, hasSpan: write.rules.hasSpans) }
        case .increment(_, let amount, let result):
            var run = cell.run(continuedBy: event)
            guard let total = run.amount.adding(amount) else {
                return Self.set(name, value: result, deadline: .keep)
                    .apply(to: &cell, write, order: order)
            }
            run.amount = total
            if cell.hasTTL { cell.extendSpans(to: write) }
            cell.increment(run, bytes: result, order: order, event)
            if cell.hasTTL { cell.omitImplicitSpans() }
        case .setDeadline(_, let deadlineMs):
            if cell.hasContent {
                cell.setDeadline(deadlineMs, event, hasSpan: write.rules.hasSpans)
            }
        case .remove: cell.remove(write) { _ in true }
        }
    }
}

extension SetEdit: CellEdit {
    var name: [UInt8] {
        switch self {
        case .add(let name), .remove(let name): name
        }
    }

    func apply(to cell: inout Cell, _ write: Write, order: UInt64) {
        switch self {
        case .add: cell.assign(order: cell.hasContent ? cell.order : order, write.event)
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

    func apply(to cell: inout Cell, _ write: Write, order: UInt64) {
        let event = write.event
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
        case .remove: cell.remove(write) { _ in true }
        }
    }
}

extension Cell {
    /// An entry keeps the marks of this many actors, the newest. Without its mark, a run that
    /// is continued concurrently counts in full.
    static let marksMax = 16

    /// Supersedes all entries.
    mutating func assign(
        bytes: [UInt8] = [], score: Double = 0, order: UInt64 = 0, _ event: WriteEvent
    ) {
        let marks = supersede(by: event) { _ in true }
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

    /// Supersedes only TTLs. The new one covers what they did.
    mutating func setDeadline(_ deadlineMs: UInt64?, _ event: WriteEvent, hasSpan: Bool) {
        let since = entries.reduce(life.span?.since ?? event.stamp) {
            $1.isContent ? min($0, $1.stamp) : $0
        }
        entries.removeAll(where: \.isExpiry)
        let deadlineMs = deadlineMs.map { min(max($0, 1), UInt64(Int64.max)) }
        let span =
            hasSpan && since > .zero
            ? TTLSpan(since: since, deadlineMs: deadlineMs, covering: event.stamp) : .implicit
        insert(.expiry(deadlineMs: deadlineMs, subject: winner?.identity ?? 0, span: span), event)
    }

    mutating func insert(
        _ role: CellEntry.Role, bytes: [UInt8] = [], score: Double = 0, order: UInt64 = 0,
        _ event: WriteEvent
    ) {
        let entry = CellEntry(
            dot: event.dot, stamp: event.stamp, role: role, order: order, bytes: bytes, score: score
        )
        entries.insert(entry, at: entries.firstIndex { entry.precedes($0) } ?? entries.count)
    }
}
