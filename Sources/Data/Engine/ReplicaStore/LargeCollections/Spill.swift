internal import MartletCausality
internal import MartletEssentials
internal import MartletObjects

/// What the cache keeps beside a collection whose cells are not in its head record.
struct Spill: Sendable {
    /// One store of the object: which cells the events outside `base` have touched.
    private struct Step: Sendable {
        let base: CausalContext
        /// Of the object before the step.
        let fingerprint: UInt64
        var names: [CellName]
        let size: Int
    }

    private struct State: Sendable {
        var stored: Object
        let generation: UInt64
        let prefix: [UInt8]
        var paged: PagedCollection?
        var journal: ArraySlice<Step> = []
        var journalSize = 0
    }

    /// Enough for the writes that arrive while a new replica receives a million cells.
    private static let journalSizeMax = 8 << 20
    /// A receiver rewrites pages for each cell of a patch at once. Beyond this it copies in steps.
    private static let pagedJournalSizeMax = 1 << 20
    private static let journalSizeMin = 2 << 10
    /// What a name counts besides its bytes.
    private static let nameOverhead = 64

    /// Exactly one element: a copy-on-write box of the size of a pointer.
    private var state: [State]

    init(_ stored: Object, generation: UInt64, prefix: [UInt8]) {
        state = [State(stored: stored, generation: generation, prefix: prefix)]
    }

    init(_ paged: PagedCollection) {
        state = [
            State(
                stored: paged.object, generation: paged.generation, prefix: paged.prefix,
                paged: paged)
        ]
    }

    /// Nil if it has a record for each cell, as below feature level 4.
    var paged: PagedCollection? {
        get { state[0].paged }
        _modify { yield &state[0].paged }
    }

    var isCorrupt: Bool { state[0].paged?.isCorrupt ?? false }
    var isPaged: Bool { state[0].paged != nil }
    var outline: [UInt8] { state[0].paged?.outline ?? stored.outline(generation: generation) }

    /// The object that the records hold.
    var stored: Object { state[0].stored }
    var generation: UInt64 { state[0].generation }
    /// Of the keys of its cell records.
    var prefix: [UInt8] { state[0].prefix }
    var journalSize: Int { state[0].journalSize }

    /// Whether a step with so many names could stay in the journal.
    func mayJournal(_ count: Int) -> Bool { count * Self.nameOverhead <= journalSizeLimit }

    private var journalSizeLimit: Int { isPaged ? Self.pagedJournalSizeMax : Self.journalSizeMax }

    /// Notes that the records now hold `object`.
    ///
    /// - Parameter names: every cell that the object's new events have touched, including those
    ///   that were added and removed again; nil if that is unknown, which ends the journal.
    mutating func advance(to object: Object, touching names: [CellName]?) {
        let before = exchange(&state[0].stored, with: object)
        guard let names else { return (state[0].journal, state[0].journalSize) = ([], 0) }
        let size = names.reduce(160) { $0 + Self.nameOverhead + $1.size }
        state[0].journal.append(
            Step(base: before.context, fingerprint: before.fingerprint, names: names, size: size))
        state[0].journalSize += size
        let sizeMax = min(max(object.memorySize / 4, Self.journalSizeMin), journalSizeLimit)
        while state[0].journalSize > sizeMax, let oldest = state[0].journal.indices.first {
            // A slice keeps its removed elements alive until it is reallocated.
            state[0].journal[oldest].names = []
            let size = state[0].journal.removeFirst().size
            state[0].journalSize -= size
        }
    }

    /// Folds the deltas of a paged collection; false after corruption.
    mutating func fold(into writes: inout PageWrites) -> Bool {
        guard state[0].paged?.fold(into: &writes) == true, let paged else { return false }
        state[0].stored = paged.object
        return true
    }

    func reachesBack(to fingerprint: UInt64) -> Bool {
        state[0].journal.lastIndex { $0.fingerprint == fingerprint } != nil
    }

    /// The patch for a replica that holds an earlier version; nil if the journal lacks it.
    func patch(since fingerprint: UInt64) -> [UInt8]? {
        state[0].journal.lastIndex { $0.fingerprint == fingerprint }.flatMap(patch(fromStep:))
    }

    /// The same for a replica that has seen `context`.
    func patch(since context: CausalContext) -> [UInt8]? {
        state[0].journal.lastIndex { context.includes($0.base) }.flatMap(patch(fromStep:))
    }

    private func patch(fromStep index: Int) -> [UInt8]? {
        let steps = state[0].journal[index...]
        let changes = CellChanges(steps.flatMap(\.names), of: stored)
        guard !isCorrupt else { return Object.invalidRecord }
        // The journal bounds only the names.
        guard changes.size <= Object.payloadSizeMax else { return nil }
        return ObjectPatch.encode(outline: stored.outline(), base: steps[index].base, changes)
    }
}
