import MartletEssentials
import MartletPlacement
import Testing

@testable import MartletMembership

@Suite struct LinearizableTests {
    private let prefix = Array("lock:".utf8)

    private func cluster() throws -> Topology {
        try clusterWithKeyspaces().applying(.finalize(.highest), clusterIsEmpty: true)
    }

    private func setting(_ mode: ConsistencyMode, in topology: Topology) throws -> Topology {
        try topology.applying(
            .setKeyspace(prefix: prefix, Quorums(), mode: .mode(mode)), clusterIsEmpty: false)
    }

    private func stages(from topology: Topology) throws -> [Linearizable.Stage] {
        guard let stage = topology.linearizable.change?.stage else { return [] }
        var bytes: [UInt8] = []
        topology.encode(into: &bytes)
        var reader = ByteReader(bytes)
        #expect(try Topology(from: &reader) == topology)
        return [stage] + (try stages(from: topology.advancingModes()))
    }

    @Test func `entering takes three stages, and leaving one`() throws {
        let entering = try setting(.linearizable, in: cluster())
        #expect(try stages(from: entering) == [.draining, .handoff, .comparing])
        let entered = entering.advancingModes().advancingModes().advancingModes()
        #expect(try stages(from: setting(.available, in: entered)) == [.draining])
        #expect(try stages(from: setting(.available, in: cluster())) == [])
    }

    @Test func `a change that is taken back while it drains keeps its former mode`() throws {
        let back = try setting(.ordered, in: setting(.linearizable, in: cluster()))
        #expect(back.linearizable.formerlyContained(prefix, in: .zero) == false)
    }

    @Test func `only a drain goes on without an absent member`() throws {
        let draining = try setting(.linearizable, in: cluster())
        let absent = draining.members[0].number
        let progress = { (node: NodeNumber) in
            node == absent ? nil : MoveProgress(settledEpoch: .max)
        }
        #expect(draining.modeChangeAwaits(absent: [absent], progress) == [])
        #expect(draining.advancingModes().modeChangeAwaits(absent: [absent], progress) == [absent])
    }

    @Test func `a database overrides its keyspaces, and leaves the others alone`() throws {
        let database = try #require(Database(3))
        let topology = try setting(.available, in: cluster())
            .applying(.setDatabase(database, isLinearizable: true), clusterIsEmpty: false)
        #expect(topology.mode(of: prefix, in: database, otherwise: .ordered) == .linearizable)
        #expect(topology.mode(of: prefix, otherwise: .ordered) == .available)
        #expect(topology.mode(of: prefix, in: .system, otherwise: .ordered) == .available)
    }

    @Test func `linearizable keys cannot have an n of their own`() throws {
        let topology = try setting(.linearizable, in: cluster())
        #expect(
            topology.refusal(ofShape: .setKeyspace(prefix: prefix, Quorums(), n: .number(1))) != nil
        )
    }
}
