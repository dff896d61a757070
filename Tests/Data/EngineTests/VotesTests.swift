import MartletEssentials
import MartletInjection
import MartletPeerProtocol
import MartletPlacement
import MartletReplication
import Testing

@testable import MartletEngine
@testable import MartletMembership

/// A partition moves from node 3 to node 4. One primary has accepted a proposal and another has
/// refused it, so a majority of both sets needs the companion.
@Suite struct VotesTests {
    @Test(arguments: [InjectedBug?.none, .majorityOfOneSet])
    func `a majority of the old primaries is not enough`(bug: InjectedBug?) {
        let (nodes, partition) = (
            (1...4).map { NodeNumber(rawValue: $0) }, PartitionID(rawValue: 0)
        )
        let transfer = Transfer(
            partition: partition, newcomer: nodes[3], leaver: nodes[0], stage: .filling, since: 1)
        let replicas = ReplicaSet(
            of: partition, in: Partitioning(count: 64),
            .init(primaries: Array(nodes[..<3]), fallbacks: [], transfer: transfer, remote: nil),
            by: PlacementView(epoch: 1, fence: 1), for: nodes[0], isUnverified: false)
        #expect(injecting(bug) { replicas.isMajority(PlaceSet(first: 2)) } == (bug != nil))
        #expect(replicas.isMajority(PlaceSet(first: 2).union(PlaceSet(3))))
    }
    @Test(arguments: [
        (Transfer.Stage.serving, PeerMessage.Refusal.notReplica, true),
        (.serving, .overloaded, false), (.filling, .notReplica, false),
    ])
    func `the new primaries suffice only once the leaver has dropped the partition`(
        stage: Transfer.Stage, refusal: PeerMessage.Refusal, isChosen: Bool
    ) {
        let (leaver, newcomer) = (NodeNumber(rawValue: 3), NodeNumber(rawValue: 4))
        let (partition, own) = (PartitionID(rawValue: 0), stage == .serving ? newcomer : leaver)
        let layout = ReplicaSet.Layout(
            primaries: [own, NodeNumber(rawValue: 1), NodeNumber(rawValue: 2)], fallbacks: [],
            transfer: Transfer(
                partition: partition, newcomer: newcomer, leaver: leaver, stage: stage, since: 1),
            remote: nil)
        let replicas = ReplicaSet(
            of: partition, in: Partitioning(count: 64), layout,
            by: PlacementView(epoch: 1, fence: 1), for: own, isUnverified: false)
        var votes = Votes(
            among: replicas, locked: PlaceSet(first: 2).union(PlaceSet(3)), needsLock: false)
        votes.noteSent(to: votes.targets(among: PlaceSet(first: 4).subtracting(PlaceSet(0))))
        votes.noteAccepted(by: 1, isDurable: false)
        votes.noteFailure(at: 2, .locked)
        #expect(votes.verdict == .open)
        votes.noteFailure(at: 3, refusal)
        #expect(votes.verdict == (isChosen ? .chosen : .open))
    }

    @Test func `a sole new primary chooses alone once the leaver has dropped the partition`() {
        let (leaver, own) = (NodeNumber(rawValue: 3), NodeNumber(rawValue: 4))
        let partition = PartitionID(rawValue: 0)
        let transfer = Transfer(
            partition: partition, newcomer: own, leaver: leaver, stage: .serving, since: 1)
        let replicas = ReplicaSet(
            of: partition, in: Partitioning(count: 64),
            .init(primaries: [own], fallbacks: [], transfer: transfer, remote: nil),
            by: PlacementView(epoch: 1, fence: 1), for: own, isUnverified: false)
        var round = KeyRound(directAt: Ballot(counter: 1, node: own), among: replicas)
        #expect(round.apply(.drafted(needsLock: false, storesOwn: false)) == .none)
        #expect(round.apply(.asked(PlaceSet(1))) == .none)
        #expect(round.apply(.failed(at: 1, .notReplica)) == .chosen)
    }
}

extension Votes {
    fileprivate init(
        among replicas: ReplicaSet, locked: PlaceSet, needsLock: Bool, storesOwn: Bool = false
    ) {
        self.init(replicas)
        begin(locked: locked, needsLock: needsLock, storesOwn: storesOwn)
    }
}
