import MartletObjects
import Testing

@testable import MartletRDB
@testable import MartletRDBSamples

@Suite struct RDBFileTests {
    private let last = key("last", [0, 0])

    private func item(
        _ name: String, _ contents: RDBContents, database: UInt64 = 0, deadlineMs: UInt64? = nil
    ) -> RDBReader.Item {
        .key(
            RDBKey(database: database, name: text(name), deadlineMs: deadlineMs, contents: contents)
        )
    }

    private var lastItem: RDBReader.Item { item("last", .value(.string([]))) }

    @Test func `a value is read or skipped exactly to its end`() throws {
        for (body, value) in RDBSamples.values {
            let bytes = file([key("k", body), last])
            #expect(try items(in: bytes) == [item("k", .value(value)), lastItem])
            #expect(try items(in: bytes, valueSizeMax: 0) == [item("k", .tooLarge), lastItem])
        }
        for (body, type) in RDBSamples.unsupported {
            let bytes = file([key("k", body), last])
            #expect(try items(in: bytes) == [item("k", .unsupported(type)), lastItem])
        }
    }

    @Test func `a value that is read and written in parts stays the same`() throws {
        var partCountMax = 0
        for (body, value) in RDBSamples.values {
            var (input, parts) = (RDBInput(file([key("k", body)])), [Value]())
            var reader = try RDBReader(&input, valueSizeMax: 1 << 20)
            let found = try reader.next(
                from: &input, sink: PartSink(partSize: 1) { parts.append($0) })
            if case .key(let key) = found, case .value(let last) = key.contents {
                parts.append(last)
            }
            var (outline, writer) = (ValueOutline(), RDBWriter(version: .redis74))
            for part in parts { outline.add(part) }
            for (index, part) in parts.enumerated() {
                writer.append(key: text("k"), part: part, at: index, of: outline, deadlineMs: 5)
            }
            let bytes = writer.finish()
            #expect(try items(in: bytes) == [item("k", .value(value), deadlineMs: 5)])
            partCountMax = max(partCountMax, parts.count)
        }
        #expect(partCountMax > 1)
    }

    @Test func `an expiry applies to the next key, and a database to all that follow`() throws {
        let bytes = file([
            hex("fa 0161 c040 fe00 fb0101 f4010203 fc0500000000000000 f807"), key("a", [0, 0]),
            last,
            hex("fe03 fd02000000 f901"), key("b", [0, 0]), key("c", [1, 0]),
        ])
        let empty = RDBContents.value(.string([]))
        #expect(
            try items(in: bytes) == [
                item("a", empty, deadlineMs: 5), lastItem,
                item("b", empty, database: 3, deadlineMs: 2000), item("c", .empty, database: 3),
            ])
    }

    @Test func `functions and the data of modules are named`() throws {
        let bytes = file([
            [245] + sized(text("#!lua name=lib\nreturn")), hex("f6 0166 016c 01 0164 0163"),
            hex("f7 81bde72da2bb1eb400 0202 050161 00"), hex("f3 01 00000000 0201 00"),
            key("m", [0, 0]), last,
        ])
        #expect(
            try items(in: bytes) == [
                .unsupported(kind: "function library", name: text("lib")),
                .unsupported(kind: "function library", name: text("f")),
                .unsupported(kind: "module data", name: text("vectorset")),
                item("m", .unsupported("key with module metadata")), lastItem,
            ])
    }

    @Test func `hashes get their names from the file's templates`() throws {
        let templates = hex("f2 07 02 0161 c009  f2 4100 01 0163")
        let packed = key("p", [30] + RDBSamples.listpack(count: 3, "0701 817802 0501"))
        let plain = key("q", hex("20 4100 0179"))
        let bytes = file([templates, packed, plain, last], header: "REDIS0015")
        let fields = [("a", "x"), ("9", "5"), ("c", "y")].map {
            HashField(name: text($0), value: text($1))
        }
        #expect(
            try items(in: bytes) == [
                item("p", .value(.hash(Array(fields[..<2])))),
                item("q", .value(.hash([fields[2]]))), lastItem,
            ])
        #expect(
            try items(in: bytes, valueSizeMax: -1)
                == ["p", "q", "last"].map { item($0, .tooLarge) }
        )
        for hash in [packed, plain] {
            #expect(throws: RDBError.corrupt("a hash has an unknown template")) {
                try items(in: file([hash], header: "REDIS0015"))
            }
        }
        #expect(throws: RDBError.corrupt("duplicate hash template")) {
            try items(in: file([templates, templates], header: "REDIS0015"))
        }
    }

    @Test func `a truncated or corrupt file is an error`() throws {
        let bytes = file([key("k", hex("00 0161")), last])
        for size in bytes.indices {
            #expect(throws: RDBError.truncated) { try items(in: Array(bytes[..<size])) }
        }
        var changed = bytes
        changed[13] ^= 1
        #expect(throws: RDBError.corrupt("wrong checksum")) { try items(in: changed) }
        #expect(throws: RDBError.unsupported("RDB version 18")) {
            try items(in: file([], header: "REDIS0018"))
        }
        #expect(throws: RDBError.unsupported("RDB type 24")) {
            try items(in: file([key("k", [24])], header: "VALKEY080"))
        }
    }

    @Test func `the checksum may be disabled, and old versions have none`() throws {
        let disabled = Array(file([last]).dropLast(8)) + [UInt8](repeating: 0, count: 8)
        #expect(try items(in: disabled) == [lastItem])
        #expect(try items(in: text("REDIS0004") + last + [0xFF]) == [lastItem])
    }

    @Test func `without a given version, a file gets the oldest that holds its values`() throws {
        let entry = StreamEntry(id: StreamID(ms: 1, sequence: 0), fields: [[0x61], [0x62]])
        let trimmed = StreamValue(metadata: StreamMetadata(entriesAdded: 7), entries: [entry])
        let steps: [(value: Value, version: Int)] = [
            (.string([UInt8](repeating: 1, count: 70_000)), 9),
            (.stream(StreamValue(entries: [entry])), 9), (.stream(trimmed), 10),
            (RDBSamples.expiring, 12), (.list([[0x61]]), 12),
        ]
        for last in steps.indices {
            var (writer, bytes) = (RDBWriter(version: nil), [UInt8]())
            for (value, _) in steps[...last] {
                writer.append(key: text("k"), value: value, deadlineMs: nil)
                bytes += writer.take()
            }
            #expect(writer.version.number == steps[last].version)
            bytes.replaceSubrange(writer.header.indices, with: writer.header)
            bytes += writer.finish()
            #expect(
                try items(in: bytes, chunkSize: 1000)
                    == steps[...last].map { item("k", .value($0.value)) })
        }
    }

    @Test(arguments: [RDBVersion.redis5, .redis74, .valkey9])
    func `a written file is read back, with field expiries if its version has them`(
        version: RDBVersion
    ) throws {
        var writer = RDBWriter(version: version)
        var (bytes, expected) = ([UInt8](), [RDBReader.Item]())
        for (index, (_, value)) in RDBSamples.values.enumerated() {
            let deadlineMs: UInt64? = index % 2 == 0 ? nil : 77
            writer.append(key: text("\(index)"), value: value, deadlineMs: deadlineMs)
            bytes += writer.take()
            var kept = value
            if !version.hasFieldExpiry, case .hash(let fields) = value {
                kept = .hash(fields.map { HashField(name: $0.name, value: $0.value) })
            }
            expected.append(item("\(index)", .value(kept), deadlineMs: deadlineMs))
        }
        #expect(try items(in: bytes + writer.finish(), chunkSize: 1000) == expected)
    }
}
