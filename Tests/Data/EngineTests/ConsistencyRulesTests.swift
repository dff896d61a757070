import MartletCommands
import MartletEngine
import MartletEssentials
import MartletMembership
import MartletPlacement
import Testing

/// Who goes before whom: command, connection, keyspace, settings.
@Suite struct ConsistencyRulesTests {
    private static let settings = Consistency(r: 2, w: 2, pr: 0, pw: 1, dw: 0, timeoutMs: 1000)

    private static let topology = Topology.founded(
        by: MemberDescription(
            id: UniqueID(high: 1, low: 2),
            addresses: MemberAddresses(peer: "h:1", client: "h:2", admin: "h:3"), zone: "",
            weight: 100),
        clusterID: UniqueID(high: 3, low: 4), n: 3, partitions: 64)

    private func rules() throws -> ConsistencyRules {
        var topology = Self.topology
        for (prefix, text) in [("c:", "R 1 W ALL"), ("c:d:", "DW QUORUM PW 0"), ("e", "R ALL")] {
            let quorums = try wanted(text).quorums
            topology = try topology.applying(
                .setKeyspace(prefix: Array(prefix.utf8), quorums), clusterIsEmpty: false)
        }
        return ConsistencyRules(settings: Self.settings, topology: topology)
    }

    private func wanted(
        _ text: String, before: ConsistencyOverride = ConsistencyOverride()
    ) throws -> ConsistencyOverride {
        let words = "CONSISTENCY \(text)".split(separator: " ").map { Array($0.utf8) }
        return try ConsistencyOverride(arguments: words, before: before)
    }

    @Test func `scans and transactions count among the replicas that there are`() throws {
        let quorum = try wanted("R QUORUM W QUORUM")
        let settled = ConsistencyRules(settings: Self.settings, topology: Self.topology)
        let needed = (1...5).flatMap { count in
            let row = (1...count).map { NodeNumber(rawValue: UInt16($0)) }
            let holding = Holding(row: row[...], nil, Self.topology.tiers)
            return settled.quorumsOfScan(quorum, holding).map(\.needed)
        }
        #expect(needed == [1, 2, 2, 3, 3])
        #expect(settled.strictest(quorum, of: [[]]).w == .number(2))
        let joiner = MemberDescription(
            id: UniqueID(high: 1, low: 3),
            addresses: MemberAddresses(peer: "i:1", client: "i:2", admin: "i:3"), zone: "",
            weight: 100)
        let moving = ConsistencyRules(
            settings: Self.settings,
            topology: try Self.topology.applying(.join(joiner), clusterIsEmpty: false))
        #expect(moving.strictest(quorum, of: [[1], [2]]).w == .quorum)
    }

    @Test func `a scan reads a majority wherever a key can be linearizable`() throws {
        let topology = try Self.topology
            .applying(.finalize(.highest), clusterIsEmpty: true)
            .applying(
                .setKeyspace(prefix: Array("l:".utf8), Quorums(), mode: .mode(.linearizable)),
                clusterIsEmpty: true)
        let rules = ConsistencyRules(settings: Self.settings, topology: topology)
        let holding = Holding(
            row: (1...3).map(NodeNumber.init(rawValue:))[...], nil, topology.tiers)
        let one = try wanted("R ONE")
        let needed = ["", "l", "l:x", "m"].flatMap {
            rules.quorumsOfScan(one, holding, prefix: Array($0.utf8)).map(\.needed)
        }
        #expect(needed == [2, 2, 2, 1])
    }

    private func resolve(
        _ key: String, connection: String = "", command: String = ""
    ) throws -> Consistency {
        let both = try wanted(connection).overridden(by: try wanted(command))
        return try rules().resolve(both, for: Array(key.utf8))
    }

    @Test func `a key of no keyspace is under the settings`() throws {
        #expect(try resolve("x") == Self.settings)
        #expect(try rules().resolve(ConsistencyOverride()) == Self.settings)
    }

    @Test func `a keyspace goes before the settings, in what it says`() throws {
        #expect(
            try resolve("c:1")
                == Consistency(r: 1, w: 3, pr: 0, pw: 1, dw: 0, timeoutMs: 1000))
    }

    @Test func `a keyspace inherits from the one that encloses it`() throws {
        #expect(
            try resolve("c:d:1")
                == Consistency(r: 1, w: 3, pr: 0, pw: 0, dw: 2, timeoutMs: 1000))
    }

    @Test func `a connection goes before the keyspace, and a command before the connection`() throws
    {
        let found = try resolve("c:1", connection: "R 2 PR 2 TIMEOUT 5", command: "R 3")
        #expect(found == Consistency(r: 3, w: 3, pr: 2, pw: 1, dw: 0, timeoutMs: 5))
    }

    @Test func `default goes back to the keyspace, wherever it is said`() throws {
        #expect(try resolve("c:1", connection: "R DEFAULT W DEFAULT").w == 3)
        #expect(try resolve("c:1", connection: "R ALL", command: "R DEFAULT").r == 1)
        #expect(try resolve("x", connection: "R ALL", command: "R DEFAULT").r == 2)
    }

    private func threeMembers() throws -> Topology {
        var three = Self.topology
        for number in 3...4 {
            let joiner = MemberDescription(
                id: UniqueID(high: 1, low: UInt64(number)),
                addresses: MemberAddresses(
                    peer: "h\(number):1", client: "h\(number):2", admin: "h\(number):3"),
                zone: "", weight: 100)
            three = try three.applying(.join(joiner), clusterIsEmpty: true)
        }
        return three
    }

    @Test func `quorums overlap among the old replicas while the default n drops`() throws {
        let lowered = try threeMembers().applying(.replicate(n: 1), clusterIsEmpty: false)
        let rules = ConsistencyRules(
            settings: Consistency(r: 1, w: 1, timeoutMs: 1000), topology: lowered)
        let wanted = ConsistencyOverride()
        for found in [rules.resolve(wanted), rules.resolve(wanted, for: [1])] {
            #expect(found.bounded(by: 3).r == 2 && found.bounded(by: 3).w == 2)
        }
    }

    @Test func `numbers that are lowered along with n wait until it has dropped`() throws {
        var three = try threeMembers()
        func numbers(n: Int, _ asked: String = "") throws -> [Int] {
            let change = TopologyChange.setKeyspace(
                prefix: [1], try wanted("R 1 W 1").quorums, n: .number(n))
            let rules = ConsistencyRules(
                settings: Self.settings,
                topology: try three.applying(change, clusterIsEmpty: false))
            let override = asked.isEmpty ? ConsistencyOverride() : try wanted(asked)
            let found = rules.resolve(override, for: [1, 2]).bounded(by: 3)
            return [found.r, found.w]
        }
        #expect(try numbers(n: 1) == [2, 2])
        #expect(try numbers(n: 1, "R 1") == [1, 2])
        // Nothing is promised by these.
        #expect(try numbers(n: 2) == [1, 1])
        #expect(try numbers(n: 3) == [1, 1])
        for (before, expected) in [("R 3 W 1", [3, 2]), ("R 1 W ALL", [2, 3])] {
            three = try three.applying(
                .setKeyspace(prefix: [1], try wanted(before).quorums), clusterIsEmpty: false)
            #expect(try numbers(n: 1) == expected)
        }
    }

    @Test func `whether it depends on the key is known in advance`() throws {
        #expect(try rules().dependsOnKey)
        #expect(!ConsistencyRules(settings: Self.settings, topology: Self.topology).dependsOnKey)
    }
}
