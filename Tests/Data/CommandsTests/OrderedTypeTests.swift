import Foundation
import MartletEssentials
import MartletRDB
import MartletRESP
import MartletTestSupport
import Testing

@testable import MartletCommands
@testable import MartletObjects

/// Sorted sets, lists and geospatial indexes.
@Suite struct OrderedTypeTests {
    private static let rounds =
        ProcessInfo.processInfo.environment["MARTLET_DIFFERENTIAL_ROUNDS"].flatMap { Int($0) } ?? 2

    @Test(.enabled(if: RedisOracle.isInstalled), arguments: [RESPVersion.two, .three])
    func `every reply has the bytes of Redis' reply`(version: RESPVersion) throws {
        let redis = try RedisOracle()
        _ = try redis.answer(encodeCommand(bytes(["HELLO", "\(version.rawValue)"])), replies: 1)
        var store = ModelStore(nowMs: 1)
        for family in OrderedTypeFamily.allCases {
            var commands = OrderedTypeCommands(
                family, random: SeededRandom(seed: UInt64(version.rawValue)))
            for _ in 0..<Self.rounds {
                for words in commands.script(count: 200) {
                    // Redis 7.0 has no option there, so its error differs.
                    if ["ZRANK", "ZREVRANK"].contains(words[0]), words.count == 4 { continue }
                    let theirs = try redis.answer(encodeCommand(bytes(words)), replies: 1)
                    let reply = store.run(bytes(words))
                    var ours: [UInt8] = []
                    ReplyEncoder(version: version).encode(reply, into: &ours)
                    if OlderRedis.isSame(ours: ours, theirs: theirs.bytes) { continue }
                    let texts = [ours, theirs.bytes].map { String(decoding: $0, as: UTF8.self) }
                    Issue.record("\(words): ours and theirs \(texts)")
                    return
                }
            }
        }
    }

    @Test func `sets are sources with a score of 1`() {
        var store = ModelStore(nowMs: 1)
        let set = DumpPayload.encode(.set(bytes(["m", "n"])))
        #expect(store.run(bytes(["RESTORE", "s", "0"]) + [set]) == .ok)
        store.run(line: "ZADD z 5 m 7 o")
        #expect(
            store.run(line: "ZINTER 2 z s WEIGHTS 1 3 WITHSCORES")
                == .pairs([.bulk("m"), .double(8)]))
        #expect(store.run(line: "ZDIFF 2 s z WITHSCORES") == .pairs([.bulk("n"), .double(1)]))
    }

    @Test func `searches and removals span the windows of a long list`() {
        var store = ModelStore(nowMs: 1)
        let elements = (0..<700).map { $0 % 3 == 0 ? "x" : "\($0)" }
        #expect(store.run(bytes(["RPUSH", "l"] + elements)) == .integer(700))
        #expect(store.run(line: "LPOS l x RANK 100") == .integer(297))
        #expect(
            store.run(line: "LPOS l x RANK -100 COUNT 2") == .array([.integer(402), .integer(399)]))
        #expect(store.run(line: "LPOS l x RANK -100 MAXLEN 297") == .null)
        #expect(store.run(line: "LREM l -100 x") == .integer(100))
        #expect(store.run(line: "LREM l 0 x") == .integer(134))
        #expect(store.value("l") == .list(bytes(elements.filter { $0 != "x" })))
    }

    @Test func `a double keeps its value as text`() {
        var random = SeededRandom(seed: 1)
        let edges = [
            0, -0.0, 0.5, 2.5e-5, 1e-4, 1e17, 1e23, 0.9999999, 0x1p-1074, 0x1p-18, 0.0078125,
        ]
        let drawn = (0..<300).flatMap { _ in
            [Double(bitPattern: random.next()), Double.random(in: -200...200, using: &random)]
        }
        for value in edges + drawn where value.isFinite {
            #expect(Double(value.replyText)?.bitPattern == value.bitPattern)
            #expect(value.fixedText(places: 6, placesMin: 6) == String(format: "%.6f", value))
        }
    }

    @Test func `replies keep their types between nodes`() {
        let reply = Reply.array([.nullArray, .pairs([.bulk("m"), .double(0.1)]), .decimal("1.50")])
        var encoded: [UInt8] = []
        ReplyEncoder.betweenNodes.encode(reply, into: &encoded)
        var parser = ReplyParser.betweenNodes
        parser.append(encoded)
        #expect(parser.next() == .reply(reply))
    }

    @Test func `trigonometry agrees with the C library to the last place`() {
        for step in 0...400 {
            let (angle, sine) = (Double(step - 200) / 200 * .pi, Double(step) / 400)
            #expect(abs(Trigonometry.sin(angle) - sin(angle)) <= sin(angle).ulp)
            #expect(abs(Trigonometry.cos(angle) - cos(angle)) <= cos(angle).ulp)
            #expect(abs(Trigonometry.asin(sine) - asin(sine)) <= asin(sine).ulp)
        }
    }

    @Test func `an area's ranges hold its points, also across a pole or the date line`() throws {
        var random = SeededRandom(seed: 1)
        func point() throws -> GeoPoint {
            let longitude = [
                180, -180, 179.9, -179.9, Double.random(in: -180...180, using: &random),
            ]
            let latitude = [85.05112878, -85, 84, 0, Double.random(in: -85...85, using: &random)]
            let pair = [longitude, latitude].map { String($0.randomElement(using: &random) ?? 0) }
            return try GeoPoint(ArgumentList(pair), at: 0)
        }
        for _ in 0..<500 {
            let (center, score) = (try point(), try point().score)
            let target = GeoPoint(score: score)
            let box = GeoArea.Shape.box(
                width: 2 * center.eastWestDistance(to: target),
                height: 2 * center.northSouthDistance(to: target))
            for shape in [box, .circle(radius: center.distance(to: target))] {
                let area = GeoArea(center: center, shape: shape)
                #expect(area.distance(to: target) != nil)
                #expect(area.scoreRanges.count { $0.contains(score) } == 1, "\(area) \(target)")
            }
        }
    }

    @Test func `access control sees the key that GEORADIUS stores to`() {
        let words = bytes(["GEORADIUS", "k", "1", "1", "1", "m", "STORE", "store", "STORE", "b"])
        #expect(CommandTable.keys(in: words) == bytes(["k", "b"]))
    }

    private func bytes(_ words: [String]) -> [[UInt8]] { words.map { Array($0.utf8) } }
}
