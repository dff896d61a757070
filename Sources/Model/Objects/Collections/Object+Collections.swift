public import MartletCausality
internal import MartletEssentials

// Collections in the head: which type is shown, and how they are written and merged.
// docs/internals/collections.md has the model.

extension Object {
    /// Whether the object's record needs the feature level of collections.
    public var needsCollections: Bool { collections != nil }

    /// Whether an element write is allowed. A collection's actors are not pruned, and half of
    /// what a context can hold is kept for merges and for the deletion that frees the key.
    public var hasRoomForElementWrite: Bool {
        context.actorCount < CausalContext.actorsDecodedMax / 2
    }

    /// The type of the collection that is shown, expired or not; nil for a string or a tombstone.
    public var collectionType: CollectionType? {
        shownIndex.flatMap { collections?.tables[$0].type }
    }

    /// The write behind each entry: those in `entries`, type entries and those of cells.
    public var events: [WriteEvent] {
        var events = entries.map { WriteEvent(dot: $0.dot, stamp: $0.stamp) }
        collections?.forEachEvent { events.append($0) }
        return events
    }

    /// The number of `events`.
    public var eventCount: Int {
        var count = entries.count
        collections?.forEachEvent { _ in count += 1 }
        return count
    }

    /// Whether any of `events` matches. It allocates nothing.
    public func containsEvent(where isWanted: (WriteEvent) -> Bool) -> Bool {
        entries.contains { isWanted(WriteEvent(dot: $0.dot, stamp: $0.stamp)) }
            || collections?.containsEvent(where: isWanted) ?? false
    }

    /// The same for the events that `other` may lack. Cells that both have are not visited.
    public func containsEvent(beyond other: Object, where isWanted: (WriteEvent) -> Bool) -> Bool {
        if entries.contains(where: { isWanted(WriteEvent(dot: $0.dot, stamp: $0.stamp)) }) {
            return true
        }
        return (collections?.tables ?? []).contains { table in
            let theirs = other.collections?.table(table.type)?.cells ?? PackedTree()
            guard table.count > theirs.count / 8 else {
                return table.containsEvent(where: isWanted)
            }
            return table.typeEntries.contains(where: isWanted)
                || !table.cells.forEachDifference(to: theirs) { mine, _ in
                    !(mine.map { table.containsEvent(in: $0, where: isWanted) } ?? false)
                }
        }
    }

    /// Whether some event has this timestamp or an earlier one.
    public func hasEvent(upTo stamp: Timestamp) -> Bool {
        entries.contains { $0.stamp <= stamp } || collections?.hasEvent(upTo: stamp) ?? false
    }

    /// Of the types with elements and the string, the one written last; nil if that is the string.
    /// It does not depend on the time, so an expired winner does not reveal a loser.
    var shownTable: CellTable? { shownIndex.flatMap { collections?.tables[$0] } }

    /// Its index in `collections.tables`. Every command asks several times; this copies nothing.
    var shownIndex: Int? {
        guard let tables = collections?.tables else { return nil }
        var shown: Int?
        var stamp = Timestamp.zero
        for index in tables.indices where tables[index].hasElements {
            let latest = tables[index].typeEntries.reduce(.zero) { max($0, $1.stamp) }
            if latest >= stamp { (shown, stamp) = (index, latest) }
        }
        entries.forEach { if $0.hasContent, $0.rank >= stamp { shown = nil } }
        return shown
    }

    /// The key's TTL while a collection is shown: the longest, ignoring those of hidden strings.
    var collectionDeadlineMs: UInt64? {
        var (latest, hasNever) = (UInt64?.none, false)
        entries.forEach { entry in
            guard !entry.hasContent else { return }
            if case .at(let ms) = entry.deadline {
                latest = max(latest ?? 0, ms)
            } else {
                hasNever = true
            }
        }
        return hasNever ? nil : latest
    }

