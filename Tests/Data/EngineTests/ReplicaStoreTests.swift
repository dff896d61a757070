import MartletAntiEntropy
import MartletCausality
import MartletEssentials
import MartletMembership
import MartletObjects
import MartletPlacement
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// The store alone, without Coordination or Maintenance.
@Suite struct ReplicaStoreTests {
    private enum Failure: Error { case unexpected }

    private var context: ShardContext
    private var store: ReplicaStore
    private let key = ObjectKey(Array("k".utf8))

    init() throws {
        let topology = try TopologyStore.shared.topology(Cluster.Options())
        let node = NodeNumber(rawValue: 1)
        var settings = ShardSettings(node: node, acknowledgesDurable: true, cacheBytesMax: 1 << 20)
        settings.parkedMax = 3
        context = ShardContext(settings, Routing(node: node, topology))
        context.now = Now(monotonicNs: 1_000_000_000, wallMs: 1000)
        store = ReplicaStore(settings, topology.partitioning)
    }

    private var remote: Object {
        var object = Object()
        let dot = Dot(actor: Actor(node: NodeNumber(rawValue: 2), epochMs: 1), counter: 1)
        object.write(
            .assign([7], deadline: .remove), dot: dot, stamp: Timestamp(wallMs: 10), nowMs: 0)
        return object
    }

    private mutating func wait(_ number: UInt64, awaitsRepair: Bool = false) -> UInt64? {
        let token = WaiterToken(owner: number == 2 ? .maintenance : .coordination, number: number)
        let waiter = LoadWaiter(token: token, awaitsRepair: awaitsRepair, sinceNs: 0)
        return store.load(key, for: waiter, &context)
    }

    @Test mutating func `replacing an unreadable record counts its partition again`() {
        let partition = context.routing.partition(of: key)
        let usage = BoundUsage(bytes: 300, keys: 1)
        store.accounts.usage = [context.routing.partitioning.all.map { _ in usage }]
        _ = store.replaceUnreadable(key, remote, &context)
        #expect(!store.accounts.isCounted(partition))
    }

    @Test mutating func `wake-ups between ticks do not sweep the cache`() {
        for index in 0..<1000 {
            _ = store.cache.insert(ObjectKey(Array("\(index)".utf8)), remote, writtenBatch: 0)
        }
        store.noteReassignment()
        for (ms, isSweeping) in [(1000..<1010, true), (1010..<1100, false)] {
            for now in ms {
                context.now = Now(monotonicNs: UInt64(now) * 1_000_000, wallMs: UInt64(now))
                store.sweepMemory(&context)
            }
            #expect(store.cache.isSweeping == isSweeping)
        }
    }

    @Test mutating func `one read serves all waiters in order, within a shared bound`() {
        let loads = [wait(3), wait(2), wait(1), wait(4)]
        #expect(loads == [1, 1, 1, nil])
        #expect(context.effects.count == 1)
        let report = store.finishLoad(1, .value(nil), &context)
        #expect(report?.waiters.map(\.token.number) == [3, 2, 1])
        #expect(store.loads.count == 0)
    }

    @Test mutating func `waiters of an unreadable record stay until it is repaired`() throws {
        _ = [wait(1, awaitsRepair: true), wait(2)]
        let failed = store.finishLoad(1, .value([0xFF]), &context)
        #expect(failed?.waiters.map(\.token.number) == [2])
        store.finishRepair(of: key, remote, &context)
        guard let report = store.reports.take(&context), case .loaded(let handle) = report.outcome
        else { throw Failure.unexpected }
        #expect(report.waiters.map(\.token.number) == [1])
        let value = store.copy(of: handle).visible(nowMs: 0)?.bytes
        #expect(value == [7])
    }

    @Test mutating func `no load succeeds beside a repair, or outlives it`() throws {
        _ = wait(1, awaitsRepair: true)
        _ = store.finishLoad(1, .unreadable, &context)
        _ = wait(3, awaitsRepair: true)
        guard case .failed = store.finishLoad(2, .value(remote.encoded()), &context)?.outcome else {
            throw Failure.unexpected
        }
        _ = wait(4, awaitsRepair: true)
        store.finishRepair(of: key, remote, &context)
        var waiters: [UInt64] = []
        while let report = store.reports.take(&context) {
            waiters += report.waiters.map(\.token.number)
        }
        #expect(waiters == [1, 3, 4])
        let late = store.finishLoad(3, .unreadable, &context)
        #expect(late == nil)
    }

    @Test(arguments: [(100_000, 1_000_000), (500_000, 560_000)] as [(UInt64, UInt64)])
    mutating func `the timestamp bound survives a step back of up to twice the drift bound`(
        backMs: UInt64, boundMs: UInt64
    ) {
        context.now.wallMs = 1_000_000
        _ = context.clock.nextStamp(after: .zero, context.now)
        store.finishBatch(adding: { _ in }, &context)
        context.now.wallMs -= backMs
        _ = context.clock.nextStamp(after: .zero, context.now)
        store.finishBatch(adding: { _ in }, &context)
        #expect(store.latestStampMs(context) == boundMs)
    }

    @Test mutating func `changes reach the batch, the tree and whoever watches`() throws {
        _ = wait(1)
        guard case .loaded(let handle) = store.finishLoad(1, .value(nil), &context)?.outcome else {
            throw Failure.unexpected
        }
        let (record, _) = store.apply(.plain(.assign([1], deadline: .remove)), to: handle, &context)
        guard case .write(.put(.objects, RecordKey.head(of: key), record)) = context.effects.last
        else { throw Failure.unexpected }
        store.retainSnapshot(handle)
        store.trackChanges(handle, watchingMerges: true)
        let refusal = store.merge(
            Delta(head: remote, headRecord: nil), into: handle, .pushed, &context)
        let (snapshot, hasMerged) = (store.releaseSnapshot(handle), store.unwatchMerges(handle))
        #expect(refusal == nil && hasMerged && !store.isUnchanged(handle))
        #expect(snapshot?.object.encoded() == record)
        let partition = context.routing.partition(of: key)
        #expect(store.trees[partition, nil]?.total.count == 1)
        store.purge(handle: handle, &context)
        #expect(store.trees[partition, nil]?.total == .zero)
    }
}
