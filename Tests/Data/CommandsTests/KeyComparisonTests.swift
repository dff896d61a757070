import MartletCommands
import MartletObjects
import MartletPlacement
import MartletRESP
import Testing

@Suite final class KeyComparisonTests {
    private var store = ModelStore(nowMs: 1000)

    /// Compares `k` as it is after the first commands with what the others make of it.
    private func compare(_ backup: String, with changes: String, adds: Bool = false) throws
        -> KeyComparison
    {
        for line in backup.split(separator: "; ") { store.run(line: String(line)) }
        var comparison = try #require(
            store.object("k").flatMap { KeyComparison($0, adds: adds, nowMs: 1000) })
        for line in changes.split(separator: "; ") { store.run(line: String(line)) }
        while let operation = comparison.next() {
            comparison.note(
                store.run(KeyRequest(key: Array("k".utf8), operation: operation, database: .zero)))
        }
        return comparison
    }

    @Test(arguments: [
        ("SET k 1", "INCR k"), ("PFADD k a", "PFADD k b"), ("HSET k a 1 b 2", "HSET k b 3"),
        ("HSET k a 1", "HEXPIRE k 9 FIELDS 1 a"), ("SADD k a b", "SADD k c"),
        ("ZADD k 0.1 a inf b", "ZINCRBY k 1 a"),
        ("RPUSH k a b", "LSET k 1 a"), ("XADD k 1-1 f v", "XADD k 2-1 f v"),
        ("JSON.SET k $ [1]", "JSON.SET k $ [2]"),
    ])
    func `every type is new, equal or differing`(backup: String, change: String) throws {
        #expect(try compare(backup, with: "DEL k").verdict == .new)
        #expect(try compare(backup, with: "DEL k; " + backup).verdict == .equal)
        #expect(try compare("", with: "EXPIRE k 9").verdict == .differing)
        #expect(try compare("PERSIST k", with: change).verdict == .differing)
        #expect(try compare("", with: "DEL k; GEOADD k 1 1 elsewhere").verdict == .differing)
    }

    @Test func `missing elements are added, and the others stay`() throws {
        let hash = try compare(
            "HSET k a 1 b 2 c 3; HEXPIRE k 9 FIELDS 1 c", with: "DEL k; HSET k a new d 4",
            adds: true)
        #expect(hash.missingCount == 2 && !hash.isConflict)
        #expect(
            store.run(line: "HMGET k a b d")
                == .array(["new", "2", "4"].map { .bulk(Array($0.utf8)) }))
        #expect(store.run(line: "HTTL k FIELDS 1 c") == .array([.integer(9)]))
        #expect(
            try compare("DEL k; ZADD k 1 a 2 b", with: "ZREM k a; ZADD k 0 b", adds: true)
                .missingCount == 1)
        #expect(store.run(line: "ZRANK k a") == .integer(1))
    }

    @Test func `a dry run, a deleted key and a list change nothing`() throws {
        #expect(try compare("SADD k a b", with: "SREM k a").missingCount == 1)
        #expect(store.run(line: "SCARD k") == .integer(1))
        #expect(try compare("", with: "DEL k", adds: true).verdict == .new)
        #expect(try compare("RPUSH k a b", with: "LPOP k", adds: true).isConflict)
        #expect(store.run(line: "LLEN k") == .integer(1))
    }
}
