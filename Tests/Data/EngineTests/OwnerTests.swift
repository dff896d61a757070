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

/// Each owner of a shard's state without a data plane: with a context, and what it is handed.
@Suite struct OwnerTests {
    private var context: ShardContext
    private var store: ReplicaStore
    private let token = WaiterToken(owner: .coordination, number: 9)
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
        context = ShardContext(settings, routing)
        context.now = Now(monotonicNs: 100_000_000_000, wallMs: 1000)
        store = ReplicaStore(settings, topology.partitioning)
    }

    private enum Failure: Error { case unexpected }

    private func request(_ operation: MartletCommands.Operation, on key: ObjectKey) -> Request {
        Request(
            origin: .client(1), key: key, operation: operation,
            consistency: Consistency(r: 2, w: 2, timeoutMs: 1000))
    }

    private mutating func makeCoordination() -> Coordination {
        var coordination = Coordination(context)
        for node in context.routing.members {
            coordination.noteLinkOpened(to: node, &store, &context)
            context.peerClocks.note(node, remoteNs: 5, atNs: context.now.monotonicNs)
        }
        return coordination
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
        context.effects.compactMap {
            if case .send(let node, let message, _, _, _) = $0 { (node, message) } else { nil }
        }
    }

    private var replies: [Reply] {
        context.effects.compactMap { if case .reply(_, let reply, _) = $0 { reply } else { nil } }
    }

    private var holdsOfAnswers: [Hold] {
        context.effects.compactMap { if case .answer(_, _, let hold) = $0 { hold } else { nil } }
    }

    /// Brings the key into memory, which the disk does not have.
    private mutating func load() throws -> CacheHandle {
        _ = store.load(key, for: LoadWaiter(token: token, sinceNs: 0), &context)
        guard case .read(_, let read, _, _) = context.effects.popLast(),
            case .loaded(let handle) = store.finishLoad(read.number, .value(nil), &context)?.outcome
        else { throw Failure.unexpected }
        return handle
    }

    @Test func `the source of dots goes on under an actor only until its horizon moves`() {
        var dots = DotSource(context.settings)
        var effects: [ShardEffect] = []
        let first = dots.next(after: nil, seen: nil, context.now, into: &effects)
        let second = dots.next(after: first, seen: nil, context.now, into: &effects)
        #expect(second == Dot(actor: first.actor, counter: 2))
        dots.moveHorizon(pastEpochMs: 0, hasForgotten: true, context.now, into: &effects)
        let third = dots.next(after: first, seen: nil, context.now, into: &effects)
        #expect(third.actor.epochMs > first.actor.epochMs && third.counter == 1)
    }

    @Test mutating func `the coordinator of writes counts its own copy once it is durable`() throws
    {
        var coordination = makeCoordination()
        _ = try load()
        coordination.receive(request(.set([7]), on: key), &store, &context)
        try #require(sent.map(\.to) == peers)
        let id = try #require(sent[0].message.requestID)
        coordination.noteWritten(id, by: peers[0], isDurable: true, &store, &context)
        context.batches.noteWritten(context.batches.close() ?? 0)
        coordination.noteStored(&store, &context)
        #expect(replies == [])
        context.batches.noteDurable(1)
        coordination.noteStored(&store, &context)
        #expect(replies == [.ok])
    }

    @Test mutating func `the coordinator of reads asks another where one fails`() throws {
        var coordination = makeCoordination()
        _ = try load()
        coordination.receive(request(.get, on: key), &store, &context)
        try #require(sent.count == 1)
        let id = try #require(sent[0].message.requestID)
        coordination.noteFailure(of: id, at: sent[0].to, nil, &store, &context)
        try #require(sent.map(\.to).sorted() == peers.sorted())
        coordination.noteResponse(.same(id: id), from: sent[1].to, &store, &context)
        #expect(replies == [.null])
        #expect(coordination.leftovers == [])
    }

    @Test mutating func `the coordinator of forwards passes a replica's answer on`() throws {
        var coordination = makeCoordination()
        coordination.receive(request(.get, on: foreignKey), &store, &context)
        let (node, message) = try #require(sent.first)
        #expect(
            context.routing.primaries(of: context.routing.partition(of: foreignKey)).contains(node))
        let id = try #require(message.requestID)
        coordination.noteResponse(
            .forwarded(id: id, reply: Array(":5\r\n".utf8)), from: node, &store, &context)
        #expect(replies == [.integer(5)])
        #expect(coordination.leftovers == [])
    }

    private mutating func keepHint() {
        let receipt = HintTask.Receipt(
            token: token, wantsDurability: false, isLocalWrite: false, isSoleCopy: false)
        store.hints.carryOut(.keep(record: record, target: peers[1], for: receipt), key, &context)
    }

    @Test mutating func `the hint store confirms a hint after its batch`() throws {
        keepHint()
        #expect(!store.hints.hasNoHints(of: context.routing.partition(of: key)))
        context.batches.noteWritten(context.batches.close() ?? 0)
        store.hints.answerStored(&context)
        #expect(context.notices.pending == 0)
        context.batches.noteDurable(1)
        store.hints.answerStored(&context)
        guard case .finished(token, .stored(isDurable: true)) = store.hints.reports.take(&context)
        else { throw Failure.unexpected }
    }

    @Test mutating func `the deliverer of hints removes one when its target has it`() throws {
        var deliverer = HintedHandoff()
        keepHint()
        var stored: [Record] = []
        for case .write(.put(.hints, HintRecord.key(peers[1], key), let value)) in context.effects {
            stored.append(Record(key: HintRecord.key(peers[1], key), value: value))
        }
        context.batches.noteWritten(context.batches.close() ?? 0)
        for _ in 0..<500 where sent.isEmpty {
            context.effects = []
            context.now.monotonicNs += 10_000_000
            deliverer.tick((), &store, &context)
            for case .scan(_, _, _, let token, _) in context.effects {
                deliverer.finishScan(
                    token, .chunk(stored, next: nil), &store, &context)
            }
        }
        guard case (peers[1], .handoff(let id, let entries))? = sent.first else {
            throw Failure.unexpected
        }
        #expect(entries.map(\.record) == [record] && context.counters.hintsDelivered == 0)
        let response = PeerMessage.handedOver(id: id, windowBytes: 1 << 20, refused: [])
        deliverer.receive(PeerResponse(id: id, node: peers[1], message: response), &store, &context)
        #expect(context.counters.hintsDelivered == 1)
    }

    @Test mutating func `the receiver of hints merges them, and answers after an fsync`() throws {
        var receiver = HandoffReceiver()
        let handle = try load()
        let entries = [HandoffEntry(key: PeerKey(key), record: record)]
        let handoff = IncomingHandoff(
            link: LinkID(rawValue: 7), node: NodeNumber(rawValue: 2), id: 9, entries: entries)
        receiver.serve(handoff, &store, &context)
        #expect(store.copy(of: handle).encoded() == record)
        #expect(holdsOfAnswers == [Hold(batch: 1, isDurable: true)])
    }
}
