public import MartletCausality
public import MartletEssentials

/// A plain overwrite as its coordinator has made it: what a replica must not hold beside it.
///
/// A plain `SET` or `DEL` replaces all that its coordinator knows of the key. Where that is less
/// than what was acknowledged before, the rest would beat it by a greater stamp, be added to it, or
/// outlive its deadline, for good. The replicas see it and tell; before it answers, its coordinator
/// lifts the write above the registers among that (`Object.lift`), and removes the rest by one more
/// event. The write itself is not made again: it may have been seen, and been overwritten, by then.
///
/// - What was written by somebody who had seen the write must stay. Nobody whose event lies at a
///   replica that had not heard of the write has; at others it is told from what is there.
/// - Concurrent overwrites must not remove each other: of several, each could take away what the
///   next one stays for, until none is left. So they only rise. A deletion leaves nothing that
///   could: it takes every register.
public struct Overwrite: Sendable {
    /// The write event itself.
    public let dot: Dot
    /// What its coordinator had seen, and the event.
    private let context: CausalContext
    /// What it has left; nil after a deletion.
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
        leavesCells = written.cellCount > 0
    }

    /// What a replica holds that has to go.
    public struct Rest: Sendable {
        /// Registers among it. Whoever writes blindly may have read the overwrite elsewhere and
        /// have come to a replica before it: so these count only where enough replicas held them.
        public var registers: [Dot] = []
        /// Increments, deadlines and each actor's latest element write, which stands for its
        /// earlier ones: whoever makes one has asked a quorum.
        public var others: [Dot] = []
        public var marks: [CounterMark] = []
        /// The overwrite's dot, if a majority held `registers` before it, so that no quorum read
        /// can have shown it.
        public var unseen: Dot?

        public init() {}

        public var isEmpty: Bool { registers.isEmpty && others.isEmpty }

        /// Lets registers stay that lose against one which stays, in the coordinator's copy as it
        /// is by now. It has gone on since the deletion, and what it has written then may be what
        /// somebody else removes: of two at once each would take away what was written behind the
        /// other.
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

        /// What a removal of all that has seen.
        public var sighting: Sighting {
            var context = CausalContext()
            for dot in registers + others { context.insert(dot) }
            return Sighting(context, marks: marks)
        }

        /// Takes in what another replica has reported.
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
            let tables = merged.collections?.tables,
            tables.allSatisfy({ $0.typeEntries.contains { !context.contains($0.dot) } })
        else { return nil }
        var (object, collections) = (merged, Collections())
        collections.tables = tables.map { CellTable($0.type, typeEntries: $0.typeEntries) }
        object.collections = collections
        return object
    }

    /// What has to go of `merged`, a replica's copy with the overwrite merged into it.
    ///
    /// - Parameter wasKnown: the replica had heard of the overwrite before, so that something of
    ///   what it holds may have been written by somebody who had seen it.
    public func rest(in merged: Object, wasKnown: Bool) -> Rest {
        var rest = Rest()
        // Whoever has overwritten it has seen it, and removes what is left.
        let own = merged.entries.first { $0.dot == dot }
        guard !wasKnown || own != nil else { return rest }
        for other in merged.entries where !context.contains(other.dot) {
            if other.isRegister {
                // One who had seen the overwrite would have replaced it.
                guard let entry else {
                    rest.registers.append(other.dot)
                    continue
                }
                if other.wins(over: own ?? entry) { rest.registers.append(other.dot) }
            } else if other.hasContent {
                if wasKnown, let entry, other.isLater(than: entry) { continue }
                rest.others.append(other.dot)
                if let mark = other.mark { rest.marks.note(mark) }
            } else if !wasKnown || own?.hasDeadline ?? false {
                rest.others.append(other.dot)
            }
        }
        // An element write that had seen the overwrite would have superseded its value.
        var latest: [Dot] = []
        merged.collections?.forEachEvent { event in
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

    /// Whether it has entries that somebody who had seen `context` did not know of: only then can
    /// an overwrite with that context leave anything beside it here.
    public func holdsMore(than context: CausalContext) -> Bool {
        entries.indices.contains { !context.contains(entries[$0].dot) }
            || collections != nil && !context.includes(self.context)
                && collections?.containsEvent { !context.contains($0.dot) } ?? false
    }

    /// Lifts what a client sees beside the registers `earlier` above them, and says whether there
    /// was anything: the value of an overwrite which they came before, or of one that has replaced
    /// it since.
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
