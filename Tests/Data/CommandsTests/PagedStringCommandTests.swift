import MartletObjects
import MartletRDB
import MartletRESP
import Testing

@testable import MartletCommands

@Suite struct PagedStringCommandTests {
    private var store = ModelStore(nowMs: 1_000)

    init() {
        (store.valueSizeMax, store.collectionSizeMax) = (16 << 20, 1 << 30)
        store.plainStringSizeMax = 8 << 10
    }

    private mutating func error(_ line: String) -> String {
        store.run(line: line).errorLine?.text ?? ""
    }

    @Test mutating func `a string ends where Redis' does, and takes only its pages`() {
        #expect(store.run(line: "SETBIT k 4294967295 1") == .integer(0))
        #expect(store.run(line: "STRLEN k") == .integer(512 << 20))
        #expect(store.run(line: "BITPOS k 1") == .integer(4_294_967_295))
        #expect(store.run(line: "BITCOUNT k") == .integer(1))
        #expect(store.run(line: "GETRANGE k -2 -1") == .bulk([0, 1]))
        #expect(store.object("k")?.payloadSize ?? .max < 2_000)
        #expect(error("SETBIT k 4294967296 1").contains("bit offset"))
        #expect(error("BITFIELD k SET u8 4294967289 1").contains("bit offset"))
        #expect(error("APPEND k x").contains("exceeds maximum"))
        #expect(error("GET k").contains("GETRANGE"))
        #expect(error("INCR k").contains("not an integer"))
        #expect(error("PFADD k x").contains("HyperLogLog"))
    }

    @Test mutating func `a lower value-max or feature level keeps its limit`() {
        store.valueSizeMax = 1 << 20
        #expect(error("SETRANGE k 1048576 x").contains("exceeds maximum"))
        (store.valueSizeMax, store.plainStringSizeMax) = (16 << 20, nil)
        #expect(error("SETBIT k 134217728 1").contains("bit offset"))
        store.run(line: "SETBIT k 100000 1")
        #expect(store.object("k")?.needsCollections == false)
    }

    @Test(arguments: [100_000, 200_000_000])
    mutating func `copies and combinations keep their zeros out`(bit: Int) throws {
        store.run(line: "SETBIT a \(bit) 1")
        store.run(line: "SETBIT b 70000 1")
        store.run(line: "PEXPIREAT a 5000")
        let original = store.value("a")
        #expect(store.run(line: "RENAME a c") == .ok)
        #expect(store.value("a") == nil && store.value("c") == original)
        #expect(store.run(line: "PEXPIRETIME c") == .integer(5_000))
        #expect(store.run(line: "BITOP OR d b c") == .integer(Int64(bit / 8 + 1)))
        #expect(store.run(line: "BITCOUNT d") == .integer(2))
        #expect(store.object("d")?.payloadSize ?? .max < 4_000)
        let payload = store.run(line: "DUMP c").bulkBytes
        #expect(payload.count < bit / 8 / 80 + 2_000)
        #expect(store.run(["RESTORE", "e", "0"].map { Array($0.utf8) } + [payload]) == .ok)
        #expect(store.value("e")?.sparse == original?.sparse)
    }

    @Test mutating func `a short command cannot change or create hundreds of megabytes`() {
        let fields = (0..<20_000).map { "SET u1 \($0 * 8_192) 1" }.joined(separator: " ")
        #expect(error("BITFIELD k \(fields)").contains("split it"))
        store.run(line: "SETBIT k 4294967295 1")
        #expect(error("BITOP NOT other k").contains("exceeds maximum"))
        store.run(line: "SETBIT shorter 2400000000 0")
        #expect(error("BITOP NOT other shorter").contains("pages of zeros"))
    }

    @Test mutating func `a backup's string is restored in parts`() throws {
        for page in 0..<3_000 { store.run(line: "SETRANGE k \(page * 30_000) \(page)") }
        let object = try #require(store.object("k"))
        var restore = try #require(KeyRestore(object, replaces: true, nowMs: 1_000))
        var (next, count) = (Optional(restore.first), 0)
        while let operation = next {
            #expect(!store.run(KeyRequest(key: Array("copy".utf8), operation: operation)).isError)
            (next, count) = (restore.next(), count + 1)
        }
        #expect(count > 4 && store.value("copy") == store.value("k"))
    }

    @Test(.enabled(if: RedisOracle.isInstalled))
    mutating func `Redis and Martlet restore each other's payloads`() throws {
        let redis = try RedisOracle()
        func ask(_ line: String, _ rest: [UInt8]...) throws -> Reply {
            try redis.answer(line.split(separator: " ").map { Array($0.utf8) } + rest)
        }
        _ = try ask("CONFIG SET proto-max-bulk-len 512mb")
        for offset in [5, 3_000, 17_000_000] { store.run(line: "SETRANGE k \(offset) abc") }
        #expect(
            try ask("RESTORE k 0", store.run(line: "DUMP k").bulkBytes) == .ok)
        let payload = try ask("DUMP k").bulkBytes
        #expect(try DumpPayload.decode(payload, sizeMax: 4_096) == store.value("k"))
    }
}
