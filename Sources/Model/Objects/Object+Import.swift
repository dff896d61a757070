public import MartletCausality
public import MartletEssentials

// Objects that a client brings from another cluster, or says so: see "Imported keys" in
// docs/internals/replication.md.

extension Object {
    /// Reads a record that may be made up; nil for one with more than is allowed, which is found
    /// before it costs much.
    public init?(importing bytes: [UInt8], actorsMax: Int, entriesMax: Int) throws(DecodingError) {
        var reader = ByteReader(bytes)
        // Version and type.
        for _ in 0..<2 { _ = try reader.readByte() }
        let context = try CausalContext(from: &reader)
        let count = try reader.readCount()
        // This cluster's nodes may yet use the epochs that another has retired.
        guard context.actorCount <= actorsMax, !context.hasRetiredActors, count <= entriesMax,
            CausalContext().hasRoom(for: context)
        else { return nil }
        try self.init(decoding: bytes)
        guard canBeWritten else { throw .invalid("imported object") }
        self = inLevel4Form
    }

    /// Whether writes can have left it: merging relies on more than decoding checks.
    private var canBeWritten: Bool {
        var settled = self
        settled.settleCounters()
        var last: Dot?
        for entry in entries {
            guard entry.dot.counter > 0 else { return false }
            guard let share = entry.share else { continue }
            // An actor's runs follow each other.
            let overlaps = last.map { $0.actor == entry.dot.actor && $0.counter >= share.start }
            guard !entry.hasDeadline, overlaps != true else { return false }
            last = entry.dot
        }
        return settled == self
    }

    /// Whether a client finds the same values in both, in the same order, and the same deadline.
    public func showsSame(as other: Object, nowMs: UInt64) -> Bool {
        deadlineMs == other.deadlineMs && siblings(nowMs: nowMs) == other.siblings(nowMs: nowMs)
            && view(nowMs: nowMs)?.value == other.view(nowMs: nowMs)?.value
    }

    /// Whether it has the cells of a document or a paged string, shown or not. Only ordinary writes
    /// check the JSON of the one, and the length and feature level of the other.
    public var needsOrdinaryWrites: Bool {
        collections?.tables.contains { $0.type == .document || $0.type == .string } ?? false
    }

    /// Whether this shows what `other` does, by the same events: a context that was read of one
    /// covers the same of both.
    public func stands(for other: Object, nowMs: UInt64) -> Bool {
        events.map(\.dot) == other.events.map(\.dot) && showsSame(as: other, nowMs: nowMs)
    }

    /// The same string without what is left of collections that it replaced, so that its record
    /// needs no feature level. Nil if there is nothing to leave out, or a collection is shown.
    public var withoutReplacedCollections: Object? {
        guard collections != nil, shownIndex == nil, !context.hasRetiredActors else { return nil }
        var result = self
        result.collections = nil
        return result
    }

    /// The size of the largest value, field or member.
    public var valueSizeMax: Int {
        var size = entries.reduce(0) { max($0, $1.register?.count ?? 0) }
        for table in collections?.tables ?? [] {
            table.forEachCell { cell in
                if table.type != .list { size = max(size, cell.name.count) }
                cell.entries.forEach { size = max(size, $0.bytes.count) }
            }
        }
        return size
    }

    /// Gives all entries new stamps, in the order of their stamps and of their ranks.
    ///
    /// - Parameter next: each one greater than the one before.
    public mutating func restamp(_ next: () -> Timestamp) {
        var stamps: [(old: Timestamp, new: Timestamp)] = []
        let all = events.map(\.stamp) + entries.map(\.rank)
        for old in all.sorted() where old != stamps.last?.old { stamps.append((old, next())) }
        collections?.mapStamps { event in stamps[stamps.partitionPoint { $0.old < event.stamp }].new
        }
        for index in entries.indices {
            let entry = entries[index]
            for (old, new) in stamps {
                if old == entry.stamp { entries[index].settle(at: new) }
                if old == entry.rank {
                    entries[index].lift(asFarAs: new.rawValue - entries[index].stamp.rawValue)
                }
            }
        }
    }

    /// What has seen all of both, and holds the entries of `other` alone. Nil where that is not
    /// what `other` shows: something of it is known here to be replaced.
    public func replaced(by other: Object, nowMs: UInt64) -> Object? {
        var result = self
        _ = result.mergeAtLevel4(other, nowMs: nil)
        let dots = other.entries.map(\.dot)
        for entry in result.entries where !dots.contains(entry.dot) {
            if let mark = entry.mark { result.covered.note(mark) }
        }
        result.entries.removeAll { !dots.contains($0.dot) }
        result.collections?.removeAll { !other.context.contains($0.dot) }
        result.collections?.isExpired = false
        result.settleCounters()
        return result.stands(for: other, nowMs: nowMs) ? result : nil
    }
}
