import MartletAntiEntropy
import MartletEssentials
import MartletMembership
import MartletPeerProtocol
import MartletPlacement
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// Comparing partitions with a replica whose answers the test gives.
@Suite struct ExchangesTests {
    private static let second: UInt64 = 1_000_000_000
    private static let peer = NodeNumber(rawValue: 2)

    private var exchanges = AntiEntropy()
    private var store: ReplicaStore
    private var context: ShardContext

    init() throws {
        let topology = try TopologyStore.shared.topology(Cluster.Options())
        let node = NodeNumber(rawValue: 1)
        let settings = ShardSettings(
            node: node, acknowledgesDurable: false, cacheBytesMax: 1 << 20)
        context = ShardContext(settings, Routing(node: node, topology))
        context.now = Now(monotonicNs: 100 * Self.second, wallMs: 1)
        store = ReplicaStore(settings, topology.partitioning)
        context.routing.setReachable(Self.peer, true)
        exchanges.pairs.shardCounts = [Self.peer: 1]

        context.settings.exchangeThresholds.streamKeys = nil
    }

    private var nowNs: UInt64 { context.now.monotonicNs }

    /// What the peer is asked after so long.
    private mutating func questions(
        afterMs ms: UInt64 = 0
    ) -> [(id: UInt64, question: TreeRequest)] {
        context.effects = []
        context.now.monotonicNs += ms * 1_000_000
        exchanges.beginTick(&store, &context)
        exchanges.tick((), &store, &context)
        return context.effects.compactMap(Self.question)
    }

    private static func question(_ effect: ShardEffect) -> (id: UInt64, question: TreeRequest)? {
        guard case .send(peer, .tree(let id, let question), _, _, _) = effect else { return nil }
        return (id, question)
    }

    /// Answers a question, and returns the one that follows at once, if any.
    @discardableResult
    private mutating func answer(
        _ id: UInt64, differing: [UInt16]
    ) -> (id: UInt64, question: TreeRequest)? {
        context.effects = []
        receive(AntiEntropyResponse.differing(differing).message(id: id), id)
        return context.effects.compactMap(Self.question).first
    }

    private mutating func receive(_ message: PeerMessage, _ id: UInt64) {
        exchanges.receive(PeerResponse(id: id, node: Self.peer, message: message), &store, &context)
    }

    private func pair(_ partition: PartitionID) -> RepairPair? {
        exchanges.shown(store, context).first {
            $0.partition == partition && $0.peer == Self.peer
        }
    }

    /// Has the first partition compared whose turn it is, which differs as a whole.
    private mutating func begin() throws -> (id: UInt64, partition: PartitionID) {
        for _ in 0..<1000 {
            guard let (id, question) = questions(afterMs: 10).first else { continue }
            if case .roots = question {
                answer(id, differing: [0])
            } else {
                let position = Position(rawValue: question.position)
                return (id, context.routing.partitioning.partition(of: position))
            }
        }
        throw Failure.nothingCompared
    }

    private mutating func admits(_ partition: PartitionID) -> Bool {
        let requester = PeerRequester(
            node: Self.peer, link: LinkID(rawValue: 1), id: exchanges.requests.nextID,
            header: PeerFrameHeader(epoch: context.routing.epoch))
        return exchanges.admit(requester, to: partition, context)
    }

    private enum Failure: Error { case nothingCompared }

    /// Clients write all the time, so there is hardly a moment at which roots are equal.
    @Test mutating func `parts that are equal one after the other are as good as a whole`() throws {
        let (id, partition) = try begin()
        let startNs = nowNs
        #expect(pair(partition)?.isVerified == false)
        context.now.monotonicNs += Self.second
        let branch = try #require(answer(id, differing: [3]))
        #expect(pair(partition)?.isUnderWay == true)
        answer(branch.id, differing: [])
        let found = try #require(pair(partition))
        #expect(found.isVerified)
        #expect(found.equalNs == startNs)
        #expect(!found.isUnderWay)
        #expect(found.obstacle == nil)
        // Half of the period, and nobody asks about it again.
        let periodMs = context.settings.antiEntropyPeriodNs / 1_000_000
        for _ in 0..<100 {
            for (_, question) in questions(afterMs: periodMs / 200) {
                let position = Position(rawValue: question.position)
                #expect(context.routing.partitioning.partition(of: position) != partition)
            }
        }
    }

    @Test(arguments: [1, 2] as [UInt16])
    mutating func `comparisons wait while either node receives a backlog of hints`(
        receiver: UInt16
    ) throws {
        for _ in 0..<1000 {
            exchanges.receive(.hintBacklog(NodeNumber(rawValue: receiver)), &store, &context)
            #expect(questions(afterMs: 10).isEmpty)
        }
        let (_, partition) = try begin()
        #expect(pair(partition)?.isUnderWay == true)
    }

