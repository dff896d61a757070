import MartletBackups
import MartletEssentials
import Testing

@Suite struct BackupCatalogTests {
    /// The parts of one backup, with the same number in every folder.
    private func backup(
        _ name: String, _ number: Int, of members: [Int] = [1, 2, 3], time: Int? = nil,
        cluster: String = "c"
    ) -> [BackupPart] {
        members.map { node in
            BackupPart(
                folder: "node-\(node)", number: number, time: time ?? number * 100,
                note: BackupNote(
                    name: name, cluster: cluster, node: node, epoch: UInt64(members.count),
                    members: members))
        }
    }

    enum Harm: CaseIterable { case fileMissing, noteMissing, gone }

    private func harm(_ parts: [BackupPart], _ harm: Harm, at nodes: [Int]) -> [BackupPart] {
        parts.compactMap { part in
            guard nodes.contains(part.node ?? 0) else { return part }
            guard harm != .gone else { return nil }
            return BackupPart(
                folder: part.folder, number: part.number, time: part.time,
                note: harm == .noteMissing ? nil : part.note, damage: "a file is missing")
        }
    }

    private func refusal(_ choose: () throws -> BackupChoice) throws -> BackupRefusal {
        try #require(throws: BackupRefusal.self) { try choose() }
    }

    @Test func `the newest is chosen, or the named one`() throws {
        let catalog = BackupCatalog(backup("new", 2) + backup("old", 1))
        #expect(try catalog.chooseForCluster(named: nil).parts == backup("new", 2))
        #expect(try catalog.chooseForCluster(named: "old").parts == backup("old", 1))
        #expect(
            try catalog.chooseForMember(in: "node-2", named: nil).parts == [backup("new", 2)[1]])
        let unknown = try refusal { try catalog.chooseForCluster(named: "never") }
        #expect(unknown.reason == "it has no backup 'never'")
        let empty = try refusal { try BackupCatalog([]).chooseForCluster(named: nil) }
        #expect(empty.reason == "it holds no backup")
    }

    @Test func `numbers decide the order, whatever clocks say`() {
        let parts =
            backup("a", 1, time: 900) + backup("b", 2, time: 5) + backup("c", 3, time: 5)
            + backup("elsewhere", 1, of: [7], time: 1000, cluster: "d")
        #expect(BackupCatalog(parts.reversed()).sets.map(\.name) == ["a", "b", "c", "elsewhere"])
    }

    @Test(arguments: Harm.allCases)
    func `a damaged newest backup is never replaced by an older one`(how: Harm) throws {
        let catalog = BackupCatalog(backup("old", 1) + harm(backup("new", 2), how, at: [2]))
        let strict = try refusal { try catalog.chooseForCluster(named: nil) }
        #expect(strict.reason.hasPrefix("backup 'new' ") && strict.reason.contains("is 'old'"))
        #expect(strict.isPartlyRestorable)
        let lenient = try catalog.chooseForCluster(named: nil, isLenient: true)
        #expect(lenient.name == "new" && lenient.parts.map(\.node) == [1, 3])
        #expect(lenient.defect != nil)
        for isLenient in [false, true] {
            let own = try refusal {
                try catalog.chooseForMember(in: "node-2", named: nil, isLenient: isLenient)
            }
            #expect(own.reason.hasPrefix("backup 'new' ") && !own.isPartlyRestorable)
        }
        #expect(try catalog.chooseForMember(in: "node-2", named: "old").name == "old")
        #expect(try catalog.chooseForCluster(named: "old").defect == nil)
    }

    @Test(arguments: Harm.allCases)
    func `a member takes a backup that another lacks only when told to`(how: Harm) throws {
        let catalog = BackupCatalog(backup("old", 1) + harm(backup("new", 2), how, at: [2]))
        #expect(
            try refusal { try catalog.chooseForMember(in: "node-1", named: nil) }.isPartlyRestorable
        )
        #expect(try catalog.chooseForMember(in: "node-1", named: "new").name == "new")
        #expect(
            try catalog.chooseForMember(in: "node-1", named: nil, isLenient: true).name == "new")
    }

    @Test func `a member needs no folder but its own`() throws {
        let catalog = BackupCatalog([backup("old", 1)[0], backup("new", 2)[0]])
        #expect(try catalog.chooseForMember(in: "node-1", named: nil).name == "new")
    }

    @Test(arguments: [Harm.fileMissing, .noteMissing], [false, true])
    func `a newest backup of which nothing is intact is refused`(how: Harm, isLenient: Bool) throws
    {
        let catalog = BackupCatalog(backup("old", 1) + harm(backup("new", 2), how, at: [1, 2, 3]))
        let all = try refusal { try catalog.chooseForCluster(named: nil, isLenient: isLenient) }
        #expect(all.reason.contains("is 'old'") && !all.isPartlyRestorable)
        _ = try refusal {
            try catalog.chooseForMember(in: "node-3", named: nil, isLenient: isLenient)
        }
    }

    @Test(arguments: Harm.allCases, [[4], [1, 2, 3, 4]])
    func `damage to an older backup does not matter`(how: Harm, nodes: [Int]) throws {
        let catalog = BackupCatalog(
            harm(backup("old", 1, of: [1, 2, 3, 4]), how, at: nodes) + backup("new", 2))
        #expect(try catalog.chooseForCluster(named: nil).parts == backup("new", 2))
    }

    @Test func `a backup is complete by its own members`() throws {
        let parts =
            backup("two", 1, of: [1, 2]) + backup("joined", 2) + backup("left", 3, of: [1, 3])
        let catalog = BackupCatalog(parts)
        #expect(catalog.sets.map(\.defect) == [nil, nil, nil])
        #expect(catalog.sets.map(\.members) == [[1, 2], [1, 2, 3], [1, 3]])
        #expect(try catalog.chooseForMember(in: "node-2", named: nil).name == "joined")
        let without = BackupCatalog(parts.filter { $0.node != 2 })
        #expect(without.sets[1].defect == "backup 'joined' lacks the part of node 2")
    }

    @Test func `parts of different epochs or clusters do not form a set`() {
        var parts = backup("x", 1)
        parts[1].note?.epoch += 1
        parts[2].note?.cluster = "d"
        #expect(BackupCatalog(parts).sets.count { $0.defect != nil } == 3)
    }

    @Test func `a copied folder stands in for a damaged one, and is never pruned`() throws {
        var copy = backup("old", 1)[1]
        copy.folder = "copy"
        let catalog = BackupCatalog(
            harm(backup("old", 1), .fileMissing, at: [2]) + [copy] + backup("new", 2))
        #expect(try catalog.chooseForCluster(named: "old").parts[1] == copy)
        #expect(try catalog.chooseForMember(in: "copy", named: nil).name == "old")
        #expect(
            catalog.obsoleteParts(keeping: 1, of: "c").map(\.folder)
                == ["node-1", "node-2", "node-3"])
    }

    @Test func `pruning counts complete backups only, and covers members that have left`() {
        let first = backup("first", 1, of: [1, 2, 3, 4])
        let broken = harm(backup("broken", 3), .noteMissing, at: [1])
        let catalog = BackupCatalog(
            backup("foreign", 1, of: [9], time: 1, cluster: "d") + first + backup("second", 2)
                + broken + backup("last", 4))
        #expect(catalog.obsoleteParts(keeping: 4, of: "c") == [])
        #expect(catalog.obsoleteParts(keeping: 3, of: "c") == [])
        #expect(catalog.obsoleteParts(keeping: 2, of: "c") == first)
        let all = catalog.obsoleteParts(keeping: 1, of: "c")
        #expect(all.map(\.number) == [1, 1, 1, 1, 2, 2, 2, 3, 3, 3])
    }

    private var shared: BackupCatalog {
        BackupCatalog(
            backup("old", 1, cluster: "a1") + backup("same", 2, cluster: "a1")
                + backup("same", 1, of: [4], time: 300, cluster: "b2")
                + backup("empty", 2, of: [4], time: 400, cluster: "b2"))
    }

    @Test(arguments: [nil, "same", "1970-01-01T00:06"])
    func `no cluster is chosen unasked`(name: String?) throws {
        let reason = try refusal { try shared.chooseForCluster(named: name, isLenient: true) }
            .reason
        #expect(reason.contains("a1, whose latest is backup 'same'") && reason.contains("b2"))
        #expect(try shared.chooseForCluster(named: name, of: "a").parts.map(\.node) == [1, 2, 3])
        #expect(try shared.chooseForCluster(named: name, of: "b2").cluster == "b2")
    }

    @Test func `a name, a time or a folder may select the cluster`() throws {
        #expect(try shared.chooseForCluster(named: "old").cluster == "a1")
        #expect(try shared.chooseForCluster(named: "1970-01-01T00:04").cluster == "a1")
        #expect(try shared.chooseForMember(in: "node-1", named: nil).cluster == "a1")
        _ = try refusal { try shared.chooseForMember(in: "node-1", named: nil, of: "b") }
        _ = try refusal { try shared.chooseForCluster(named: "empty", of: "a") }
        let unknown = try refusal { try shared.chooseForCluster(named: nil, of: "c") }
        #expect(unknown.reason == "it has no backup of cluster 'c', only of a1, b2")
    }

    @Test func `another cluster's backup is never the alternative`() throws {
        #expect(try shared.chooseForCluster(named: "old").alternative.contains("'same'"))
        let catalog = BackupCatalog(
            harm(backup("only", 1), .fileMissing, at: [2]) + backup("x", 2, of: [4], cluster: "d"))
        let reason = try refusal { try catalog.chooseForCluster(named: "only") }.reason
        #expect(reason.hasSuffix("there is no other complete backup"))
    }

    @Test func `another cluster does not hide that a member has missed the last backup`() throws {
        var last = backup("last", 2, of: [1, 2])
        for index in last.indices { last[index].note?.cut = 7 }
        let catalog = BackupCatalog(backup("old", 1) + last + backup("x", 3, of: [4], cluster: "d"))
        let reason = try refusal { try catalog.chooseForMember(in: "node-3", named: nil) }.reason
        #expect(reason.contains("was made without node 3"))
    }

    @Test func `pruning spares a backup that is being read`() {
        let catalog = BackupCatalog(backup("a", 1) + backup("b", 2) + backup("c", 3))
        #expect(catalog.obsoleteParts(keeping: 1, of: "c", sparing: ["a"]) == backup("b", 2))
    }

    @Test func `a listing that overlaps a commit is repeated, and a lasting defect is not hidden`()
    {
        let (whole, torn) = (BackupCatalog(backup("a", 1)), BackupCatalog([backup("a", 1)[2]]))
        var readings = [torn, whole]
        #expect(BackupCatalog.settled { (readings.removeFirst(), true) } == whole)
        readings = [torn, torn]
        #expect(BackupCatalog.settled { (readings.removeFirst(), true) } == torn)
    }

    @Test func `all keys that were left out are counted, and the list is bounded`() {
        var keys = LeftOutKeys()
        for _ in 0..<100 {
            keys.add([UInt8](repeating: 0x61, count: 1 << 16), database: 3, reason: "full")
        }
        #expect(keys.count == 100 && keys.json.elements.count == 15)
        #expect(keys.summary?.hasPrefix("100 keys were left out") == true)
    }

    @Test func `a released note is read, and parts survive JSON`() {
        let note = BackupNote(
            #"{"version":1,"name":"x","cluster":"c","node":2,"epoch":3,"members":[1,2,3]}"#)
        #expect(note == backup("x", 1)[1].note)
        #expect(BackupNote(#"{"version":2,"name":"x","cluster":"c","node":2,"epoch":3}"#) == nil)
        for part in harm(backup("x", 1), .noteMissing, at: [1]) {
            #expect(BackupPart(json: part.json) == part)
        }
    }
}
