import MartletEssentials
import MartletMembership
import Testing

@Suite struct FeatureLevelTests {
    private static let id = ProposalID(rawValue: 1)
    private static let raised = NodeBuild(directoryLevel: .highest)

    private func finalized(_ topology: Topology) throws -> Topology {
        try topology.applying(.finalize(.highest), clusterIsEmpty: false)
    }

    private func bytes(_ encode: (inout [UInt8]) -> Void) -> [UInt8] {
        var bytes: [UInt8] = []
        encode(&bytes)
        return bytes
    }

    // MARK: Formats

    @Test func `only a finalized topology has the new format`() throws {
        let before = try cluster(3, level: .initial)
        let after = try finalized(before)
        #expect(bytes(before.encode)[0] <= 9)
        #expect(bytes(after.encode)[0] == 10)
        #expect(bytes(after.encode).suffix(7) == [2, 1, 1, FeatureLevel.highest.rawValue, 9, 1, 3])
        var reader = ByteReader(bytes(after.encode))
        #expect(try Topology(from: &reader) == after)
        #expect(after.fences == before.fences)
    }

    @Test func `a step carries the level, and later steps keep it`() throws {
        let before = try cluster(3)
        let after = try finalized(before)
        var reader = ByteReader(bytes(TopologyStep(from: before, to: after).encode))
        let step = try TopologyStep(from: &reader)
        #expect(step.requiredLevel == .highest)
        #expect(before.taking(step) == after)
        let flushed = try after.applying(.flush(stamp: 5), clusterIsEmpty: false)
        #expect(after.taking(TopologyStep(from: after, to: flushed)) == flushed)
    }

    @Test func `an unknown level or section is an error`() throws {
        let head = bytes(try finalized(try cluster(1)).encode).dropLast(7)
        let cases: [([UInt8], String)] = [
            ([1, 1, 1, 200], "feature level 200"), ([2, 1, 1, 2, 200, 0], "topology section 200"),
            ([2, 1, 1, 2, 1, 1, 2], "order of sections"), ([0], "no sections"),
        ]
        for (sections, reason) in cases {
            var reader = ByteReader(head + sections)
            #expect(throws: DecodingError.invalid(reason)) { try Topology(from: &reader) }
        }
    }

    @Test func `the level survives recovery and restore, and never decreases`() throws {
        let topology = try finalized(try cluster(3))
        #expect(try topology.applying(.finalize(.initial), clusterIsEmpty: false) == topology)
        #expect(topology.recovered(without: [node(2)], epoch: 99).featureLevel == .highest)
        let restored = Topology.founded(
            by: description(9), clusterID: UniqueID(high: 1, low: 1), n: 3, partitions: 64,
            featureLevel: .initial, after: topology)
        #expect(restored.featureLevel == .highest)
    }

