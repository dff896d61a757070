import MartletDocuments
import MartletObjects
import MartletRDB
import Testing

@testable import MartletRDBSamples

/// Mutated `DUMP` payloads and RDB files, with valid checksums so that the mutations are parsed.
@Suite struct RDBFuzzTests {
    private static let sizeMax = 300
    private static let bodies =
        RDBSamples.values.map(\.body) + RDBSamples.unsupported.map(\.body)
        + [
            Array(
                DumpPayload.encode(.document(DocumentValue(root: Array("[1,{\"a\":2}]".utf8))))
                    .dropLast(10))
        ]

    /// Whether the model can take `value`, and it keeps to the size limit.
    private func isValid(_ value: Value) -> Bool {
        func isValid(names: [[UInt8]], values: [[UInt8]] = []) -> Bool {
            names.count + values.count > 0 && Set(names).count == names.count
                && (names + values).joined().count <= Self.sizeMax
        }
        return switch value {
        case .string(let bytes): isValid(names: [bytes])
        case .sparseString(let string): string.pages.count * SparseString.pageSize <= Self.sizeMax
        case .list(let elements): isValid(names: [], values: elements)
        case .set(let members): isValid(names: members)
        case .hash(let fields): isValid(names: fields.map(\.name), values: fields.map(\.value))
        case .sortedSet(let members):
            isValid(names: members.map(\.member)) && !members.contains { $0.score.isNaN }
        case .stream(let stream):
            stream.entries.map(\.id) == stream.entries.map(\.id).sorted()
                && stream.entries.allSatisfy { $0.fields.count.isMultiple(of: 2) }
                && stream.entries.flatMap(\.fields).joined().count <= Self.sizeMax
        case .document(let document):
            (try? JSONText(parsing: document.text))?.bytes == document.text
        }
    }

    @Test func `a payload is rejected, or is a valid value that can be dumped again`() throws {
        var inputs = NearMisses(
            of: Self.bodies + [DumpPayload.encode(RDBSamples.expiring)], seed: FuzzBudget.seed)
        var accepted = 0
        for index in 0..<FuzzBudget.inputs {
            let input = payload(inputs.next(), version: index % 4 == 0 ? 80 : 14)
            guard let value = try? DumpPayload.decode(input, sizeMax: Self.sizeMax) else {
                continue
            }
            accepted += 1
            let again = try DumpPayload.decode(DumpPayload.encode(value), sizeMax: Self.sizeMax)
            try #require(isValid(value) && again == value, "\(input)")
        }
        #expect(accepted * 200 > FuzzBudget.inputs, "only \(accepted) inputs were accepted")
    }

    @Test func `an AOF or a manifest is rejected, or yields no more than it contains`() throws {
        let samples = [
            aof("SELECT 1", "MULTI", "SET a 1", "EXEC") + text("#TS:1\r\n") + aof("DEL a"),
            text("file \"a\\x41\\n b\" seq 1 type b\nfile c seq 2 type i\n"),
        ]
        var inputs = NearMisses(of: samples, seed: FuzzBudget.seed)
        var accepted = 0
        for _ in 0..<FuzzBudget.inputs {
            let input = inputs.next()
            if let names = try? AOFManifest.fileNames(in: input) {
                try #require(!names.joined().utf8.contains(UInt8(ascii: "/")), "\(input)")
            }
            guard let commands = try? commands(in: input) else { continue }
            accepted += 1
            try #require(commands.flatMap(\.arguments).joined().count <= input.count, "\(input)")
        }
        #expect(accepted * 200 > FuzzBudget.inputs, "only \(accepted) inputs were accepted")
    }

    @Test func `a file is rejected, or gives the same valid values in chunks of any size`() throws {
        let prefix = hex("fa 0161 c040 fe00 fb0101 f5 0161 fc0500000000000000 f807")
        var inputs = NearMisses(
            of: Self.bodies.map { prefix + key("k", $0) }, seed: FuzzBudget.seed)
        var accepted = 0
        for index in 0..<FuzzBudget.inputs {
            let input = file([inputs.next()], header: index % 4 == 0 ? "VALKEY080" : "REDIS0014")
            guard let whole = try? items(in: input, chunkSize: 1000, valueSizeMax: Self.sizeMax)
            else { continue }
            accepted += 1
            try #require(try items(in: input, valueSizeMax: Self.sizeMax) == whole, "\(input)")
            for case .key(let key) in whole {
                if case .value(let value) = key.contents {
                    try #require(isValid(value), "\(input)")
                }
            }
        }
        #expect(accepted * 200 > FuzzBudget.inputs, "only \(accepted) inputs were accepted")
    }
}
