import MartletRESP
import Testing

@testable import MartletClient

/// One call of a typed function: the words it sends, and what it makes of an answer.
struct CommandCase: Sendable, CustomTestStringConvertible {
    let words: String
    let reply: MartletRESP.Reply
    /// Makes the call, and tells whether it returned what it should.
    let run: @Sendable (Martlet) async throws -> Bool

    init<Value: Equatable & Sendable>(
        _ words: String, _ reply: MartletRESP.Reply, _ expected: Value,
        _ call: @escaping @Sendable (Martlet) async throws -> Value
    ) {
        self.words = words
        self.reply = reply
        run = { try await call($0) == expected }
    }

    /// For functions that return nothing.
    init(
        _ words: String, _ call: @escaping @Sendable (Martlet) async throws -> Void
    ) {
        self.words = words
        reply = .ok
        run = {
            try await call($0)
            return true
        }
    }

    var testDescription: String { words }

    static let all = strings + counters + bits + keys + expiries + siblings
}

extension CommandCase {
    private static let strings: [CommandCase] = [
        CommandCase("GET k", .bulk("v"), "v") { try await $0.get("k") },
        CommandCase("GET k", .bulk("7"), 7) { try await $0.get("k", as: Int.self) },
        CommandCase("GET k", .null, nil as String?) { try await $0.get("k") },
        CommandCase("SET k v", .ok, true) { try await $0.set("k", to: "v") },
        CommandCase("SET k 1 NX PX 1500", .null, false) {
            try await $0.set("k", to: 1, if: .isAbsent, expiry: .after(.milliseconds(1500)))
        },
        CommandCase("SET k v XX KEEPTTL", .ok, true) {
            try await $0.set("k", to: "v", if: .isPresent, expiry: .unchanged)
        },
        CommandCase("SET k v PXAT 99 GET", .bulk("u"), "u") {
            try await $0.set("k", to: "v", expiry: .at(unixMs: 99), returning: String.self)
        },
        CommandCase("GETEX k PX 5", .bulk("v"), "v") {
            try await $0.getex("k", expiry: .after(.milliseconds(5)))
        },
        CommandCase("GETEX k PERSIST", .bulk("v"), "v") { try await $0.getex("k", expiry: .never) },
        CommandCase("GETDEL k", .bulk("v"), "v") { try await $0.getdel("k") },
        CommandCase("MGET k l", .array([.bulk("1"), .null]), [1, nil]) {
            try await $0.mget(["k", "l"], as: Int.self)
        },
        CommandCase("MSET k v") { try await $0.mset(["k": "v"]) },
        CommandCase("MSETEX 1 k 1 KEEPTTL XX", .integer(0), false) {
            try await $0.msetex(["k": 1], if: .isPresent, expiry: .unchanged)
        },
        CommandCase("DELEX k IFEQ v", .integer(1), true) { try await $0.delex("k", ifEqual: "v") },
        CommandCase("DIGEST k", .bulk("ab"), "ab") { try await $0.digest("k") },
        CommandCase("MSETNX k 1", .integer(0), false) { try await $0.msetnx(["k": 1]) },
        CommandCase("APPEND k v", .integer(2), 2) { try await $0.append("v", to: "k") },
        CommandCase("STRLEN k", .integer(2), 2) { try await $0.strlen("k") },
        CommandCase("GETRANGE k 0 -1", .bulk("v"), [118]) { try await $0.getrange("k") },
        CommandCase("SETRANGE k 3 v", .integer(4), 4) {
            try await $0.setrange("k", at: 3, to: "v")
        },
        CommandCase("LCS k l", .bulk("v"), "v") { try await $0.lcs("k", "l") },
        CommandCase("LCS k l LEN", .integer(1), 1) { try await $0.lcsLength("k", "l") },
        CommandCase(
            "LCS k l IDX MINMATCHLEN 2",
            .map([
                .bulk("matches"),
                .array([
                    .array([
                        .array([.integer(2), .integer(3)]), .array([.integer(0), .integer(1)]),
                    ])
                ]), .bulk("len"), .integer(3),
            ]),
            CommonSubsequence(parts: [.init(left: 2..<4, right: 0..<2)], count: 3)
        ) { try await $0.lcsParts("k", "l", sizeMin: 2) },
    ]

    private static let counters: [CommandCase] = [
        CommandCase("INCRBY k 1", .integer(1), 1) { try await $0.incr("k") },
        CommandCase("DECRBY k 5", .integer(-5), -5) { try await $0.decr("k", by: 5) },
        CommandCase("INCRBYFLOAT k 0.5", .bulk("1.5"), 1.5) {
            try await $0.incrbyfloat("k", by: 0.5)
        },
    ]

