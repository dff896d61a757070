public import MartletEssentials
public import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletQuery
public import MartletRecords

/// What the shards of a node tell its queries about the indexes. Any thread may use it.
///
/// Invariant: a slot is complete here only after its records are written, and stops being so before
/// any of them is deleted.
public final class NodeIndexes: Sendable {
    /// What this node has seen of one index.
    public struct Status: Sendable {
        public fileprivate(set) var definition: IndexDefinition
        /// The names and types of its fields.
        public let fields: [(name: [UInt8], type: String)]
        /// Those that this node has coordinated, and those of them that have failed.
        public fileprivate(set) var (queryCount, failureCount) = (0, 0)
        fileprivate let index: LocalIndex
        fileprivate var complete = SlotSet()
    }

    /// A snapshot, and the slots for which an index is complete in it.
    struct View {
        let snapshot: any IndexSnapshot
        let complete: SlotSet
        /// The last epoch by which a shard had deleted objects.
        let resetEpoch: UInt64
    }

    private struct State {
        var epoch: UInt64 = 0
        var all: [Status] = []
        var resetEpoch: UInt64 = 0
        /// Counts the times that slots have stopped being complete.
        var generation = 0
        var (repairCount, isRepairing) = (0, false)

        mutating func update(_ id: UInt32, _ change: (inout Status) -> Void) {
            if let place = all.firstIndex(where: { $0.index.id == id }) { change(&all[place]) }
        }
    }

    let storage: any IndexStorage
    let limits: QueryLimits
    let cursors = Locked(Cursors())
    private let state = Locked(State())

    public init(_ storage: any IndexStorage, limits: QueryLimits = QueryLimits()) {
        (self.storage, self.limits) = (storage, limits)
    }

    /// Nil if the newest topology of any shard lacks it.
    func index(_ id: UInt32) -> LocalIndex? {
        state.update { $0.all.first { $0.index.id == id }?.index }
    }

    // MARK: Shards

    func adopt(_ topology: Topology) {
        state.update { state in
            guard topology.epoch > state.epoch else { return }
            state.epoch = topology.epoch
            guard state.all.map(\.definition) != topology.indexes.maintained else { return }
            state.generation += 1
            state.all = topology.indexes.maintained.map { definition in
                var status = state.all.first { $0.index.id == definition.id } ?? Status(definition)
                status.definition = definition
                return status
            }
        }
    }

    /// - Parameter repairCount: the one by which the shard has last reset its indexes.
    func noteComplete(_ slots: SlotSet, in id: UInt32, repairCount: Int) {
        state.update { state in
            guard !state.isRepairing, state.repairCount == repairCount else { return }
            state.update(id) { $0.complete.formUnion(slots) }
        }
    }

    func noteReset(_ slots: SlotSet, epoch: UInt64) {
        state.update { state in
            (state.resetEpoch, state.generation) = (
                max(state.resetEpoch, epoch), state.generation + 1
            )
            for place in state.all.indices { state.all[place].complete.subtract(slots) }
        }
    }

    // MARK: Corruption

    /// Deletes the records of all indexes.
    public static let deletion = WriteBatch.Change.deleteRange(
        IndexKeys.family, from: IndexKeys.all.from, to: IndexKeys.all.to)

    /// Whether records of indexes can have names up to this one.
    public static func mayHaveRecords(in family: Family, before end: [UInt8]) -> Bool {
        family == IndexKeys.family && !end.lexicographicallyPrecedes(IndexKeys.all.from)
    }

    var repairCount: Int { state.update { $0.repairCount } }

    /// Runs something that loses records of the indexes. All are built again afterwards.
    public func repairing<Result, Failure>(_ body: () throws(Failure) -> Result) throws(Failure)
        -> Result
    {
        state.update { $0.isRepairing = true }
        noteReset(SlotSet(0..<SlotSet.slotCount), epoch: 0)
        defer { state.update { ($0.isRepairing, $0.repairCount) = (false, $0.repairCount + 1) } }
        return try body()
    }

    // MARK: Queries

    func view(of id: UInt32) -> View {
        let (complete, generation) = state.update { state in
            (state.all.first { $0.index.id == id }?.complete ?? SlotSet(), state.generation)
        }
        let snapshot = storage.snapshot()
        let (isSame, epoch) = state.update { ($0.generation == generation, $0.resetEpoch) }
        return View(snapshot: snapshot, complete: isSame ? complete : SlotSet(), resetEpoch: epoch)
    }

    func noteQuery(of id: UInt32, hasFailed: Bool) {
        state.update { state in
            state.update(id) {
                $0.queryCount += 1
                $0.failureCount += hasFailed ? 1 : 0
            }
        }
    }

    /// In the order of their creation.
    public var statuses: [Status] { state.update { $0.all.filter { !$0.definition.isRetired } } }
}

extension NodeIndexes.Status {
    fileprivate init(_ definition: IndexDefinition) {
        do {
            index = LocalIndex(id: definition.id, try IndexSchema(definition.arguments))
        } catch {
            fatalError("the topology has an invalid index: \(error.message)")
        }
        self.definition = definition
        fields = index.schema.fields.map { ($0.name, $0.typeName) }
    }

    /// Of the partitions that the node serves reads of: how many there are, and how many of them
    /// are indexed.
    public func progress(at node: NodeNumber, in topology: Topology) -> (held: Int, indexed: Int) {
        let partitioning = topology.partitioning
        let held = partitioning.all.filter { topology.placement.place(of: node, in: $0) != nil }
        return (
            held.count, held.count { complete.includes(SlotSet(partitioning.positions(of: $0))) }
        )
    }
}
