internal import MartletCausality
public import MartletEssentials

extension Object {
    /// See `CausalContext.retireActors`. Other contexts are pruned instead.
    public mutating func retireActors(of node: NodeNumber, beforeEpochMs epochMs: UInt64) {
        if collections != nil { context.retireActors(of: node, beforeEpochMs: epochMs) }
    }

    /// The same values for a new cluster, whose nodes may use the retired epochs: the context lists
    /// the actors of the remaining entries again. It visits every cell.
    public var withoutRetiredActors: Object {
        var result = self
        result.context.filterExceptions { !$0.isFloor }
        let marks = result.covered.map { Dot(actor: $0.actor, counter: $0.counter) }
        for dot in marks where context.isRetired(dot.actor) { result.context.insert(through: dot) }
        _ = containsEvent {
            if context.isRetired($0.dot.actor) { result.context.insert(through: $0.dot) }
            return false
        }
        return result
    }
}

extension CellEntry {
    /// No sum of identities, of which that of none is 0. On disk and on the wire.
    fileprivate static let foldedBasis: UInt64 = 1

    /// Whether it holds the sum of several runs. In a merge it wins over its earlier form.
    var isFolded: Bool {
        if case .increment(_, basis: CellEntry.foldedBasis) = role { true } else { false }
    }
}

extension Cell {
    /// Drops what the cell keeps for each retired actor, after the event `dot` has written it.
    ///
    /// The oldest runs, up to the first of an actor that is not retired, are added to the last of
    /// them. All replicas have these runs, so of two concurrent folds one includes the other, and
    /// the merge keeps only that.
    mutating func foldRetiredActors(in context: CausalContext, after dot: Dot) {
        guard let own = entries.firstIndex(where: { $0.dot == dot && $0.isContent }) else { return }
        guard let ownRun = entries[own].run else {
            return entries[own].role = .value(
                entries[own].marks.filter { !context.isRetired($0.dot.actor) })
        }
        guard entries.count(where: { $0.run != nil && context.isRetired($0.dot.actor) }) > 1 else {
            return
        }
        var runs: [(entry: CellEntry, run: Run, superseded: Run)] = []
        forEachRun { runs.append(($0, $1, $2)) }
        // Removing a run would uncover an earlier state of it.
        guard runs.count == entries.count(where: { $0.run != nil }) else { return }
        // A run that an assignment has partly superseded must keep its start.
        var folded = runs.filter { $0.superseded == Run(start: $0.run.start) }
            .sorted { $0.entry.isEarlier(than: $1.entry) }.prefix {
                context.isRetired($0.entry.dot.actor)
            }
        guard case (var last, var sum, _)? = folded.popLast(), !folded.isEmpty else { return }
        for (entry, run, _) in folded {
            guard let amount = sum.amount.adding(run.amount), (sum.score + run.score).isFinite
            else { return }
            (sum.amount, sum.score) = (amount, sum.score + run.score)
            last.order = min(last.order, entry.order)
        }
        last.role = .increment(sum, basis: CellEntry.foldedBasis)
        let (removed, identity) = (Set(folded.map(\.entry.identity)), entries[own].identity)
        entries.removeAll { removed.contains($0.identity) }
        let basis = contentIdentity &- identity
        for index in entries.indices {
            if entries[index].identity == last.identity { entries[index] = last }
            if entries[index].identity == identity {
                entries[index].role = .increment(ownRun, basis: basis)
            }
        }
    }
}
