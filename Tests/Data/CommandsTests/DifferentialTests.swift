import Foundation
import MartletCommands
import MartletEssentials
import MartletRESP
import Testing

/// The same commands to the evaluator and to a real Redis: the answers must be the same bytes.
///
/// Longer runs: `tools/soak tests`, which sets `MARTLET_DIFFERENTIAL_ROUNDS` and
/// `MARTLET_FUZZ_SEED`.
@Suite(
    .enabled(if: RedisOracle.isInstalled, "needs redis-server from Debian"), .serialized)
struct DifferentialTests {
    private static let commandsPerRound = 200

    private static var rounds: Int {
        ProcessInfo.processInfo.environment["MARTLET_DIFFERENTIAL_ROUNDS"].flatMap { Int($0) } ?? 4
    }

    private static var firstSeed: UInt64 {
        ProcessInfo.processInfo.environment["MARTLET_FUZZ_SEED"].flatMap { UInt64($0) } ?? 0
    }

    @Test(arguments: CommandGenerator.Family.allCases)
    func `every reply is the one that Redis gives`(family: CommandGenerator.Family) throws {
        let redis = try RedisOracle()
        for seed in Self.firstSeed..<Self.firstSeed + UInt64(Self.rounds) {
            var difference = try run(family, seed: seed, redis)
            // The two clocks are read at different moments, which now and then shows in a rounded
            // TTL, but hardly three times.
            for _ in 0..<2 where difference != nil {
                difference = try run(family, seed: seed, redis)
            }
            if let difference {
                Issue.record("\(family) seed \(seed): \(difference)")
                return
            }
        }
    }

    /// Returns the first difference.
    private func run(
        _ family: CommandGenerator.Family, seed: UInt64, _ redis: RedisOracle
    ) throws -> String? {
        let start = Self.nowMs
        var generator = CommandGenerator(
            family: family, random: SeededRandom(seed: seed), nowMs: start)
        let commands = (0..<Self.commandsPerRound).map { _ in generator.next() }.filter {
            !Self.hasInvalidBitRange($0) && !Self.saturatesLeastInteger($0)
        }
        _ = try redis.answer([Array("FLUSHALL".utf8)])
        let theirs = try redis.answer(commands.flatMap(encodeCommand), replies: commands.count)
        var store = ModelStore(nowMs: start)
        store.collectionSizeMax = .max
        // Plain strings only, the default, and nearly all paged.
        store.plainStringSizeMax = [nil, 8 << 10, 8 << 10, 44][Int(seed % 4)]
        let encoder = ReplyEncoder(version: .two)
        var ours: [UInt8] = []
        for (index, command) in commands.enumerated() {
            let reply = store.run(command)
            let first = ours.count
            encoder.encode(reply, into: &ours)
            if !theirs.bytes[min(first, theirs.bytes.count)...].starts(with: ours[first...]) {
                let words = command.map { String(decoding: $0, as: UTF8.self) }
                return "\(index): \(words) ours \(reply) theirs \(theirs.replies[index])"
            }
        }
        #expect(ours.count == theirs.bytes.count)
        return nil
    }

    /// Redis 7.0 does not check the range unless the key exists: see `RecentCommandTests`.
    private static func hasInvalidBitRange(_ words: [[UInt8]]) -> Bool {
        var empty = ModelStore(nowMs: 0)
        return ["bitcount", "bitpos"].contains(Keyword(words[0])) && empty.run(words).isError
    }

    /// Redis 7.0 overflows in its range check, and stores the field's maximum.
    private static func saturatesLeastInteger(_ words: [[UInt8]]) -> Bool {
        let texts = words.map { String(decoding: $0, as: UTF8.self).lowercased() }
        return texts.contains("sat")
            && zip(texts, texts.dropFirst(3)).contains { $0 == "set" && $1 == "\(Int64.min)" }
    }

    @Test func `the least integer saturates a signed field at its minimum`() {
        var store = ModelStore(nowMs: 0)
        let reply = store.run(line: "BITFIELD k OVERFLOW SAT SET i8 0 \(Int64.min) GET i8 0")
        #expect(reply == .array([.integer(0), .integer(-128)]))
    }

    private static var nowMs: UInt64 { UInt64(Date().timeIntervalSince1970 * 1000) }
}
