import MartletCausality
import MartletCommands
import MartletEssentials
import MartletInjection
import MartletMembership
import MartletObjects
import MartletPeerProtocol
import MartletRecords
import MartletReplication
import Testing

@testable import MartletEngine
@testable import MartletRESP
@testable import MartletSimulator

/// Commands that wait behind an overwrite.
@Suite struct ContestTests {
    @Test func `only a write that has read a quorum first needs no reports`() throws {
        let topology = try TopologyStore.shared.topology(Cluster.Options())
        var routing = Routing(node: NodeNumber(rawValue: 1), topology)
        let key = ObjectKey(Array("k".utf8))
        let replicas = routing.replicas(of: key)
        func hasSeenAll(_ name: String, r: Int) -> Bool {
            let request = Request(
                origin: .client(1), key: key, operation: .init(name, "v"),
                consistency: Consistency(r: r, w: 2, timeoutMs: 100))

            return PendingCommand(request: request, arrivedNs: 0, sequence: 1).hasSeenAll(
                replicas, PlaceSet())
        }
        #expect(hasSeenAll("GETSET", r: 2))
        #expect(!hasSeenAll("GETSET", r: 1) && !hasSeenAll("SET", r: 2))
    }

    @Test(arguments: [InjectedBug?.none, .ignoresUncovered])
    func `an overwrite beats a missed value with a later timestamp`(bug: InjectedBug?) throws {
        try injecting(bug) {
            let cluster = try Cluster(Cluster.Options())
            cluster[1].hiddenSkewMs = 500
            cluster.network.rules[.init(from: 1, to: 3)] = .lose
            let replies = [("SET k a", 1), ("SET k b", 3), ("GET k", 2)].map { command, node in
                let number = cluster.submit(command, at: node)
                cluster.wait(ms: 100)
                return cluster.clients[number].reply?.summary
            }
            #expect(replies == ["OK", "OK", bug == nil ? "b" : "a"])
        }
    }

    /// Without a majority, that value cannot have been acknowledged before the overwrite.
    @Test(arguments: [InjectedBug?.none, .coversAtOnce])
    func `an overwrite leaves a value that only one replica reports`(bug: InjectedBug?) throws {
        try injecting(bug) {
            let (sent, id) = try overwritten()
            var replica = sent
            let record = try besideLast(replica).encoded()
            replica.answer(
                .wroteBeside(id: id, isDurable: true, wasKnown: false, record: record), from: 2)
            replica.answer(.wrote(id: id, isDurable: true), from: 3)
            #expect(replica.plane.counters.coverings == (bug == nil ? 0 : 1))
        }
    }

    /// What the others hold may have come after its client had gone on through another node.
    @Test(arguments: [0, 2000] as [UInt64])
    func `an overwrite that stood still is not lifted`(stillMs: UInt64) throws {
        let (sent, id) = try overwritten()
        var replica = sent
        let held = try besideLast(replica)
        replica.standStill(ms: stillMs)
        for node in UInt16(2)...3 {
            let answer = PeerMessage.wroteBeside(
                id: id, isDurable: true, wasKnown: false, record: held.encoded())
            replica.answer(answer, from: node)
        }
        #expect(replica.plane.counters.coverings == (stillMs == 0 ? 1 : 0))
        #expect(replica.replies.contains { $0.isError } == (stillMs > 0))
    }

    /// It has found out what the others hold before the overwrite was put above that.
    @Test func `a read that meets a contest asks again after it`() throws {
        let (sent, id) = try overwritten()
        var replica = sent
        replica.request("k", .get, client: 2, r: 2, timeoutMs: 1000)
        let check = try #require(replica.checks.last)
        let beside = try besideLast(replica)
        replica.answer(.differs(id: check, record: beside.encoded()), from: 2)
        replica.answer(.differs(id: check, record: beside.encoded()), from: 3)
        for node in UInt16(2)...3 {
            let answer = PeerMessage.wroteBeside(
                id: id, isDurable: true, wasKnown: false, record: beside.encoded())
            replica.answer(answer, from: node)
        }
        #expect(replica.plane.counters.coverings == 1)
        replica.commit()
        for node in UInt16(2)...3 {
            replica.answer(.wrote(id: check, isDurable: true), from: node)
        }
        #expect(replica.repliesByClient[2] == nil)
        #expect(replica.checks.last != check)
    }

    /// A read may have shown the overwrite, and then the other value: it must not win again.
    @Test(arguments: [true, false])
    func `a replica reports only values that arrived before the overwrite`(
        isOtherFirst: Bool
    ) throws {
        let records = [UInt16(2), 3].map { node in
            var object = Object()
            let actor = Actor(node: NodeNumber(rawValue: node), epochMs: 1)
            object.write(
                .assign([UInt8(node)], deadline: .remove), dot: Dot(actor: actor, counter: 1),
                stamp: Timestamp(rawValue: UInt64(node)), nowMs: 0)
            return object.encoded()
        }
        let key = PeerKey(ObjectKey(Array("k".utf8)))
        var replica = try Replica()
        replica.openLinks()
        for record in isOtherFirst ? records.reversed() : records {
            replica.receive(.write(id: 0, key: key, wantsDurability: false, record: record))
            if !replica.loads.isEmpty { replica.load() }
        }
        replica.receive(
            .write(
                id: 5, key: key, wantsDurability: false, record: records[0], wantsUncovered: true))
        replica.commit()
        try #require(replica.answers.count == 1)
        #expect((replica.answers == [.wrote(id: 5, isDurable: false)]) == !isOtherFirst)
    }

    /// A replica that has sent an overwrite to its peers, and its number.
    private func overwritten() throws -> (Replica, UInt64) {
        var replica = try Replica()
        replica.openLinks()
        replica.request("k", .set([1]), w: 2, timeoutMs: 1000)
        replica.load()
        replica.commit()
        return (
            replica,
            try #require(replica.plane.coordination.writes.rounds.ids.first)
        )
    }

    /// What a peer holds that has had a value of its own, by a later clock, as it took the last
    /// write of `replica`.
    private func besideLast(_ replica: Replica) throws -> Object {
        var held = try Object(decoding: try #require(replica.records.last))
        let other = Actor(node: NodeNumber(rawValue: 2), epochMs: 1)
        var beside = Object()
        beside.write(
            .assign([2], deadline: .remove), dot: Dot(actor: other, counter: 1),
            stamp: Timestamp(rawValue: held.latestStamp.rawValue + 1), nowMs: 0)
        _ = held.merge(beside)
        return held
    }
}
