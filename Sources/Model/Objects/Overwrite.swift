public import MartletCausality
public import MartletEssentials

/// A `SET` or `DEL` that its coordinator has made without reading the other replicas first.
///
/// **The guarantee.** With w > n/2, an acknowledged overwrite supersedes every write that was
/// acknowledged before it began, whatever the clocks say.
///
/// **The problem.** The write supersedes only what its coordinator has seen. An earlier write that
/// the coordinator has missed is concurrent with it as far as dots tell. It could win by its
/// timestamp, be added to the new value, or expire it.
///
/// **The second round.** Any two majorities share a replica, so one that acknowledges the overwrite
/// has that earlier write. Each replica reports what is left beside the overwrite (`rest`). Before
/// it replies, the coordinator *lifts* the overwrite above the registers among that, and removes
/// the other entries by a second event. It never repeats the write itself, which a client may
/// have read and overwritten by then.
///
/// Two rules keep the second round from removing a later write:
///
/// 1. A write that has seen the overwrite must stay. A replica that did not know the overwrite
///    cannot hold such a write, since its context would include the overwrite's dot. At any other
///    replica, `rest` spares whatever may be one.
/// 2. Concurrent `SET`s must not remove each other, or no value might be left. So a register is
///    only outranked, never removed. Only a `DEL`, which has no value to lift, removes registers.
public struct Overwrite: Sendable {
    /// The write event itself.
    public let dot: Dot
    /// The coordinator's context after the write.
    private let context: CausalContext
    /// The register that it has written; nil for a deletion.
    private let entry: Entry?
    private let leavesCells: Bool
    /// Whether there is a value that can be lifted.
    public var leavesValue: Bool { entry != nil }

    /// - Parameter written: the object as the coordinator left it.
    /// - Parameter node: the coordinator. Its latest event is the write; nil when there is none.
    public init?(leaving written: Object, by node: NodeNumber) {
        guard let dot = written.latestDot(of: node) else { return nil }
        self.dot = dot
        context = written.context
        entry = written.entries.first { $0.dot == dot }
        leavesCells = written.shownIndex != nil
    }

    /// What a replica holds beside the overwrite, and may be older.
    public struct Rest: Sendable {
        /// A blind write may have been sent after a client read the overwrite elsewhere, and have
        /// overtaken it. So a register counts only if enough replicas held it first.
        public var registers: [Dot] = []
        /// Increments, deadlines and each actor's latest element write, which stands for its
        /// earlier ones. These writes read a quorum, so a later one would have seen the overwrite.
        public var others: [Dot] = []
        public var marks: [CounterMark] = []
        /// The overwrite's dot, if a majority held `registers` before it, so that no quorum read
        /// can have shown it.
        public var unseen: Dot?

        public init() {}

        public var isEmpty: Bool { registers.isEmpty && others.isEmpty }

        /// Spares the registers that lose against one which stays in the coordinator's copy.
        /// Two concurrent deletions could otherwise each remove the `SET` that followed the other.
        public mutating func spareLosers(in object: Object) {
            let staying = object.entries.filter { entry in
                entry.isRegister && !registers.contains(entry.dot)
            }
            registers.removeAll { dot in
                guard let entry = object.entries.first(where: { $0.dot == dot }) else {
                    return false
                }
                return staying.contains { $0.wins(over: entry) }
            }
        }

        /// The context of the event that removes it.
        public var sighting: Sighting {
            var context = CausalContext()
            for dot in registers + others { context.insert(dot) }
            return Sighting(context, marks: marks)
        }

        /// Adds a mark from another replica's report.
        public mutating func note(_ mark: CounterMark) { marks.note(mark) }
    }

    /// `merged` without its cells, if all of them have to go; otherwise nil. A replica can report
    /// this in place of a large collection.
    ///
    /// Its context still covers the cells, so merging it removes them, as the second round would.
    /// The type entries stay, which makes its `rest` ask for that round. It must not be used for
    /// anything else.
    public func withoutCells(_ merged: Object, wasKnown: Bool) -> Object? {
        guard !leavesCells, !wasKnown || merged.entries.contains(where: { $0.dot == dot }),
            let tables = merged.collections?.tables.filter({ !$0.hasOnlyMarks }),
            tables.allSatisfy({ $0.typeEntries.contains { !context.contains($0.dot) } })
        else { return nil }
        var (object, collections) = (merged, Collections())
        collections.tables = tables.map { CellTable($0.type, typeEntries: $0.typeEntries) }
        (object.collections, object.versions) = (collections, Versions())
        return object
    }

