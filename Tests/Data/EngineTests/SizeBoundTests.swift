import MartletCommands
import MartletEssentials
import MartletMembership
import MartletObjects
import MartletPeerProtocol
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

@Suite struct SizeBoundTests {
    private static let cache = SizeBound.Scope.keyspace(Array("c:".utf8))
    /// With its key, 100 bytes.
    private static let value = String(repeating: "v", count: 95)

    private let test: SessionCluster

    init() throws {
        // What has expired stays stored, unless a bound removes it.
        test = try SessionCluster { ($0.shards, $0.bounds.expiryGraceMs) = (2, 60_000) }
        test.setKeyspace("c:")
    }

    private func change(_ change: TopologyChange) {
        test.cluster.governance.propose(change, at: 1)
        test.cluster.wait(ms: 1000)
    }

    private func bound(_ sizeMax: Int, evicts: Bool = true, of scope: SizeBound.Scope = cache) {
        change(.setBound(SizeBound.Update(scope, sizeMax: sizeMax, evicts: evicts)))
    }

    private func fill(_ numbers: Range<Int>, prefix: String = "c:") throws {
        try test.ask(numbers.map { "SET \(prefix)\($0) \(Self.value)" }.joined(separator: "; "))
    }

    private func count(_ numbers: Range<Int>, prefix: String = "c:", at node: Int = 1) throws -> Int
    {
        let text = numbers.map { "GET \(prefix)\($0)" }.joined(separator: "; ")
        return try test.replies(test.send(text, at: node)).count { $0 != .null }
    }

    private func size(at node: Int = 1) throws -> Int {
        test.cluster.wait(ms: 1500)
        return try #require(test.plane(node).boundStatistics.first).bytes
    }

    @Test func `a count is exact beside writes, and after a split`() throws {
        try fill(100..<200)
        test.cluster.profile.loadMs = 20
        test.cluster.governance.propose(.setBound(.init(Self.cache, sizeMax: 1 << 20)), at: 1)
        for number in 100..<150 { try test.ask("DEL c:\(number); SET c:\(number + 50) 12345") }
        #expect(try size() == 500)
        change(.split(partitions: 2 * test.cluster.partitioning.count))
        #expect(try size(at: 2) == 500)
    }

    @Test func `keys that are read at another node outlast those that are not`() throws {
        bound(30_000)
        try fill(100..<400)
        for first in stride(from: 400, to: 800, by: 10) {
            #expect(try count(100..<110, at: 2) == 10)
            test.cluster.wait(ms: 100)
            try fill(first..<first + 10)
        }
        #expect((27_000...30_300).contains(try size()))
        #expect(try count(110..<400) < 100)
    }

    @Test func `a large key that is in use outlasts unused keys of other shards`() throws {
        bound(30_000)
        try test.ask("SET c:1 \(String(repeating: "v", count: 15_000))")
        for first in stride(from: 100, to: 800, by: 10) {
            try fill(first..<first + 10)
            try #require(try count(1..<2) == 1)
            test.cluster.wait(ms: 100)
        }
        #expect(try size() <= 30_000)
    }

    @Test func `a value larger than its cache is refused`() throws {
        bound(50)
        #expect(try test.ask("SET c:1 \(Self.value)").errorLine?.code == "OOM")
    }

    @Test func `a write is refused by the size of its result`() throws {
        bound(2000)
        try test.ask("SET big \(String(repeating: "v", count: 3000))")
        for text in ["SETRANGE c:1 3000 x", "SETBIT c:1 30000 1", "COPY big c:1"] {
            #expect(try test.ask(text).errorLine?.code == "OOM", "\(text)")
        }
        let push = "RPUSH c:list \(Self.value)"
        let replies = try test.replies(
            test.send(repeatElement(push, count: 30).joined(separator: ";")))
        #expect(replies.first == .integer(1) && replies.last?.errorLine?.code == "OOM")
        #expect(try (1500...2000).contains(size()))
        // Large arguments that leave a small result.
        #expect(try test.ask("SADD c:set" + String(repeating: " a", count: 3000)) == .integer(1))
    }

    @Test func `a cache makes room although all its keys stay in use`() throws {
        bound(100_000)
        let push = repeatElement(Self.value, count: 20).joined(separator: " ")
        try test.ask("RPUSH c:a \(push); RPUSH c:b \(push); RPUSH c:c \(push)")
        test.cluster.governance.propose(
            .setBound(.init(Self.cache, sizeMax: 4000, evicts: true)), at: 1)
        // A key that is larger than the excess is evicted only with some probability each time.
        for _ in 0..<300 {
            for key in ["c:a", "c:b", "c:c"] {
                try test.ask("LMOVE \(key) \(key) LEFT RIGHT", at: 2)
            }
        }
        #expect(try #require(test.plane(1).boundStatistics.first).bytes <= 4000)
        #expect(try test.ask("SET c:new v") == .ok)
    }

