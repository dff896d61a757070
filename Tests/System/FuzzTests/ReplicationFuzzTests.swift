import MartletFollowing
import MartletRDB
import Testing

/// Mutations of what a Redis primary sends to its replicas.
@Suite struct ReplicationFuzzTests {
    private static let commandSizeMax = 600
    private static let id = String(repeating: "5", count: 40)

    private static func stream(_ commands: String...) -> [UInt8] {
        let text = commands.map { $0.split(separator: " ") }.map { words in
            "*\(words.count)\r\n" + words.map { "$\($0.utf8.count)\r\n\($0)\r\n" }.joined()
        }
        return Array(text.joined().utf8)
    }

    private static let streams = [
        stream("SELECT 1", "MULTI", "SET a 1 EX 10", "EXPIRE a 9223372036854775807", "EXEC"),
        stream("MSET a 1 x 2 b", "DEL x a", "ZADD z NX CH 1 a", "COPY a b DB 3", "MOVE a 99"),
        stream("XADD s MAXLEN = 5 LIMIT 9 1-1 a b", "RESTORE k 10 p", "SETEX k -1 v", "FLUSHDB"),
        stream("FUNCTION LOAD c", "FUNCTION RESTORE p", "ZUNIONSTORE d 2 a b", "SORT l STORE d"),
    ]

    /// What a parser yields for chunks of one size; nil if it fails.
    private func parse<Item>(
        _ input: [UInt8], size: Int, with parse: ([UInt8]) throws -> [Item]
    ) -> [Item]? {
        try? stride(from: 0, to: input.count, by: size).flatMap {
            try parse(Array(input[$0...].prefix(size)))
        }
    }

    private func commands(in input: [UInt8], size: Int) -> [StreamCommand]? {
        var parser = StreamParser(at: .init(.stream), commandSizeMax: Self.commandSizeMax)
        return parse(input, size: size) { try parser.parse($0) }
    }

    @Test func `a stream is rejected, or has the same commands and offsets in any chunks`() throws {
        var inputs = NearMisses(of: Self.streams, seed: FuzzBudget.seed)
        let selection = KeySelection(exclusions: ["x*"])
        var accepted = 0
        for index in 0..<FuzzBudget.inputs {
            let input = inputs.next()
            let whole = commands(in: input, size: input.count + 1)
            try #require(whole == commands(in: input, size: 1 + index % 7), "\(input)")
            var offset = 0
            for item in whole ?? [] {
                accepted += 1
                let size = item.command.arguments.joined().count
                try #require(item.start.offset == offset && size <= Self.commandSizeMax, "\(input)")
                offset = item.end.offset
                let again = commands(in: Array(input[item.start.offset..<offset]), size: 1000)
                try #require(
                    again?.map(\.command.arguments) == [item.command.arguments], "\(input)")
                guard case .write(let parts) = Translation(item.command, arrivalMs: .max, selection)
                else { continue }
                let keys = parts.flatMap { Batch.Step($0, then: item.end).keys }
                try #require(keys.allSatisfy(selection.includes), "\(input)")
            }
        }
        #expect(accepted * 20 > FuzzBudget.inputs, "only \(accepted) commands were accepted")
    }

    @Test func `a reply to PSYNC is rejected, or yields its parts in order`() throws {
        let samples = [
            "\n+FULLRESYNC \(Self.id) 14\r\n\n$9\r\nREDIS0011*1\r\n$4\r\nPING\r\n",
            "+FULLRESYNC \(Self.id) 0\r\n$EOF:\(Self.id)\r\nREDIS0011\(Self.id)",
            "+CONTINUE \(Self.id)\r\n*1\r\n$4\r\nPING\r\n", "-NOMASTERLINK wait\r\n",
        ]
        var inputs = NearMisses(of: samples.map { Array($0.utf8) }, seed: FuzzBudget.seed)
        var completed = 0
        for index in 0..<FuzzBudget.inputs {
            var parser = SyncParser()
            let input = inputs.next()
            let events = parse(input, size: 1 + index % 100) { try parser.parse($0) } ?? []
            var (stage, data) = (0, [UInt8]())
            for event in events {
                let (expected, next, bytes): (Int, Int, [UInt8]) =
                    switch event {
                    case .refused: (stage, stage, [])
                    case .restarted: (0, 1, [])
                    case .continued: (0, 2, [])
                    case .snapshot(let bytes): (1, 1, bytes)
                    case .snapshotEnded: (1, 2, [])
                    case .stream(let bytes): (2, 2, bytes)
                    }
                try #require(stage == expected, "\(input)")
                (stage, data) = (next, data + bytes)
            }
            try #require(data.count <= input.count, "\(input)")
            if stage == 2 { completed += 1 }
        }
        #expect(completed * 200 > FuzzBudget.inputs, "only \(completed) replies were accepted")
    }
}