    @Test func `refusals say what to do, and fit into a handshake`() throws {
        let refusal = #expect(throws: TopologyRefusal.self) {
            try cluster(1).applying(.setAtomicity(.majority), clusterIsEmpty: true)
        }
        #expect(refusal?.description.contains("'martletctl upgrade finalize'") == true)
        let future = FeatureLevel(rawValue: 100)...FeatureLevel(rawValue: 101)
        let tooOld = try #require(
            FeatureLevel.highest.refusal(ofNodeSupporting: .initial ... .initial))
        let tooNew = try #require(FeatureLevel.highest.refusal(ofNodeSupporting: future))
        #expect(tooOld.contains("upgrade the node") && tooOld.count <= 256)
        #expect(tooNew.contains("one release at a time") && tooNew.count <= 256)
        #expect(FeatureLevel.initial.refusal(ofNodeSupporting: FeatureLevel.supported) == nil)
    }

    // MARK: Atomicity

    @Test func `only a new cluster needs majorities by default`() throws {
        let upgraded = try finalized(try cluster(3))
        #expect(try cluster(3, level: .highest).atomicity == .majority)
        #expect(upgraded.atomicity == .available)
        let restored = Topology.founded(
            by: description(9), clusterID: clusterID, n: 3, partitions: 64, after: upgraded)
        #expect(restored.atomicity == .available)

        let changed = try upgraded.applying(.setAtomicity(.majority), clusterIsEmpty: false)
        var reader = ByteReader(bytes(TopologyStep(from: upgraded, to: changed).encode))
        #expect(upgraded.taking(try TopologyStep(from: &reader))?.atomicity == .majority)
        #expect(throws: TopologyRefusal.self) {
            try upgraded.applying(.setAtomicity(.strict), clusterIsEmpty: false)
        }
    }

    // MARK: Finalization

    @Test func `a leader records the lowest level first, and asks nobody`() throws {
        let old = try cluster(3, level: .initial)
        var authority = TopologyAuthority(topology: old, node: node(1), term: 1)
        var effects: [AuthorityEffect] = []
        authority.apply(.proposed(Self.id, .deleteUsers([[1]])), now: at(0), into: &effects)
        #expect(effects == [.append(try old.applying(.finalize(.lowest), clusterIsEmpty: false))])
        #expect(
            FeatureLevel.initial.refusal(ofNodeSupporting: .initial...FeatureLevel(rawValue: 4))
                != nil)
    }

    private struct Leader {
        var authority: TopologyAuthority
        let round: UInt64

        /// A leader of three members that has been asked to finalize.
        init() throws {
            authority = TopologyAuthority(topology: try cluster(3), node: node(1), term: 1)
            var effects: [AuthorityEffect] = []
            authority.apply(.proposed(id, .finalize(.highest)), now: at(0), into: &effects)
            guard case .requestLevel(_, let request) = effects.first else {
                throw DecodingError.invalid("\(effects)")
            }
            #expect(effects.count == 3 && request.level == .initial)
            round = request.round
        }

        mutating func apply(_ event: AuthorityEvent, at seconds: Double = 0) -> [AuthorityEffect] {
            var effects: [AuthorityEffect] = []
            authority.apply(event, now: at(seconds), into: &effects)
            return effects.filter { if case .distribute = $0 { false } else { true } }
        }

        mutating func hear(_ build: NodeBuild, from nodes: Int...) -> [AuthorityEffect] {
            nodes.flatMap { apply(.announced(by: node($0), round: round, build)) }
        }
    }

    private func refusal(in effects: [AuthorityEffect]) -> String {
        guard effects.count == 1, case .refuse(_, let reason, _) = effects[0] else { return "" }
        return reason
    }

    @Test func `the level is appended once every member has raised its directory`() throws {
        var leader = try Leader()
        #expect(leader.hear(NodeBuild(), from: 1, 2, 2) == [])
        let raise = LevelRequest(round: leader.round, level: .highest)
        #expect(
            leader.hear(NodeBuild(), from: 3) == [1, 2, 3].map { .requestLevel(node($0), raise) })
        #expect(leader.hear(Self.raised, from: 1, 2) == [])
        // A duplicate from the first round, and a response from before a restore.
        #expect(leader.hear(NodeBuild(), from: 3) == [])
        #expect(leader.apply(.announced(by: node(3), round: leader.round - 1, Self.raised)) == [])
        #expect(leader.hear(Self.raised, from: 3) == [.append(try finalized(try cluster(3)))])
    }

    @Test func `no directory is raised while a member is down or too old`() throws {
        var leader = try Leader()
        #expect(leader.hear(NodeBuild(), from: 1, 2) == [])
        var other = leader
        #expect(refusal(in: leader.apply(.ticked, at: 2)).hasPrefix("node 3 did not announce"))
        let old = NodeBuild(handshakeLevels: .initial ... .initial)
        #expect(refusal(in: other.hear(old, from: 3)).hasSuffix("upgrade it first"))
    }

    @Test func `a member that is downgraded after it has announced stops finalization`() throws {
        var leader = try Leader()
        _ = leader.hear(NodeBuild(), from: 1, 2, 3)
        #expect(leader.hear(Self.raised, from: 1, 2) == [])
        #expect(refusal(in: leader.apply(.ticked, at: 5)).hasPrefix("node 3 did not confirm"))
    }

    @Test func `an old node that asks to join during finalization is refused after it`() throws {
        var leader = try Leader()
        let old = ProposalID(rawValue: .max >> 1)
        #expect(leader.apply(.proposed(old, .join(description(4)))) == [])
        _ = leader.hear(NodeBuild(), from: 1, 2, 3) + leader.hear(Self.raised, from: 1, 2, 3)
        let topology = try finalized(try cluster(3))
        let effects = leader.apply(.committed(topology))
        #expect(effects.first == .accept(Self.id, topology))
        #expect(refusal(in: Array(effects.dropFirst())).contains("upgrade the node"))
        let new = ProposalID(joiningUpTo: .highest, random: .max)
        #expect(leader.apply(.proposed(new, .join(description(4)))).count == 3)
    }
}