    @Test func `a cache keeps its bound beside a full replica`() throws {
        bound(10_000)
        for (node, shard) in [1, 2, 3].flatMap({ [($0, 0), ($0, 1)] }) {
            let event: ShardEvent =
                node == 1
                ? .spaceChanged(isLow: true)
                : .fullPeersChanged(FullPeers(low: [test.cluster[1].number]))
            test.cluster.post(event, to: node, shard: shard)
        }
        for first in stride(from: 100, to: 600, by: 5) {
            let keys = (first..<first + 5).map { "SET c:\($0) \(Self.value)" }
            try test.ask(keys.joined(separator: "; "), at: 2)
            test.cluster.wait(ms: 50)
        }
        #expect(try size(at: 2) == 100 * count(100..<600, at: 2))
        #expect(try size(at: 2) <= 10_000)
    }

    @Test func `a full quota takes the write that removes expired fields`() throws {
        try test.ask("HSET c:h a \(Self.value) b \(Self.value) c 1; HPEXPIRE c:h 10 FIELDS 2 a b")
        bound(500, evicts: false)
        #expect(try size() > 500)
        #expect(try test.ask("HSET c:h c 2") == .integer(0))
        #expect(try size() < 500)
    }

    @Test func `one hash tag can use the whole bound`() throws {
        bound(5200)
        try fill(100..<150, prefix: "c:{a}")
        #expect(try size() == 5150)
    }

    @Test func `a database's cache spares other databases and linearizable keys`() throws {
        test.setKeyspace("l:", mode: .linearizable)
        try fill(100..<110)
        try test.ask("SET l:1 v; SELECT 1; SET c:100 v")
        bound(1, of: .database(.zero))
        #expect(try size() == 0)
        #expect(try test.ask("EXISTS l:1 c:100") == .integer(1))
        #expect(try test.ask("SELECT 1; EXISTS c:100") == .integer(1))
    }

    @Test func `a database's cache does not evict the tokens of ONCE`() throws {
        test.setKeyspace("l:", mode: .linearizable)
        let call = "DCALL ONCE t UNTIL \(test.cluster.now(1).wallMs + 600_000) DO INCR l:1"
        #expect(try test.ask(call) == .integer(1))
        bound(1, of: .database(.zero))
        #expect(try size() == 0)
        #expect(try test.ask(call, at: 2) == .integer(1))
        #expect(try test.ask("GET l:1") == .bulk("1"))
    }

    @Test func `expired keys give their space back`() throws {
        try test.ask("SET c:100 \(Self.value) PX 100")
        bound(10)
        #expect(try size() == 0)
    }

    @Test(arguments: [ConsistencyMode.ordered, .available, .linearizable])
    func `a full quota refuses whole transactions, and takes removals`(mode: ConsistencyMode) throws
    {
        test.setKeyspace("c:", mode: mode)
        try fill(100..<110)
        try test.ask("RPUSH c:list a b; SET other v; SADD set a; RPUSH list a")
        bound(900, evicts: false)
        for text in [
            "SET c:new v", "RPUSH c:list c", "RENAME other c:new", "SMOVE set c:new a",
            "LMOVE list c:list LEFT LEFT", "MULTI; DEL other; SET c:new v; EXEC",
            "[DEL other, SET c:new v]", "XGROUP CREATE c:new g $ MKSTREAM",
        ] {
            let line = try test.ask(text).errorLine
            #expect(line?.code == "OOM" && line?.outcome == .notDone, "\(text)")
        }
        #expect(try test.ask("EXISTS other set list") == .integer(3))
        #expect(try test.ask("LPOP c:list") == .bulk("a"))
        #expect(try test.ask("DEL c:100 c:101 c:102") == .integer(3))
        #expect(try size() < 900)
        #expect(try test.ask("SET c:new v") == .ok)
    }

    @Test func `removing a keyspace removes its bound and its index`() throws {
        func indexed() -> Int {
            let (from, to) = (
                [UInt8](repeating: 0xFF, count: 11), [UInt8](repeating: 0xFF, count: 12)
            )
            return test.cluster[1].disk.scan(.trees, from: from, to: to, .unlimited).records.count
        }
        try fill(100..<110)
        bound(10_000)
        #expect(indexed() == 10)
        change(.unsetKeyspace(prefix: Self.cache.prefix))
        #expect(try test.plane(2).boundStatistics.isEmpty)
        #expect(indexed() == 0)
    }

    @Test func `a key that has changed since it was chosen is spared`() throws {
        bound(10_000)
        try fill(100..<101)
        let key = ObjectKey(Array("c:100".utf8))
        let object = try #require(test.cluster.known(key, by: 1))
        var context = try test.plane(1).context
        let writes = [object.lastingFingerprint, 0].map { version in
            if case .write = Evaluator.evict(key, object, version: version, &context) {
                true
            } else {
                false
            }
        }
        #expect(writes == [true, false])
    }

    @Test func `another replica's count stands in for a silent home, and then expires`() {
        var table = UsageTable()
        let totals = [(0, true, 10), (1, false, 20), (4, false, 30)].map { seconds, isHome, bytes in
            let nowNs = UInt64(seconds) * 1_000_000_000
            table.note(
                [.init(partition: 1, isHome: isHome, bytes: bytes)], partitions: 64, nowNs: nowNs)
            return table.total(nowNs: nowNs).bytes
        }
        #expect(totals == [10, 10, 30])
        #expect(table.total(nowNs: 20_000_000_000) == (0, 0))
    }
}
