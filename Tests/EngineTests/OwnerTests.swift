import MartletCausality
import MartletCommands
import MartletEssentials
import MartletMembership
import MartletObjects
import MartletPeerProtocol
import MartletPlacement
import MartletRESP
import MartletRecords
import MartletReplication
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// Each owner of a shard's state without a data plane: with a scope, and what it is handed.
@Suite struct OwnerTests {
    private var scope: Scope
    private var objects: ObjectStore
    /// One that this node holds, with `peers`, and one that it does not.
    private let key: ObjectKey
    private let foreignKey: ObjectKey
    private let peers: [NodeNumber]

    init() throws {
        var options = Cluster.Options()
        options.nodes = 5
        let topology = try TopologyStore.shared.topology(options)
        let node = NodeNumber(rawValue: 1)
        let settings = ShardSettings(node: node, acknowledgesDurable: true, cacheBytesMax: 1 << 20)
        var routing = Routing(node: node, topology)
        for other in routing.members where other != node { routing.setReachable(other, true) }
        let keys = (0..<100).map { ObjectKey(Array("k\($0)".utf8)) }
        let held = keys.filter { routing.replicas(of: $0).isHeldHere }
        key = try #require(held.first)
        foreignKey = try #require(keys.first { !held.contains($0) })
        peers = routing.others(of: routing.partition(of: key))
        scope = Scope(settings, routing)
        scope.now = Now(monotonicNs: 100_000_000_000, wallMs: 1000)
        objects = ObjectStore(settings, topology.partitioning)
    }

    private enum Failure: Error { case unexpected }

    private func arrival(_ operation: MartletCommands.Operation, on key: ObjectKey) -> Arrival {
        let request = Request(
            origin: .client(1), key: key, operation: operation,
            consistency: Consistency(r: 2, w: 2, timeoutMs: 1000))
        return Arrival(request: request, atNs: scope.now.monotonicNs)
    }

    /// What another node has written.
    private var record: [UInt8] {
        var object = Object()
        object.write(
            .assign([7], deadline: .remove),
            dot: Dot(actor: Actor(node: peers[0], epochMs: 1), counter: 1),
            stamp: Timestamp(wallMs: 10), nowMs: 0)
        return object.encoded()
    }

    private var sent: [(to: NodeNumber, message: PeerMessage)] {
        scope.effects.compactMap {
            if case .send(let node, let message, _, _) = $0 { (node, message) } else { nil }
        }
    }

    private var replies: [Reply] {
        scope.effects.compactMap { if case .reply(_, let reply, _) = $0 { reply } else { nil } }
    }

    private var holdsOfAnswers: [Hold] {
        scope.effects.compactMap { if case .answer(_, _, let hold) = $0 { hold } else { nil } }
    }

    /// Brings the key into memory, which the disk does not have, for so many that wait.
    private mutating func load(waiters: Int = 1) throws -> (slot: Int, waiters: Int) {
        for _ in 0..<waiters { _ = objects.park(.expiry, for: key, &scope) }
        guard case .read(_, let token, _, _) = scope.effects.popLast(),
            case .ready(let slot, let waiting) = objects.finishLoad(
                token.number, .value(nil), &scope)
        else { throw Failure.unexpected }
        return (slot, waiting.count)
    }

    @Test func `the source of dots goes on under an actor only until its horizon moves`() {
        var dots = DotSource(scope.settings, flushStamp: .zero)
        var effects: [ShardEffect] = []
        let first = dots.next(after: nil, seen: nil, scope.now, into: &effects)
        let second = dots.next(after: first, seen: nil, scope.now, into: &effects)
        #expect(second == Dot(actor: first.actor, counter: 2))
        dots.moveHorizon(pastEpochMs: 0, hasForgotten: true, scope.now, into: &effects)
        let third = dots.next(after: first, seen: nil, scope.now, into: &effects)
        #expect(third.actor.epochMs > first.actor.epochMs && third.counter == 1)
    }

    @Test mutating func `the store reads once for all who wait, and writes into the batch`() throws
    {
        let (slot, waiters) = try load(waiters: 3)
        #expect(waiters == 3 && scope.effects.isEmpty)
        let (record, _) = objects.write(.plain(.assign([1], deadline: .remove)), slot: slot, &scope)
        guard case .write(.put(.objects, RecordKey.head(of: key), record)) = scope.effects.last
        else { throw Failure.unexpected }
        #expect(scope.batches.hasStores)
    }