    /// When the key ends, by its own TTL or by those of all its fields.
    var endMs: UInt64? {
        guard let index = shownIndex else { return deadlineMs }
        guard let fieldsEndMs = collections?.tables[index].endMs else {
            return collectionDeadlineMs
        }
        return min(fieldsEndMs, collectionDeadlineMs ?? .max)
    }

    public func expiredFieldCount(nowMs: UInt64) -> Int {
        collections?.table(.hash)?.index.count(upTo: nowMs) ?? 0
    }

    /// Whether the key or one of its fields has expired between these times.
    public func hasExpired(afterMs: UInt64, untilMs: UInt64) -> Bool {
        isExpired(nowMs: untilMs) && !isExpired(nowMs: afterMs)
            || expiredFieldCount(nowMs: untilMs) != expiredFieldCount(nowMs: afterMs)
    }

    // MARK: Writing

    mutating func edit(_ edits: Edits, _ event: WriteEvent, nowMs: UInt64) {
        let type = edits.type
        let shown = isLive(nowMs: nowMs) ? collectionType : nil
        if shown == type {
            // The losers of a type conflict.
            for entry in entries { cover(entry) }
            entries.removeAll(where: \.hasContent)
            if collections?.tables.count != 1 { collections?.tables.removeAll { $0.type != type } }
        } else {
            let keepsDeadline = type == .hyperLogLog && shown == nil && isLive(nowMs: nowMs)
            create(type, deadlineMs: keepsDeadline ? deadlineMs : nil, event)
        }
        fill(edits, event, nowMs: nowMs)
    }

    mutating func replace(by value: Value, deadlineMs: UInt64?, _ event: WriteEvent, nowMs: UInt64)
    {
        let edits: Edits
        switch value {
        case .string(let bytes):
            let mutation = Mutation.assign(bytes, deadline: deadlineMs.map { .set($0) } ?? .remove)
            return write(mutation, dot: event.dot, stamp: event.stamp, nowMs: nowMs)
        case .hash(let fields):
            edits = .hash(
                fields.map { field in
                    let deadline = field.deadlineMs.map(DeadlineChange.set) ?? .remove
                    return .set(field.name, value: field.value, deadline: deadline)
                })
        case .set(let members): edits = .set(members.map { .add($0) })
        case .sortedSet(let members):
            edits = .sortedSet(members.map { .set($0.member, score: $0.score) })
        case .list(let values):
            create(.list, deadlineMs: deadlineMs, event)
            guard !values.isEmpty else { return dropEntries() }
            collections?.tables[0].fill(list: values, event)
            return
        case .stream(let stream): edits = .stream(StreamEdits(stream))
        }
        create(edits.type, deadlineMs: deadlineMs, event)
        fill(edits, event, nowMs: nowMs)
    }

    /// Supersedes everything by an empty table. Like a string, a new collection has a TTL entry of
    /// its own, so that the TTL of an earlier value which it has not seen cannot expire it.
    private mutating func create(_ type: CollectionType, deadlineMs: UInt64?, _ event: WriteEvent) {
        dropEntries()
        let deadline = deadlineMs.map(Entry.Deadline.at) ?? .never
        entries.append(
            Entry(dot: event.dot, stamp: event.stamp, content: .none, deadline: deadline))
        collections = Collections()
        collections?.tables = [CellTable(type)]
    }

    /// Applies `edits` to the only table.
    private mutating func fill(_ edits: Edits, _ event: WriteEvent, nowMs: UInt64) {
        collections?.tables[0].apply(
            edits, event, nowMs: nowMs, retiring: context.hasRetiredActors ? context : nil)
        if collections?.tables[0].hasElements == false { dropEntries() }
    }

    // MARK: Merging

    /// The merge where at least one side has `collections`.
    @inline(never)
    mutating func mergeCollections(_ other: Object) -> Bool {
        let (before, joined) = (collections, joinedCollections(other))
        var head = other
        head.collections = nil
        collections = nil
        let isChanged = merge(head)
        collections = joined
        return isChanged || joined != before
    }

