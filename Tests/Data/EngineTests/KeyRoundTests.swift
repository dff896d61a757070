import MartletCausality
import MartletCommands
import MartletEssentials
import MartletInjection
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

/// The round alone. Its coordinator has place 0.
@Suite struct KeyRoundTests {
    private static func replicas(_ count: Int) throws -> ReplicaSet {
        var options = Cluster.Options()
        (options.nodes, options.n) = (count, count)
        let topology = try TopologyStore.shared.topology(options)
        let key = ObjectKey(Array("k".utf8))
        var probe = Routing(node: NodeNumber(rawValue: 1), topology)
        var routing = Routing(node: probe.replicas(of: key).nodes[0], topology)
        return routing.replicas(of: key)
    }

    private func ballot(_ counter: UInt64) -> Ballot {
        Ballot(counter: counter, node: NodeNumber(rawValue: 1))
    }
    private func intent(_ counter: UInt64) -> AcceptedProposal {
        AcceptedProposal(ballot: ballot(counter), scope: 1, record: [1])
    }
    private func places(_ all: Int...) -> PlaceSet {
        all.reduce(PlaceSet()) { $0.union(PlaceSet($1)) }
    }

    /// It has asked for the first of its locks, at ballot 10.
    private func locking(_ order: [Int], of count: Int, isInOrder: Bool = true) throws -> KeyRound {
        var plan = LockPlan(
            isOfMajority: true, isProposing: true, needsBallot: true, isInOrder: isInOrder)
        for place in order {
            plan.places.insert(place)
            plan.order.append(place)
        }
        var round = KeyRound(locking: plan, among: try Self.replicas(count))
        #expect(round.apply(.started(as: 7)) == .lock(places(order[0])))
        _ = round.apply(.drew(ballot(10)))
        return round
    }

    private func locked() throws -> KeyRound {
        var round = try locking([1, 0], of: 3)
        #expect(
            [round.apply(.granted(by: 1)), round.apply(.granted(by: 0))] == [
                .lock(places(0)), .merge,
            ])
        return round
    }

    private func proposing(storesOwn: Bool = false) throws -> KeyRound {
        var round = KeyRound(directAt: ballot(10), among: try Self.replicas(3))
        _ = round.apply(.drafted(needsLock: false, storesOwn: storesOwn))
        #expect(round.apply(.asked(places(1, 2))) == .none && round.state == .proposing)
        return round
    }

    @Test func `locks are taken one at a time, and a grant that was not asked for is ignored`()
        throws
    {
        var round = try locking([2, 0, 1], of: 5)
        #expect(round.apply(.granted(by: 1)) == .none)
        #expect(
            [2, 0, 1].map { round.apply(.granted(by: $0)) } == [
                .lock(places(0)), .lock(places(1)), .merge,
            ])
    }

    @Test func `a transaction asks for the other locks at once`() throws {
        var round = try locking([2, 0, 1], of: 3, isInOrder: false)
        #expect(
            [2, 0, 1].map { round.apply(.granted(by: $0)) } == [.lock(places(0, 1)), .none, .merge])
    }

    @Test func `only the first peer may raise the ballot`() throws {
        var round = try locking([1, 2, 0], of: 5)
        #expect(round.apply(.raised(to: ballot(12), by: 1)) == .none && round.ballot == ballot(12))
        _ = round.apply(.granted(by: 1))
        #expect(round.apply(.raised(to: ballot(13), by: 2)) == .restart)
    }

    @Test func `it evaluates only if no intent is open`() throws {
        var (clear, outbid) = (try locked(), try locked())
        #expect(clear.apply(.promised(open: [])) == .evaluate && clear.state == .evaluating)
        #expect(outbid.apply(.promised(open: [intent(11)])) == .restart && outbid.state == .locking)
    }

    @Test(arguments: [InjectedBug?.none, .adoptsLowest])
    func `it adopts the highest intent`(bug: InjectedBug?) throws {
        var round = try locked()
        let effect = injecting(bug) { round.apply(.promised(open: [intent(3), intent(5)])) }
        #expect(effect == .adopt(intent(bug == nil ? 5 : 3)) && round.state == .adopting)
    }

    @Test func `an intent is chosen if its acceptors and the coordinator are a majority`() throws {
        var round = try locking([1, 2, 0], of: 5)
        _ = round.apply(.shown(intent(3), by: 1))
        _ = round.apply(.shown(intent(5), by: 2))
        #expect(!round.provesChosen(ballot(5)))
        _ = round.apply(.shown(intent(5), by: 1))
        #expect(round.provesChosen(ballot(5)) && !round.provesChosen(ballot(3)))
    }
    @Test func `one acceptance and its own choose a proposal`() throws {
        var round = try proposing()
        #expect(round.apply(.failed(at: 1, .conflict)) == .none)
        #expect(round.apply(.accepted(by: 2, isDurable: false)) == .chosen && round.state == .idle)
    }

    @Test func `a durable proposal waits for any two disks`() throws {
        var round = try proposing(storesOwn: true)
        #expect(round.apply(.accepted(by: 1, isDurable: true)) == .storeOwn)
        #expect(round.apply(.asked(places(0))) == .none)
        var other = round
        #expect(round.apply(.accepted(by: 0, isDurable: true)) == .chosen)
        #expect(other.apply(.accepted(by: 2, isDurable: true)) == .chosen)
    }

    @Test func `a lost response leaves a doubt, and refusals do not`() throws {
        var round = try proposing()
        _ = round.apply(.failed(at: 1, .locked))
        var lost = round
        #expect(round.apply(.failed(at: 2, .conflict)) == .refused && round.state == .idle)
        #expect(lost.apply(.failed(at: 2, nil)) == .resolve && lost.state == .resolving)
    }

    @Test func `a prepare needs a majority, which need not include its coordinator`() throws {
        var round = KeyRound(directAt: ballot(10), among: try Self.replicas(3))
        #expect(round.apply(.prepares(at: places(0, 1, 2))) == .none)
        var refused = round
        #expect(
            [1, 2].map { round.apply(.accepted(by: $0, isDurable: true)) } == [.none, .prepared])
        #expect([1, 2].map { refused.apply(.failed(at: $0, .locked)) } == [.none, .refused])
    }
}
