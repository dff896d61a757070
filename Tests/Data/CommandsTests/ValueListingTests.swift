import MartletCausality
import MartletEssentials
import MartletObjects
import MartletRESP
import Testing

@testable import MartletCommands

@Suite struct ValueListingTests {
    private static let count = 150

    private static func each(_ line: (Int) -> String) -> [String] { (1...count).map(line) }

    private static let scripts: [[String]] = [
        each { "RPUSH k element\($0 % 7)" },
        each { "SADD k member\($0)" },
        each { "ZADD k \($0).1e-3 member\($0)" } + ["ZADD k -inf low inf high"],
        each { "HSET k field\($0) value\($0)" }
            + ["HPEXPIREAT k 7000 FIELDS 2 field1 field9", "HPEXPIREAT k 1001 FIELDS 1 field2"],
        each { "SETRANGE k \($0 * 3001) text\($0)" } + ["SETBIT k 9000000 0"],
        each { "XADD k \($0) field value\($0)" } + [
            "XGROUP CREATE k a 0", "XGROUP CREATE k idle $", "XGROUP CREATE k z 0",
            "XREADGROUP GROUP a one COUNT 70 STREAMS k >", "XREADGROUP GROUP a two STREAMS k >",
            "XREADGROUP GROUP z one COUNT 3 STREAMS k >", "XGROUP CREATECONSUMER k z late",
            "XDEL k 2", "XACK k a 5",
        ],
        ["XADD k MAXLEN 0 5 field value"], ["SET k plain"], ["JSON.SET k $ {\"a\":[1]}"],
    ]

    private func makeStore(_ script: [String]) -> ModelStore {
        var store = ModelStore(nowMs: 1000)
        (store.plainStringSizeMax, store.valueSizeMax) = (64, 16 << 20)
        for line in script + ["PEXPIREAT k 9000"] {
            let reply = store.run(line: line)
            #expect(!reply.isError, "\(line)")
        }
        store.nowMs += 1
        return store
    }

    private func source(of store: ModelStore) throws -> ReplySource? {
        let input = EvaluationInput(
            try #require(store.object("k")), nowMs: store.nowMs, valueSizeMax: store.valueSizeMax,
            collectionSizeMax: store.collectionSizeMax, randomSeed: 0)
        return ReplySource(Operation("DDUMP"), input, partSize: 1000)
    }

    private func streamedBytes(_ source: ReplySource) throws -> [UInt8] {
        var part = try #require(ReplyPart(source.part(at: ReplyCursor(version: .two))))
        var bytes = part.bytes
        while !part.isLast {
            part = try #require(ReplyPart(source.part(at: part.next)))
            bytes += part.bytes
        }
        return bytes
    }

    private func decode(_ bytes: [UInt8]) throws -> (value: Value?, expiryMs: UInt64?) {
        var parser = ReplyParser()
        parser.append(bytes)
        guard case .reply(.array(let items)) = parser.next() else { return (nil, nil) }
        var reader = try ValueListingReader(first: items[0], partSize: 2000)
        let parts = try items.dropFirst().compactMap { try reader.add($0) } + reader.finish()
        return (sorted(parts.dropFirst().reduce(parts[0], joined)), reader.expiryMs)
    }

    private func joined(_ left: Value, _ right: Value) -> Value {
        if case (.list(let a), .list(let b)) = (left, right) { return .list(a + b) }
        if case (.set(let a), .set(let b)) = (left, right) { return .set(a + b) }
        if case (.hash(let a), .hash(let b)) = (left, right) { return .hash(a + b) }
        if case (.sortedSet(let a), .sortedSet(let b)) = (left, right) { return .sortedSet(a + b) }
        guard case (.stream(let a), .stream(var b)) = (left, right) else { return right }
        b.entries = a.entries + b.entries
        return .stream(b)
    }

    private func sorted(_ value: Value?) -> Value? {
        if case .set(let members) = value {
            return .set(members.sorted { $0.lexicographicallyPrecedes($1) })
        } else if case .hash(let fields) = value {
            return .hash(fields.sorted { $0.name.lexicographicallyPrecedes($1.name) })
        } else if case .sortedSet(let members) = value {
            return .sortedSet(members.sorted())
        }
        return value
    }

    @Test(arguments: scripts.indices)
    func `a listing has the whole value, streamed or not, whatever is written meanwhile`(index: Int)
        throws
    {
        var store = makeStore(Self.scripts[index])
        let expected = try #require(sorted(store.value("k")))
        var whole: [UInt8] = []
        ReplyEncoder(version: .two).encode(store.run(line: "DDUMP k"), into: &whole)
        let source = try source(of: store)
        #expect((source != nil) == (Self.scripts[index].count > Self.count / 2))
        store.run(line: "DEL k")
        #expect(store.run(line: "DDUMP k") == .null)
        for bytes in try [whole, source.map(streamedBytes) ?? whole] {
            #expect(try decode(bytes) == (expected, 9000))
        }
    }

    @Test func `entries that were added concurrently under one ID are all listed`() throws {
        var (store, other) = (makeStore(["XADD k 1 a b"]), ModelStore(nowMs: 1000))
        other.actor = Actor(rawValue: 2 << 48)
        other.merge("k", from: store)
        store.run(line: "XADD k 2 by one")
        other.run(line: "XADD k 2 by other")
        store.merge("k", from: other)
        var bytes: [UInt8] = []
        ReplyEncoder(version: .two).encode(store.run(line: "DDUMP k"), into: &bytes)
        guard case .stream(let stream) = try decode(bytes).value else {
            throw CommandFailure.syntax
        }
        #expect(stream.entries.map(\.id.ms) == [1, 2, 2])
    }
}