    private func joinedCollections(_ other: Object) -> Collections {
        if let mine = collections, let theirs = other.collections, !mine.isExpired,
            !theirs.isExpired, mine.tables.count == 1, theirs.tables.count == 1,
            mine.tables[0].isReplaced(context, by: theirs.tables[0], other.context)
        {
            return theirs
        }
        var joined = Collections()
        for type in CollectionType.allCases {
            let (mine, theirs) = (collections?.table(type), other.collections?.table(type))
            guard mine != nil || theirs != nil else { continue }
            let table = (mine ?? CellTable(type))
                .joined(context, with: theirs ?? CellTable(type), other.context)
            if !table.isEmpty { joined.tables.append(table) }
        }
        joined.isExpired =
            collections?.isExpired == true && context.includes(other.context)
            || other.collections?.isExpired == true && other.context.includes(context)
        return joined
    }

    /// This object as if it had been deleted when its collection expired; nil unless `other` has
    /// written elements since then without continuing the collection's life.
    ///
    /// A plain merge would expire the new elements, or revive the old ones.
    func withoutExpiredCollection(beside other: Object, nowMs: UInt64) -> Object? {
        guard let theirs = other.collections, shownIndex != nil,
            let endMs = deadlineMs, endMs <= nowMs, other.isLive(nowMs: nowMs)
        else { return nil }
        let lastSet = entries.lazy.filter { !$0.hasContent }.map(\.stamp).max() ?? .zero
        func isLate(_ event: WriteEvent) -> Bool {
            event.stamp.wallMs >= endMs && event.stamp > lastSet
        }
        guard theirs.containsEvent(where: { isLate($0) && !context.contains($0.dot) }) else {
            return nil
        }
        if theirs.containsEvent(where: { context.contains($0.dot) }) {
            // It is the same collection, and the other side may have extended its TTL.
            var merged = self
            _ = merged.merge(other)
            guard !merged.isLive(nowMs: nowMs) else { return nil }
        }
        var rest = self
        rest.dropEntries()
        // A plain merge may have put late elements here already. Timestamps that were ahead of the
        // clock when the TTL was set do not identify them.
        if lastSet.wallMs < endMs {
            rest.collections = collections
            rest.collections?.removeAll { !isLate($0) }
            rest.collections?.isExpired = false
        }
        return rest
    }

    // MARK: Purge watermark

    /// `forgetEntries` for an object with `collections`. It keeps everything if the context could
    /// not list the remaining dots.
    mutating func forgetEvents(untilMs: UInt64, notIn known: CausalContext) -> Bool {
        func isOld(_ dot: Dot, _ stamp: Timestamp) -> Bool {
            stamp.wallMs <= untilMs && !known.contains(dot)
        }
        guard !known.includes(context), containsEvent(where: { isOld($0.dot, $0.stamp) }) else {
            return false
        }
        var withdrawn = events.filter { isOld($0.dot, $0.stamp) }.map(\.dot)
        // A run's earlier increments are in its entry and nowhere else.
        for entry in entries where isOld(entry.dot, entry.stamp) {
            guard let start = entry.share?.start else { continue }
            withdrawn.append(Dot(actor: entry.dot.actor, counter: start))
        }
        for table in collections?.tables ?? [] {
            table.forEachCell { cell in
                for entry in cell.entries where isOld(entry.dot, entry.stamp) {
                    guard let start = entry.run?.start else { continue }
                    withdrawn.append(Dot(actor: entry.dot.actor, counter: start))
                }
            }
        }
        var rest = self
        rest.entries.removeAll { isOld($0.dot, $0.stamp) }
        rest.collections?.removeAll { isOld($0.dot, $0.stamp) }
        rest.collections?.isExpired = false
        for dot in withdrawn.sorted() { rest.context.withdraw(dot, keeping: []) }
        for dot in rest.events.map(\.dot).sorted() {
            rest.context.insert(dot)
            guard rest.context.isDecodable else { return false }
        }
        let context = rest.context
        rest.covered.removeAll {
            context.counter(of: $0.actor) < $0.counter && !context.isRetired($0.actor)
        }
        self = context.isEmpty ? Object() : rest
        return true
    }
}
