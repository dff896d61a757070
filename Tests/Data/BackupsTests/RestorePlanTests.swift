import MartletBackups
import Testing

@Suite struct RestorePlanTests {
    /// Members 1 and 2 have made the backups `b1` and `b2`, of 100 and 200 bytes a part.
    private func makePlan(
        _ text: String = "/b", _ scope: RestorePlan.Scope = .cluster, lacksPart: Bool = false,
        isLenient: Bool = false, joins: Bool = false
    ) throws -> RestorePlan {
        let parts = [(1, 1), (1, 2), (2, 1), (2, 2)].dropLast(lacksPart ? 1 : 0).map {
            number, node in
            BackupPart(
                folder: "node-\(node)", number: number, time: number,
                note: BackupNote(
                    name: "b\(number)", cluster: "c", node: node, epoch: 1, members: [1, 2]),
                bytes: node * 100)
        }
        return try RestorePlan(
            .init(text, isFolder: false), scope, BackupCatalog(parts), isLenient: isLenient,
            joins: joins)
    }

    @Test func `a database is never replaced, and an interrupted restore must be repeated`() throws
    {
        #expect(try RestorePlan.isNeeded(in: "d", .empty, isRequested: true))
        #expect(try !RestorePlan.isNeeded(in: "d", .empty, isRequested: false))
        #expect(try !RestorePlan.isNeeded(in: "d", .hasDatabase, isRequested: true))
        #expect(try RestorePlan.isNeeded(in: "d", .interrupted, isRequested: true))
        #expect(throws: RestorePlan.Failure.self) {
            try RestorePlan.isNeeded(in: "d", .interrupted, isRequested: false)
        }
    }

    @Test func `the last at sign names a backup, unless a folder has that path`() throws {
        let named = RestorePlan.Source("/a@b@c", isFolder: false)
        #expect(named.path == "/a@b" && named.name == "c")
        let folder = RestorePlan.Source("/a@b", isFolder: true)
        #expect(folder.path == "/a@b" && folder.name == nil)
        #expect(try makePlan("/b@b1").choice.name == "b1")
    }

    @Test func `only a restored member may join`() throws {
        #expect(throws: RestorePlan.Failure.self) { try makePlan(joins: true) }
        #expect(
            try makePlan("/b", .member(folder: "node-2"), joins: true).choice.parts.map(\.node) == [
                2
            ])
    }

    @Test func `a merge needs room for its largest part twice`() throws {
        #expect(try makePlan().bytesNeeded == 200)
        #expect(try makePlan("/b", .member(folder: "node-1")).bytesNeeded == 100)
    }

    @Test func `an incomplete backup needs leniency, and is reported as partial`() throws {
        let failure = #expect(throws: RestorePlan.Failure.self) { try makePlan(lacksPart: true) }
        #expect(failure?.reason.contains("--recover yes") == true)
        var plan = try makePlan(lacksPart: true, isLenient: true)
        #expect(plan.summary.contains("only part"))
        _ = plan.tolerate("a later loss", isCorruption: true)
        #expect(plan.firstLoss == "backup 'b2' lacks the part of node 2")
    }

    @Test(arguments: [false, true], [false, true])
    func `only corruption is tolerated, and only on request`(isLenient: Bool, isCorruption: Bool)
        throws
    {
        var plan = try makePlan(isLenient: isLenient)
        let continues = plan.tolerate("error", isCorruption: isCorruption)
        #expect(continues == (isLenient && isCorruption))
        #expect(plan.summary.contains("all data") == !continues)
        let reason = plan.failure("error", isCorruption: isCorruption).reason
        #expect(reason.contains("'b1'") == isCorruption)
        #expect(reason.contains("--recover yes") == (isCorruption && !isLenient))
    }
}
