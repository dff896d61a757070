import MartletConsensus
import MartletControlPlane
import MartletEngine
import MartletEssentials
import MartletMembership
import MartletSettings
import MartletStorage
import MartletTestStorage
import Testing

@testable import MartletServer

/// A directory is raised before it holds anything of a higher level, and a log that this build
/// cannot read ends the node with a message.
@Suite struct DirectoryLevelTests {
    private static let now = Now(monotonicNs: 1, wallMs: 1)
    private static let leader = NodeNumber(rawValue: 1)

    private let topology: Topology
    private let finalized: Topology

    init() throws {
        func description(_ index: UInt64) -> MemberDescription {
            MemberDescription(
                id: UniqueID(high: 1, low: index),
                addresses: MemberAddresses(peer: "a:\(index)", client: "b:1", admin: "c:1"),
                zone: "", weight: 100)
        }
        topology = try Topology.founded(
            by: description(1), clusterID: UniqueID(high: 2, low: 2), n: 3, partitions: 64,
            featureLevel: .lowest
        ).applying(.join(description(2)), clusterIsEmpty: true)
        finalized = try topology.applying(.finalize(.highest), clusterIsEmpty: false)
    }

    private var log: RaftStored { RaftStored(agreedOn: topology, voters: [Self.leader]) }

    /// What the second member does about these events, in the order in which it does it.
    private func effects(of events: ControlPlane.Event..., on stored: RaftStored) -> [ControlPlane
        .Effect]
    {
        var plane = ControlPlane(
            id: topology.members[1].id, topology: topology, consensus: stored, promise: nil, seed: 1
        )
        var effects: [ControlPlane.Effect] = []
        for event in events { plane.apply(event, now: Self.now, into: &effects) }
        return effects
    }

    private func append(_ command: [UInt8]) -> ControlPlane.Event {
        let previous = log.snapshot.position
        let entry = RaftEntry(
            position: LogPosition(index: previous.index + 1, term: 1), payload: .command(command))
        let message = RaftMessage(term: 1, .append(previous: previous, commitIndex: 0, [entry]))
        return .received(.consensus(message), from: Self.leader)
    }

    private func divergence(in effects: [ControlPlane.Effect]) -> String {
        guard effects.count == 1, case .diverged(let reason) = effects[0] else { return "" }
        return reason
    }

    @Test func `the format version and the setting follow the feature level`() throws {
        #expect(FormatVersion.current == UInt32(FeatureLevel.highest.rawValue))
        let rule = try #require(Setting.named("feature-level")).rule
        #expect(rule.hasSuffix("1 to \(FeatureLevel.highest)"))
    }

    @Test func `only a finalized topology raises a directory`() throws {
        let facts = NodeFacts(storage: MemoryStorage())
        try facts.begin(topology, log)
        try facts.store(topology)
        #expect(try facts.directoryLevel() == .lowest)
        try facts.begin(finalized, .empty)
        try facts.raiseDirectory(to: .initial)
        #expect(try facts.directoryLevel() == .highest)
    }

    @Test func `a member confirms the level only when its directory is durably raised`() {
        let request = ControlMessage.levelRequest(LevelRequest(round: 7, level: .highest))
        var queue = ControlQueue()
        queue.append(effects(of: .received(request, from: Self.leader), on: log))
        #expect(queue.next() == .raiseDirectory(.highest))
        #expect(queue.next() == nil)
        queue.persisted()
        let build = NodeBuild(directoryLevel: .highest)
        #expect(queue.next() == .send(Self.leader, .announcement(round: 7, build)))
    }

    @Test func `a late announcement of an upgraded member does not block the finalization`() {
        var plane = ControlPlane(
            id: topology.members[1].id, topology: topology, consensus: log, promise: nil, seed: 1)
        let late = ControlMessage.announcement(
            round: 0, NodeBuild(levels: .initial ... .lowest))
        var effects: [ControlPlane.Effect] = []
        plane.apply(
            .connected(to: Self.leader, levels: FeatureLevel.supported), now: Self.now,
            into: &effects)
        plane.apply(.received(late, from: Self.leader), now: Self.now, into: &effects)
        #expect(plane.obstacle(toFinalizing: .highest) == nil)
    }

    @Test func `a directory from before finalization is raised before it catches up`() {
        var step: [UInt8] = []
        TopologyStep(from: topology, to: finalized).encode(into: &step)
        for event in [append(step), .received(.topology(finalized), from: Self.leader)] {
            #expect(effects(of: event, on: log).first == .raiseDirectory(.highest))
        }
    }

    @Test func `a member of the previous release blocks the finalization`() {
        let connected = ControlPlane.Event.connected(to: Self.leader, levels: .initial ... .lowest)
        let id = ProposalID(rawValue: 1)
        let reason = "node 1 supports feature levels up to 5, not 7: upgrade it first"
        #expect(
            effects(of: connected, .proposed(id, .finalize(.highest)), on: log).last
                == .refused(id, reason: reason))
    }

    @Test(arguments: [99, 0xC1] as [UInt8])
    func `an unknown topology or step is neither stored nor confirmed`(version: UInt8) {
        let reason = divergence(in: effects(of: append([version, 0]), .ticked, on: log))
        #expect(reason.contains("unknown format version \(version)"))
    }

    @Test func `an unknown snapshot in the directory is reported`() {
        let snapshot = RaftSnapshot(
            position: log.snapshot.position, electorate: log.snapshot.electorate, state: [99])
        let stored = RaftStored(ballot: RaftBallot(), snapshot: snapshot)
        let reason = divergence(in: effects(of: .ticked, .ticked, on: stored))
        #expect(reason.contains("start this node with the release that the other members run"))
    }
}
