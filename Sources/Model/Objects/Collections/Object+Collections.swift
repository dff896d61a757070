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

    /// Of the types with elements and the string, the one written last: its index in
    /// `collections.tables`, or nil for the string. It does not depend on the time, so an expired
    /// winner does not reveal a loser. Every command asks several times; this copies nothing.
    var shownIndex: Int? {
        guard let tables = collections?.tables else { return nil }
        var shown: Int?
        var stamp = Timestamp.zero
        for index in tables.indices where tables[index].hasElements {
            // Single pages of a replaced string must not hide the value that has replaced it.
            let latest =
                tables[index].isRemnant
                ? .zero : tables[index].typeEntries.reduce(.zero) { max($0, $1.stamp) }
            if latest >= stamp { (shown, stamp) = (index, latest) }
        }
        entries.forEach { if $0.hasContent, $0.rank >= stamp { shown = nil } }
        return shown
    }

    /// When the key ends, by its own TTL or by those of all its fields.
    var endMs: UInt64? {
        let deadlineMs = life.deadlineMs
        guard hasFieldTTLs, let fieldsEndMs = shownTable?.endMs else { return deadlineMs }
        return min(fieldsEndMs, deadlineMs ?? .max)
    }

    /// Whether some field of a hash has a TTL entry.
    public var hasFieldTTLs: Bool { collections?.sum { $0.totals.expiringCount } ?? 0 > 0 }

    /// The expiry times of fields on both sides of `nowMs`: the last that has come, and the next.
    public func fieldExpiries(aroundMs nowMs: UInt64) -> (last: UInt64?, next: UInt64?) {
        guard hasFieldTTLs, let table = shownTable, table.type == .hash else { return (nil, nil) }
        let rank = table.expiredCount(nowMs: nowMs)
        let last = rank > 0 ? table.index[rank - 1].key : 0
        let hasNext = rank < table.index.count - table.totals.markCount
        return (last == 0 ? nil : last, hasNext ? table.index[rank].key : nil)
    }

    public func expiredFieldCount(nowMs: UInt64) -> Int {
        collections?.table(.hash)?.expiredCount(nowMs: nowMs) ?? 0
    }

    /// When the first field of a hash expires or has expired. An outline does not tell.
    public var firstFieldExpiryMs: UInt64? {
        guard hasFieldTTLs, let table = shownTable, table.type == .hash else { return nil }
        return table.nextExpiryMs(after: 0)
    }

    /// Whether it is the outline of a hash.
    public var mayHideFieldTTLs: Bool { collections?.table(.hash)?.outline != nil }

    /// When the key or one of its fields expires next; nil for never.
    public func nextExpiryMs(after nowMs: UInt64) -> UInt64? {
        guard isLive(nowMs: nowMs) else { return nil }
        guard let fieldMs = collections?.table(.hash)?.nextExpiryMs(after: nowMs) else {
            return deadlineMs
        }
        return min(fieldMs, deadlineMs ?? .max)
    }
    /// Whether the key or one of its fields has expired between these times.
    public func hasExpired(afterMs: UInt64, untilMs: UInt64) -> Bool {
        isExpired(nowMs: untilMs) && !isExpired(nowMs: afterMs)
            || expiredFieldCount(nowMs: untilMs) != expiredFieldCount(nowMs: afterMs)
    }

    // MARK: Writing

    mutating func edit(_ edits: Edits, _ write: Write) {
        var edits = edits
        let (type, nowMs) = (edits.type, write.nowMs)
        let shown = isLive(nowMs: nowMs) ? collectionType : nil
        if shown == type {
            // The losers of a type conflict.
            for entry in entries { cover(entry) }
            entries.removeAll(where: \.hasContent)
            if collections?.tables.count != 1 { removeElements(except: type, write) }
        } else {
            let converts = type.isString && shown?.isString ?? isLive(nowMs: nowMs)
            if case .string(var pages) = edits, let original = visible(nowMs: nowMs) {
                pages.original = SparseString(original.bytes)
                edits = .string(pages)
            }
            create(type, DeadlineChange(to: converts ? deadlineMs : nil), write)
        }
        fill(edits, write)
    }

    mutating func replace(by value: Value, _ change: DeadlineChange, _ write: Write) {
        let edits: Edits
        let event = write.event
        switch value {
        case .string(let bytes):
            let mutation = Mutation.assign(bytes, deadline: change)
            return self.write(mutation, dot: event.dot, stamp: event.stamp, nowMs: write.nowMs)
        case .sparseString(let string): edits = .string(StringEdits(string.pages, .copied))
        case .hash(let fields):
            edits = .hash(
                fields.map { field in
                    .set(field.name, value: field.value, deadline: .init(to: field.deadlineMs))
                })
        case .set(let members): edits = .set(members.map { .add($0) })
        case .sortedSet(let members):
            edits = .sortedSet(members.map { .set($0.member, score: $0.score) })
        case .list(let values):
            create(.list, change, write)
            guard !values.isEmpty else { return removeValue(write, isDeletion: true) }
            let index = indexOfTable(.list)
            collections?.tables[index].fill(list: values, event)
            return
        case .stream(let stream): edits = .stream(StreamEdits(stream))
        case .document(let document): edits = .document(document.assignments)
        }
        create(edits.type, change, write)
        fill(edits, write)
    }

    /// Supersedes the value by a table without elements. Unless it keeps the TTL of a collection,
    /// it gets a TTL entry of its own, so that the TTL of an earlier value that it has not seen
    /// cannot expire it.
    private mutating func create(_ type: CollectionType, _ change: DeadlineChange, _ write: Write) {
        if change == .keep, shownIndex != nil, isLive(nowMs: write.nowMs) {
            vacate(write)
        } else {
            let event = write.event
            var ttl = Entry(
                dot: event.dot, stamp: event.stamp, content: .none,
                deadline: deadline(after: change, nowMs: write.nowMs))
            if write.rules.hasSpans, event.stamp > .zero {
                ttl.span = TTLSpan(
                    since: event.stamp, deadlineMs: ttl.deadlineMs, covering: event.stamp)
            }
            removeValue(write, isDeletion: false)
            insert(ttl)
        }
        var tables = collections?.tables ?? []
        if !tables.contains(where: { $0.type == type }) {
            tables.insert(CellTable(type), at: tables.count { $0.type.rawValue < type.rawValue })
        }
        collections = Collections()
        collections?.tables = tables
    }

    private func indexOfTable(_ type: CollectionType) -> Int {
        let tables = collections?.tables ?? []
        guard let index = tables.indices.first(where: { tables[$0].type == type }) else {
            fatalError("a collection is written before it is created")
        }
        return index
    }

    /// Applies `edits` to the only table with elements.
    private mutating func fill(_ edits: Edits, _ write: Write) {
        let index = indexOfTable(edits.type)
        collections?.tables[index].apply(
            edits, write, retiring: context.hasRetiredActors ? context : nil)
        if collections?.tables[index].hasElements == false { removeValue(write, isDeletion: true) }
    }

    // MARK: Merging

    /// `join` where at least one side has `collections`.
    @inline(never)
    mutating func joinCollections(_ other: Object, resolvesSpans: Bool) -> Bool {
        let (before, joined) = (collections, joinedCollections(other, resolvesSpans: resolvesSpans))
        collections = nil
        var head = other
        head.collections = nil
        let isChanged = joinHeads(head)
        collections = joined
        if let known = before?.lastLife { collections?.lastLife = known }
        return isChanged || joined != before
    }

    private func joinedCollections(_ other: Object, resolvesSpans: Bool) -> Collections {
        if let mine = collections, let theirs = other.collections, !mine.isExpired,
            !theirs.isExpired, mine.tables.count == 1, theirs.tables.count == 1,
            mine.tables[0].isReplaced(context, by: theirs.tables[0], other.context)
        {
            return theirs
        }
        var joined = Collections()
        let sides = CellTable.Sides(
            context: context, otherContext: other.context, resolvesSpans: resolvesSpans)
        for type in CollectionType.allCases {
            let (mine, theirs) = (collections?.table(type), other.collections?.table(type))
            guard mine != nil || theirs != nil else { continue }
            let table = (mine ?? CellTable(type))
                .joined(with: theirs ?? CellTable(type), sides)
            if !table.isEmpty { joined.tables.append(table) }
        }
        joined.isExpired =
            collections?.isExpired == true && context.includes(other.context)
            || other.collections?.isExpired == true && other.context.includes(context)
        return joined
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
