import MartletCausality
import MartletCommands
import MartletObjects
import MartletRDB
import MartletRESP
import Testing

/// What the commands that belong to no collection type do with collections.
@Suite struct TypedKeyTests {
    private static let wrongType = Reply.error(CommandFailure.wrongType.text)
    private static let samples: [(command: String, type: String, encoding: String)] = [
        ("HSET k b 1 a 2", "hash", "listpack"), ("SADD k 2 1", "set", "intset"),
        ("SADD k b a", "set", "listpack"), ("ZADD k 2 a 1 b", "zset", "listpack"),
        ("RPUSH k b a b", "list", "listpack"),
    ]

    private var store = ModelStore(nowMs: 1000)

    @Test(arguments: samples.indices)
    mutating func `a collection is described, copied, renamed and restored`(index: Int) throws {
        let sample = Self.samples[index]
        store.run(line: sample.command)
        let value = try #require(store.value("k"))
        #expect(store.run(line: "TYPE k") == .simple(sample.type))
        #expect(store.run(line: "OBJECT ENCODING k") == .bulk(sample.encoding))
        #expect(store.run(line: "PEXPIRE k 500") == .integer(1))
        store.run(line: "SET other x")
        #expect(store.run(line: "COPY k other") == .integer(0))
        #expect(store.run(line: "COPY k copy") == .integer(1))
        #expect(store.run(line: "RENAME k other") == .ok)
        #expect(
            [store.value("k"), store.value("copy"), store.value("other")] == [nil, value, value])
        #expect(store.run(line: "PTTL other") == .integer(500))
        #expect(store.run(line: "DUMP other") == .bulk(DumpPayload.encode(value)))
        #expect(restore(value) == .ok && store.value("k") == value)
        store.nowMs += 500
        #expect(store.run(line: "EXISTS k copy other") == .integer(1))
    }

    @Test mutating func `string commands reject a collection, unless they replace it`() {
        store.run(line: "SADD k a")
        let rejected = [
            "GET k", "GETSET k 1", "GETDEL k", "GETEX k", "SET k 1 GET", "APPEND k a", "STRLEN k",
            "INCR k", "INCRBYFLOAT k 1", "SETRANGE k 0 a", "GETRANGE k 0 1", "SETBIT k 0 1",
            "GETBIT k 0", "BITCOUNT k", "BITPOS k 1", "BITFIELD k GET u1 0", "BITOP NOT d k",
        ]
        for line in rejected { #expect(store.run(line: line) == Self.wrongType, "\(line)") }
        #expect(store.run(line: "MGET k absent") == .array([.null, .null]))
        #expect(
            store.run(line: "LCS k k")
                == .error("ERR The specified keys must contain string values")
        )
        #expect(store.run(line: "SETNX k 1") == .integer(0))
        #expect(store.run(line: "SET k 1 XX") == .ok)
        #expect(store.value("k") == .string(Array("1".utf8)))
    }

    @Test mutating func `a full collection takes overwrites and removals, and nothing more`() {
        let large = String(repeating: "x", count: ModelStore.valueSizeMax - 200)
        #expect(store.run(line: "HSET k a \(large)") == .integer(1))
        #expect("\(store.run(line: "HSET k b 1"))".contains("collection-max"))
        #expect(store.run(line: "HSET k a \(large)") == .integer(0))
        #expect(store.run(line: "HDEL k a") == .integer(1))
        let members = (0..<ModelStore.valueSizeMax / 100).map { Array("\($0)".utf8) }
        #expect("\(restore(.set(members)))".contains("collection-max"))
        #expect(store.value("k") == nil)
    }

    @Test func `a watched key changes by a flush only if it had a value`() {
        func version(_ object: Object, flush: UInt64) -> Int64 {
            WatchVersion.of(object, flushStamp: flush, nowMs: 1)
        }
        var states = [Object()]
        for mutation in [Mutation.edit(.set([.add([1])])), .delete] {
            var object = states[states.count - 1]
            let dot = Dot(actor: Actor(rawValue: 1 << 48), counter: UInt64(states.count))
            object.write(mutation, dot: dot, stamp: Timestamp(wallMs: 1), nowMs: 1)
            states.append(object)
        }
        let flushed = Reply.integer(version(Object(), flush: 1 << 20))
        let watched = states.map { version($0, flush: 0) }
        #expect(
            watched.map { WatchVersion.isUnchanged(since: $0, flushed) } == [true, false, true])
        #expect(
            watched.map { WatchVersion.isUnchanged(since: watched[0], .integer($0)) }
                == [true, false, false])
    }

    private mutating func restore(_ value: Value) -> Reply {
        store.run(["RESTORE", "k", "0"].map { Array($0.utf8) } + [DumpPayload.encode(value)])
    }
}
