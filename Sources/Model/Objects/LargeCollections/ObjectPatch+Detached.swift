internal import MartletCausality
internal import MartletEssentials

extension ObjectPatch {
    /// Leaves room in a context for merges.
    private static let exceptionsMax = CausalContext.actorsDecodedMax / 2

    /// What can be taken from the patch without its base: `own` without the entries that the patch
    /// shows to be removed, and with those of the patch's own events.
    ///
    /// The context gains only the dots of those entries, so the missing events can still be merged
    /// later. Nil if it has no room for them.
    public func detached(onto own: Object) -> Object? {
        guard let base else { return nil }
        var result = own
        func isRemoved(_ dot: Dot) -> Bool { head.context.contains(dot) }
        func claim(_ dot: Dot) -> Bool {
            guard !base.contains(dot), !own.context.contains(dot) else { return false }
            result.context.insert(dot)
            return true
        }
        var collections = own.collections ?? Collections()
        for part in parts {
            var (table, changes) = (
                collections.table(part.type) ?? CellTable(part.type), PackedItems()
            )
            for item in part.items.indices.lazy.map({ part.items[$0] }) {
                let theirs =
                    item.payloadRange.isEmpty ? [] : Array(Cell(item, type: part.type).entries)
                var cell =
                    table.cells.find(key: item.key, name: item.name).item
                    .map { Cell($0, type: part.type) }
                    ?? Cell(name: Array(item.name), key: item.key)
                let kept = cell.entries.compactMap { entry in
                    let same = theirs.first { $0.identity == entry.identity }
                    // A later state of a run may be among the missing events.
                    let isContinued =
                        entry.run != nil
                        && theirs.contains {
                            $0.dot.actor == entry.dot.actor && $0.run?.start == entry.run?.start
                                && base.contains($0.dot)
                        }
                    return isRemoved(entry.dot) ? same ?? (isContinued ? entry : nil) : entry
                }
                let added = theirs.filter { claim($0.dot) }
                // Its replacement may be among the missing events.
                guard !added.isEmpty || theirs.isEmpty else { continue }
                cell.entries = InlineFirst((kept + added).sorted { $0.precedes($1) })
                changes.append(cell, type: part.type)
            }
            table.apply(changes: changes)
            collections.tables.removeAll { $0.type == part.type }
            collections.tables.append(table)
        }
        let added = head.entries.filter { !$0.hasContent && claim($0.dot) }
        if !added.isEmpty {
            let kept = own.entries.filter { entry in
                entry.hasContent || !isRemoved(entry.dot)
                    || head.entries.contains { $0.dot == entry.dot }
            }
            result.entries = InlineFirst((kept + added).sorted { $0.dot < $1.dot })
        }
        for (place, table) in collections.tables.enumerated() {
            let theirs = head.collections?.table(table.type)?.typeEntries ?? []
            let added = theirs.filter {
                result.context.contains($0.dot) && !own.context.contains($0.dot)
            }
            guard !added.isEmpty else { continue }
            let kept = table.typeEntries.filter {
                !isRemoved($0.dot) || theirs.map(\.dot).contains($0.dot)
            }
            collections.tables[place].setTypeEntries((kept + added).sorted { $0.dot < $1.dot })
        }
        collections.tables.removeAll(where: \.isEmpty)
        collections.tables.sort { $0.type.rawValue < $1.type.rawValue }
        collections.isExpired = false
        if !result.context.isEmpty { result.collections = collections }
        return own.isCorrupt || result.context.exceptions.count > Self.exceptionsMax ? nil : result
    }
}