    private static let bits: [CommandCase] = [
        CommandCase("GETBIT k 7", .integer(1), true) { try await $0.getbit("k", at: 7) },
        CommandCase("SETBIT k 7 1", .integer(0), false) {
            try await $0.setbit("k", at: 7, to: true)
        },
        CommandCase("BITCOUNT k 0 -1 BYTE", .integer(3), 3) { try await $0.bitcount("k") },
        CommandCase("BITPOS k 1 0", .integer(-1), nil as Int?) {
            try await $0.bitpos("k", of: true)
        },
        CommandCase("BITPOS k 0 1 9 BIT", .integer(4), 4) {
            try await $0.bitpos("k", of: false, from: 1, to: 9, in: .bits)
        },
        CommandCase("BITOP XOR k l m", .integer(2), 2) {
            try await $0.bitop(.xor, ["l", "m"], into: "k")
        },
        CommandCase(
            "BITFIELD k GET u8 0 SET i5 8 -1 OVERFLOW SAT INCRBY u2 100 1",
            .array([.integer(1), .integer(2), .null]), [1, 2, nil]
        ) {
            try await $0.bitfield(
                "k",
                [
                    .get(.unsigned(8, at: 0)), .set(.signed(5, at: 8), to: -1),
                    .increment(.unsigned(2, at: 100), by: 1, overflow: .saturate),
                ])
        },
        CommandCase("BITFIELD_RO k GET i64 0", .array([.integer(1)]), [1]) {
            try await $0.bitfieldRO("k", [.signed(64, at: 0)])
        },
    ]

    private static let keys: [CommandCase] = [
        CommandCase("DEL k l", .integer(2), 2) { try await $0.del("k", "l") },
        CommandCase("EXISTS k", .integer(1), 1) { try await $0.exists("k") },
        CommandCase("TOUCH k", .integer(1), 1) { try await $0.touch("k") },
        CommandCase("TYPE k", .simple("none"), nil as String?) { try await $0.type("k") },
        CommandCase("RENAME k l") { try await $0.rename("k", to: "l") },
        CommandCase("RENAMENX k l", .integer(1), true) { try await $0.renamenx("k", to: "l") },
        CommandCase("COPY k l REPLACE", .integer(1), true) {
            try await $0.copy("k", to: "l", isReplacing: true)
        },
        CommandCase("COPY k l DB 2", .integer(1), true) {
            try await $0.copy("k", to: "l", database: 2)
        },
        CommandCase("MOVE k 2", .integer(1), true) { try await $0.move("k", toDatabase: 2) },
        CommandCase("DGLOBAL RANDOMKEY", .bulk("k"), "k" as Key) { try await $0.randomkey() },
        CommandCase("DGLOBAL KEYS *", .array([.bulk("k")]), ["k"] as [Key]) { try await $0.keys() },
        CommandCase(
            "DGLOBAL SCAN 0 COUNT 1000 MATCH a* TYPE string",
            .array([.bulk("0"), .array([.bulk("a")])]), ["a"] as [Key]
        ) {
            var keys: [Key] = []
            for try await key in $0.scan("a*", type: "string") { keys.append(key) }
            return keys
        },
        CommandCase("DUMP k", .null, nil as [UInt8]?) { try await $0.dump("k") },
        CommandCase("RESTORE k 99 v ABSTTL REPLACE") {
            try await $0.restore(
                "k", from: [118], expiry: .at(unixMs: 99), isReplacing: true)
        },
        CommandCase("OBJECT ENCODING k", .bulk("int"), "int") { try await $0.objectEncoding("k") },
        CommandCase("OBJECT REFCOUNT k", .null, nil as Int?) { try await $0.objectRefcount("k") },
        CommandCase("OBJECT IDLETIME k", .integer(2), .seconds(2)) {
            try await $0.objectIdletime("k")
        },
        CommandCase("OBJECT FREQ k", .integer(2), 2) { try await $0.objectFreq("k") },
        CommandCase("DGLOBAL DBSIZE", .integer(2), 2) { try await $0.dbsize() },
        CommandCase("FLUSHALL") { try await $0.flushall() },
        CommandCase("FLUSHDB") { try await $0.flushdb() },
        CommandCase("PING") { try await $0.ping() },
    ]

    private static let expiries: [CommandCase] = [
        CommandCase("PEXPIRE k 2001 GT", .integer(1), true) {
            try await $0.expire("k", after: .microseconds(2_000_001), if: .isLater)
        },
        CommandCase("PEXPIREAT k 99", .integer(0), false) {
            try await $0.expire("k", atUnixMs: 99)
        },
        CommandCase("PERSIST k", .integer(1), true) { try await $0.persist("k") },
        CommandCase("PTTL k", .integer(1500), .limited(.milliseconds(1500))) {
            try await $0.ttl("k")
        },
        CommandCase("PTTL k", .integer(-1), .unlimited) { try await $0.ttl("k") },
        CommandCase("PTTL k", .integer(-2), .absent) { try await $0.ttl("k") },
        CommandCase("PEXPIRETIME k", .integer(-1), nil as Int64?) { try await $0.expiretime("k") },
    ]

    private static let seen = CausalContext(bytes: Array("c".utf8))

    private static let siblings: [CommandCase] = [
        CommandCase(
            "DGET k R ALL PR ONE TIMEOUT 300",
            .array([.bulk("c"), .array([.bulk("u"), .bulk("v")])]),
            Versioned(values: ["u", "v"], context: seen)
        ) {
            let strict = Consistency(r: .all, pr: .one, w: .one, timeout: .milliseconds(300))
            return try await $0.getVersioned("k", consistency: strict)
        },
        CommandCase("DPUT k c v W 2 PW QUORUM DW 1", .bulk("c"), seen) {
            let strict = Consistency(r: .all, w: .number(2), pw: .quorum, dw: .number(1))
            return try await $0.put("k", "v", replacing: seen, consistency: strict)
        },
        CommandCase("DDEL k c", .bulk("c"), seen) { try await $0.delete("k", replacing: seen) },
    ]
}