    @Test mutating func `a backlog of hints delays comparisons only for so long`() {
        let startNs = nowNs
        repeat {
            exchanges.receive(.hintBacklog(Self.peer), &store, &context)
        } while questions(afterMs: 1000).isEmpty && nowNs < startNs + 2 * HintBacklogs.durationNsMax
        #expect((nowNs - startNs) / HintBacklogs.durationNsMax == 1)
    }

    @Test mutating func `a node with a backlog of hints admits only unverified partitions`() {
        let partition = PartitionID(rawValue: 0)
        exchanges.receive(.hintBacklog(Self.peer), &store, &context)
        #expect(admits(partition) == true)
        exchanges.receive(.hintBacklog(context.routing.node), &store, &context)
        #expect(admits(partition) == false)
        context.routing.unverified.open(partition)
        #expect(admits(partition) == true)
    }

    @Test mutating func `an answer that comes twice is none to the next question`() throws {
        let (id, partition) = try begin()
        let branch = try #require(answer(id, differing: [3]))
        #expect(branch.id != id)
        answer(id, differing: [])
        #expect(pair(partition)?.isUnderWay == true)
        #expect(pair(partition)?.isVerified == false)
    }

    @Test mutating func `an exchange that the other's absence overtakes verifies nothing`() throws {
        let (id, partition) = try begin()
        context.now.monotonicNs += Self.second
        exchanges.pairs.noteMissedWrites(of: Self.peer, in: partition, nowNs)
        answer(id, differing: [])
        #expect(pair(partition)?.isVerified == false)
        #expect(exchanges.outbox.nextSequence == .max)
    }

    /// Where leaves have many keys, to read all of them for one that differs would be felt.
    @Test mutating func `finer leaves are compared before keys are read`() throws {
        let partitioning = context.routing.partitioning
        let count = Segments.count(of: partitioning, scale: 2)
        var tree = SumTree(isKnown: true, scale: 2)
        for leaf in 0..<count { tree.set(KeySum(marks: 1, count: 1), of: leaf, of: count) }
        store.trees.start(with: FoundTrees(whole: partitioning.all.map { _ in tree }), &context)
        let (id, partition) = try begin()
        // The fourth branch, its sixth segment, and that once more.
        let branch = try #require(answer(id, differing: [3]))
        answer(branch.id, differing: [5])
        let segment = 3 * Segments.perBranch + 5
        let confirmed = try #require(
            questions(afterMs: 400).first {
                partitioning.partition(of: Position(rawValue: $0.question.position)) == partition
            })
        guard case .sums(_, scale: 0, span: 1, let one) = confirmed.question else {
            throw Failure.nothingCompared
        }
        #expect(one.map(\.first) == [UInt16(segment)])
        let closer = try #require(answer(confirmed.id, differing: [0]))
        guard case .sums(_, scale: 2, span: 1, let leaves) = closer.question else {
            throw Failure.nothingCompared
        }
        #expect(leaves.map { Int($0.first) } == (0..<4).map { 4 * segment + $0 })
        answer(closer.id, differing: [2])
        guard case .scan(let from, let to, _, _, _) = context.effects.last else {
            throw Failure.nothingCompared
        }
        let ends = [2, 3].map {
            RecordKey.first(
                at: Segments.start(of: 4 * segment + $0, partition, partitioning, scale: 2))
        }
        #expect([from, to] == ends)
    }

    @Test mutating func `what holds a pair back is named`() throws {
        let (id, partition) = try begin()
        #expect(pair(partition)?.obstacle == .isDue)
        receive(.refused(id: id, .unreadable), id)
        #expect(pair(partition)?.obstacle == .unanswered)
        exchanges.pairs.shardCounts = [:]
        #expect(pair(partition)?.obstacle == .knowsNoTrees)
        context.routing.setReachable(Self.peer, false)
        #expect(pair(partition)?.obstacle == .unreachable)
        let sum = try #require(
            RepairStatistics.sum(exchanges.shown(store, context)).first {
                $0.peer == Self.peer
            })
        #expect(sum.heldBack == sum.partitions)
        #expect(sum.partitions(behind: .unreachable) == sum.partitions)
    }

    @Test mutating func `a partition that an admin names goes before all that is due`() throws {
        let named = PartitionID(rawValue: 40)
        _ = questions()
        exchanges.compareNow(RepairChoice(), nowNs)
        exchanges.compareNow(RepairChoice(partitions: 40...40), nowNs)
        let position = try #require(questions().first?.question.position)
        #expect(context.routing.partitioning.partition(of: Position(rawValue: position)) == named)
    }
}