    @Test mutating func `the coordinator of writes counts its own copy once it is durable`() throws
    {
        var writes = WriteCoordinator()
        let write = writes.replicate(
            record, .ok, arrival(.set([7]), on: key), scope.routing.replicas(of: key),
            PlaceSet(), slot: 0, isOverwrite: false, &scope)
        #expect(sent.map(\.to) == peers)
        writes.settle(try #require(write).id, peers[0], isDurable: true, &scope)
        scope.batches.noteWritten(1)
        writes.settleOwnStores(&scope)
        #expect(replies == [])
        scope.batches.noteDurable(1)
        writes.settleOwnStores(&scope)
        #expect(replies == [.ok])
    }

    @Test mutating func `the coordinator of reads asks another where one fails`() throws {
        var reads = ReadCoordinator()
        for node in scope.routing.members { reads.open(node) }
        let slot = try load().slot
        _ = reads.start(
            [arrival(.get, on: key)], [], slot: slot, scope.routing.replicas(of: key), &objects,
            &scope)
        try #require(sent.count == 1)
        let id = try #require(sent[0].message.requestID)
        _ = reads.fail(id, sent[0].to, &objects, &scope)
        try #require(sent.map(\.to).sorted() == peers.sorted())
        let end = reads.settle(id, sent[1].to, &objects, &scope) { $0.takesSame(from: $1) }
        guard case .finished(isHeld: true) = end?.outcome else { throw Failure.unexpected }
        #expect(reads.requestCount == 0)
    }

    @Test mutating func `the coordinator of forwards passes a replica's answer on`() throws {
        var forwards = ForwardCoordinator()
        for node in scope.routing.members {
            forwards.open(node)
            forwards.noteClock(node, remoteNs: 5, atNs: scope.now.monotonicNs)
        }
        forwards.forward(arrival(.get, on: foreignKey).request, &scope)
        let (node, message) = try #require(sent.first)
        #expect(scope.routing.primaries(of: scope.routing.partition(of: foreignKey)).contains(node))
        forwards.finish(try #require(message.requestID), node, Array(":5\r\n".utf8), &scope)
        #expect(replies == [.integer(5)])
        #expect(forwards.flights.count == 0)
    }

    private mutating func keeperOfOneHint() -> HintKeeper {
        var keeper = HintKeeper()
        let asker = HintTask.Asker(link: LinkID(rawValue: 7), id: 9, wantsDurability: false)
        keeper.carryOut(.keep(record: record, target: peers[1], for: asker), key, &scope)
        return keeper
    }

    @Test mutating func `the keeper of hints confirms one after its batch`() {
        var keeper = keeperOfOneHint()
        #expect(!keeper.keepsNothing(of: scope.routing.partition(of: key)))
        scope.batches.noteWritten(1)
        keeper.answerStored(&scope)
        #expect(holdsOfAnswers == [])
        scope.batches.noteDurable(1)
        keeper.answerStored(&scope)
        #expect(holdsOfAnswers.count == 1)
    }

    @Test mutating func `the deliverer of hints removes one when its target has it`() throws {
        var (keeper, deliverer) = (keeperOfOneHint(), HintDeliverer())
        var stored: [Record] = []
        for case .write(.put(.hints, HintRecord.key(peers[1], key), let value)) in scope.effects {
            stored.append(Record(key: HintRecord.key(peers[1], key), value: value))
        }
        scope.batches.noteWritten(scope.batches.close() ?? 0)
        for _ in 0..<500 where sent.isEmpty {
            scope.effects = []
            scope.now.monotonicNs += 10_000_000
            deliverer.tick(&keeper, &scope)
            for case .scan(_, _, _, let token, _) in scope.effects {
                deliverer.finishScan(token.number, .chunk(stored, next: nil), &keeper, &scope)
            }
        }
        guard case (peers[1], .handoff(let id, let entries))? = sent.first else {
            throw Failure.unexpected
        }
        #expect(entries.map(\.record) == [record] && scope.counters.hintsDelivered == 0)
        deliverer.noteHandedOver(id, windowBytes: 1 << 20, [], &keeper, &scope)
        #expect(scope.counters.hintsDelivered == 1)
    }

    @Test mutating func `the receiver of hints merges them, and answers after an fsync`() throws {
        var receiver = HintReceiver()
        let slot = try load().slot
        let entries = [HandoffEntry(key: PeerKey(key), record: record)]
        receiver.receive(9, entries, link: LinkID(rawValue: 7), &objects, &scope)
        #expect(objects.copy(slot: slot).encoded() == record)
        #expect(holdsOfAnswers == [Hold(batch: 1, isDurable: true)])
    }
}