    /// What is left beside the overwrite in `merged`, a replica's copy that includes it.
    ///
    /// - Parameter wasKnown: whether the replica knew the overwrite before. Some of its entries may
    ///   then have been written after it.
    public func rest(in merged: Object, wasKnown: Bool) -> Rest {
        var rest = Rest()
        // A later overwrite has superseded it, and has a second round of its own.
        let own = merged.entries.first { $0.dot == dot }
        guard !wasKnown || own != nil else { return rest }
        for other in merged.entries where !context.contains(other.dot) {
            if other.isRegister {
                // A register that had seen the overwrite would have superseded it.
                guard let entry else {
                    rest.registers.append(other.dot)
                    continue
                }
                if other.wins(over: own ?? entry) { rest.registers.append(other.dot) }
            } else if other.hasContent {
                // An increment that had seen the overwrite has a later timestamp.
                if wasKnown, let entry, other.isLater(than: entry) { continue }
                rest.others.append(other.dot)
                if let mark = other.mark { rest.marks.note(mark) }
            } else if !wasKnown || own?.hasDeadline ?? false {
                // A TTL that had seen the overwrite would have superseded the overwrite's own.
                rest.others.append(other.dot)
            }
        }
        // An element write that had seen the overwrite would have superseded its value.
        var latest: [Dot] = []
        var collections = merged.collections
        collections?.tables.removeAll(where: \.hasOnlyMarks)
        collections?.forEachEvent { event in
            guard !context.contains(event.dot) else { return }
            if let index = latest.firstIndex(where: { $0.actor == event.dot.actor }) {
                latest[index] = max(latest[index], event.dot)
            } else {
                latest.append(event.dot)
            }
        }
        for dot in latest where !rest.others.contains(dot) { rest.others.append(dot) }
        return rest
    }
}

extension Object {
    /// The latest event of `node` that this has seen.
    public func latestDot(of node: NodeNumber) -> Dot? {
        context.latestActor(of: node).map {
            Dot(actor: $0, counter: context.highestCounter(of: $0))
        }
    }

    /// Whether it has entries outside `context`. Only then can an overwrite with that context leave
    /// anything beside it.
    public func holdsMore(than context: CausalContext) -> Bool {
        entries.indices.contains { !context.contains(entries[$0].dot) }
            || collections != nil && !context.includes(self.context)
                && collections?.containsEvent { !context.contains($0.dot) } ?? false
    }

    /// Lifts the best other register above the registers `earlier`, and returns whether there is
    /// one. It is the overwrite's, or that of a write which has superseded it.
    ///
    /// - Parameter unseen: see `Overwrite.Rest.unseen`. That write, or its coordinator's next, is
    ///   lifted in preference: another value may have been shown and replaced already.
    public mutating func lift(above earlier: [Dot], preferring unseen: Dot? = nil) -> Bool {
        func isPreferred(_ entry: Entry) -> Bool {
            unseen.map { entry.dot.actor == $0.actor && entry.dot >= $0 } ?? false
        }
        let hasPreferred = entries.contains { $0.isRegister && isPreferred($0) }
        var highest = Timestamp.zero
        var top: Int?
        for index in entries.indices where entries[index].isRegister {
            if earlier.contains(entries[index].dot) {
                highest = max(highest, entries[index].rank)
            } else if !hasPreferred || isPreferred(entries[index]),
                top.map({ entries[index].wins(over: entries[$0]) }) ?? true
            {
                top = index
            }
        }
        guard let top else { return false }
        entries[top].lift(above: highest)
        return true
    }

    /// Whether the register came before an overwrite that had not seen it, and was lifted for it.
    func isOverwritten(_ register: Entry) -> Bool {
        entries.contains { other in
            other.lift > 0 && other.isRegister && other.wins(over: register)
                && register.isLater(than: other)
        }
    }
}
