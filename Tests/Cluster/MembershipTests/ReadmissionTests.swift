import MartletEssentials
import MartletMembership
import MartletPlacement
import Testing

/// Who a node with an empty data directory is.
@Suite struct ReadmissionTests {
    private func verdict(
        _ topology: Topology, at index: Int, listed: Int? = nil, silent: Int? = nil,
        runningAt: String? = nil
    ) -> Readmission.Verdict {
        let readmission = Readmission(
            topology, isOwn: { $0 == addresses(index).peer }, listedCount: listed)
        let asked = readmission.witnesses.map(\.number)
        return readmission.verdict(
            silent: asked.first { $0 == silent.map(node) }, runningAt: runningAt)
    }

    private func reason(_ verdict: Readmission.Verdict) -> String {
        if case .refused(let reason, _) = verdict { reason } else { "" }
    }

    @Test func `it is the member at its address if all others answer`() throws {
        let topology = try cluster(3)
        #expect(verdict(topology, at: 3) == .member(topology.members[2]))
        #expect(verdict(topology, at: 3, listed: 3) == .member(topology.members[2]))
        #expect(reason(verdict(topology, at: 3, silent: 2)).contains("'--recover 3'"))
        #expect(reason(verdict(topology, at: 3, runningAt: "b:1")).contains("at b:1"))
    }

    @Test func `keys without another copy leave the decision to the operator`() throws {
        var walk = Walk(try cluster(3))
        try walk.stage(.setKeyspace(prefix: [1], Quorums(), n: .number(1)))
        try walk.steer(.commit)
        try walk.settle()
        for topology in [try cluster(3, n: 1), walk.topology] {
            let reason = reason(verdict(topology, at: 3))
            #expect(reason.contains("only copy") && reason.contains("'--recover 3'"))
        }
    }

    @Test func `a member whose address another has taken may be anywhere`() throws {
        let moved = try cluster(3).applying(
            .updateAddresses(description(2).id, addresses(3)), clusterIsEmpty: false)
        for index in [2, 3] {
            #expect(reason(verdict(moved, at: index)).contains("nodes 2, 3 are registered"))
        }
    }

    @Test func `at another address it is new, unless the join list has no room for it`() throws {
        let topology = try cluster(3)
        #expect(verdict(topology, at: 4, silent: 3) == .new)
        #expect(verdict(topology, at: 4, listed: 4, silent: 3) == .new)
        #expect(verdict(topology, at: 4, listed: 3) == .new)
        #expect(reason(verdict(topology, at: 4, listed: 3, silent: 3)).contains("'--recover 3'"))
    }

    @Test func `the address of a forgotten member is free`() throws {
        let topology = try cluster(3).applying(.forget([description(3).id]), clusterIsEmpty: false)
        #expect(verdict(topology, at: 3) == .new)
    }
}
