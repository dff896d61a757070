import MartletFollowing
import MartletRDB
import Testing

/// The decisions about keys that are read from the source rather than replayed.
@Suite struct CopyingTests {
    private static func key(_ name: String, in database: UInt64 = 0) -> SourceKey {
        SourceKey(Array(name.utf8), in: database)
    }

    private static func command(_ text: String) -> AOFCommand {
        AOFCommand(database: 0, arguments: words(text))
    }

    @Test func `a copied key is replayed again only after the offset of its copy`() {
        let key = Self.key("k")
        var stale = StaleKeys([key])
        #expect(stale.needsCopy(of: key, for: 10))
        stale.noteCopy(of: key, at: 50, isExact: true)
        #expect(!stale.needsCopy(of: key, for: 50))
        for text in ["INCR k", "LMOVE other k LEFT LEFT", "SORT l BY * STORE d"] {
            #expect(stale.prevent(Self.command(text), endingAt: 50))
        }
        #expect(!stale.prevent(Self.command("INCR k"), endingAt: 51))
        #expect(!stale.prevent(Self.command("INCR other"), endingAt: 20))
        #expect(stale.settle([key], committed: 49) == [key])
        #expect(stale.settle([key], committed: 50) == [])
        #expect(stale.isEmpty)
    }

    @Test func `a torn copy is repeated at the next command`() {
        let key = Self.key("k", in: 3)
        var stale = StaleKeys()
        stale.noteCopy(of: key, at: 50, isExact: false)
        #expect(stale.prevent(Self.command("MOVE k 3"), endingAt: 51))
        #expect(stale.needsCopy(of: key, for: 51))
        #expect(stale.settle([key], committed: 99) == [key])
    }

    @Test func `pipelines shrink with the server's free memory`() {
        let sizes = [10, 10, 500_000, 20_000, 20_000]
        let full = ReadBudget(freeBytes: -5)
        #expect(full.groups(of: sizes) { $0 } == [[10, 10], [500_000], [20_000], [20_000]])
        #expect(ReadBudget(freeBytes: nil).groups(of: sizes) { $0 } == [sizes])
        #expect(full.wholeSizeMax < 500_000)
        #expect(full.nameCount(after: 16, size: 16 * 60_000) == 1)
        #expect(full.nameCount(after: 16, size: 160) == 64)
    }

    @Test func `both kinds of notification name a key, and an overflow leaves a gap`() {
        func parse(_ channel: String, _ message: String) -> SourceKey? {
            ChangedKeys.key(channel: Array(channel.utf8), message: Array(message.utf8))
        }
        #expect(parse("__keyevent@3__:set", "a__:b") == Self.key("a__:b", in: 3))
        #expect(parse("__keyspace@0__:a__:b", "set") == Self.key("a__:b"))
        #expect(parse("__keyspace@x__:a", "set") == nil)
        var changed = ChangedKeys(sizeMax: 150)
        for name in ["b", "a", "b"] { changed.insert(Self.key(name)) }
        #expect(changed.takeGap() == false)
        changed.insert(Self.key("c"))
        #expect(changed.takeGap() == true)
        #expect(changed.takeKeys() == [Self.key("a"), Self.key("b")])
    }

    @Test func `writes are noticed also across a save`() {
        func mark(changes: String?, saved: String = "1", _ calls: [(String, Int)]) -> WriteMark {
            let fields = ["rdb_changes_since_last_save": changes, "rdb_last_save_time": saved]
            return WriteMark(field: { fields[$0] ?? nil }, calls: calls.map { ($0, $1) })
        }
        let before = mark(changes: "0", [("set", 1), ("get", 1)])
        #expect(WriteMark(text: before.text) == before)
        #expect(mark(changes: "1", [("set", 2)]).hasWrites(since: before) == true)
        #expect(mark(changes: "0", [("set", 1), ("brpop", 9)]).hasWrites(since: before) == false)
        #expect(mark(changes: "0", saved: "2", [("set", 2)]).hasWrites(since: before) == true)
        #expect(mark(changes: "0", saved: "2", [("set", 1)]).hasWrites(since: before) == false)
        #expect(mark(changes: nil, []).hasWrites(since: mark(changes: nil, [])) == nil)
    }
}
