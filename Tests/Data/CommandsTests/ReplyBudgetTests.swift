import MartletCommands
import MartletObjects
import MartletRESP
import Testing

@Suite struct ReplyBudgetTests {
    /// Collections of three elements of 1,000 bytes.
    private func makeStore() -> ModelStore {
        var store = ModelStore(nowMs: 1000)
        for index in 1...3 {
            let element = String(repeating: "\(index)", count: 1000)
            for line in [
                "RPUSH l", "SADD s", "GEOADD z 1 1", "HSET h \(index)", "XADD x \(index) f",
            ] {
                store.run(line: "\(line) \(element)")
            }
        }
        for group in ["g", "new"] { store.run(line: "XGROUP CREATE x \(group) 0") }
        store.run(line: "XREADGROUP GROUP g c STREAMS x >")
        return store
    }

    @Test(arguments: [
        "LRANGE l 0 -1", "LPOP l 3", "LMPOP 1 l RIGHT COUNT 3", "SPOP s 3", "SRANDMEMBER s 3",
        "ZRANGE z 0 -1", "ZPOPMAX z 3", "ZRANDMEMBER z 3", "GEORADIUS z 1 1 1 km", "HMGET h 1 1 1",
        "HGETDEL h FIELDS 3 1 2 3", "HGETEX h EX 9 FIELDS 3 1 1 1", "HRANDFIELD h 3 WITHVALUES",
        "XRANGE x - +", "XREAD STREAMS x 0", "XREADGROUP GROUP g c STREAMS x 0",
        "XREADGROUP GROUP new c STREAMS x >", "XCLAIM x g d 0 1 1 1", "XAUTOCLAIM x g d 0 0",
        "XINFO STREAM x FULL", "DUMP l", "DUMP s", "DUMP z", "DUMP h", "DUMP x",
    ])
    func `a command whose reply is too large changes nothing`(line: String) {
        var store = makeStore()
        let keys = ["l", "s", "z", "h", "x"]
        let before = keys.map(store.value)
        store.replySizeMax = 2900
        #expect(
            store.run(line: line) == .error("ERR reply exceeds maximum allowed size (2900 bytes)"))
        #expect(keys.map(store.value) == before)
        store.replySizeMax = 3100
        #expect(!store.run(line: line).isError)
    }

    @Test func `LPOS returns no more indices than a reply may hold`() {
        var store = ModelStore(nowMs: 1000)
        store.run(line: "RPUSH l a a a")
        store.replySizeMax = 32
        #expect(
            store.run(line: "LPOS l a COUNT 0")
                == .error("ERR reply exceeds maximum allowed size (2 values)"))
        #expect(store.run(line: "LPOS l a COUNT 2") == .array([.integer(0), .integer(1)]))
    }

    @Test(arguments: [
        ("LREM l 0 a", "LREM l -2 a"), ("ZREMRANGEBYRANK z 0 -1", "ZREMRANGEBYRANK z 0 1"),
        ("ZREMRANGEBYSCORE z -inf +inf", "ZREMRANGEBYSCORE z 1 2"),
    ])
    func `a removal that is too large changes nothing, and works in parts`(
        whole: String, part: String
    ) {
        var store = ModelStore(nowMs: 1000)
        for index in 1...40 {
            store.run(line: "RPUSH l a")
            store.run(line: "ZADD z \(index) m\(index)")
        }
        // Room for about ten elements.
        store.replySizeMax = 250
        #expect(store.run(line: whole).errorLine?.message.contains("would remove") == true)
        #expect(store.run(line: "LLEN l") == .integer(40))
        #expect(store.run(line: "ZCARD z") == .integer(40))
        #expect(store.run(line: part) == .integer(2))
    }

    @Test func `repeated keys get their own replies`() {
        var store = makeStore()
        store.run(line: "MSET a 1 b 22")
        let (a, b) = (Reply.bulk("1"), Reply.bulk("22"))
        #expect(store.run(line: "MGET a b l a none b") == .array([a, b, .null, a, .null, b]))
        store.run(line: "BITOP XOR d a b a b a")
        #expect(store.value("d") == .string([49, 0]))
        guard case .keyed(let found) = store.run(line: "XREAD STREAMS x x none x 2 3 0 2") else {
            preconditionFailure("the stream has entries")
        }
        #expect(found.count == 4 && found[1] == found[3])
    }

    @Test func `a scan returns large elements in several pages`() {
        var store = ModelStore(nowMs: 1000)
        store.collectionSizeMax = 64 << 20
        let value = [UInt8](repeating: 0, count: 6 << 20)
        for field: UInt8 in 0..<3 { _ = store.run([Array("HSET".utf8), [104], [field], value]) }
        var (cursor, counts) = ("0", [Int]())
        repeat {
            guard case .array(let page) = store.run(line: "HSCAN h \(cursor) COUNT 1000"),
                case .bulk(let next) = page[0], case .array(let items) = page[1]
            else { break }
            cursor = String(decoding: next, as: UTF8.self)
            counts.append(items.count / 2)
        } while cursor != "0" && counts.count < 4
        #expect(counts == [2, 1])
    }
}
