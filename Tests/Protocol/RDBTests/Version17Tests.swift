import MartletObjects
import Testing

@testable import MartletRDB
@testable import MartletRDBSamples

/// What Redis 8.12 adds to the format.
@Suite struct Version17Tests {
    /// The offsets 1, 7 and 65,546, in two lists.
    private static let lists = hex(
        "0100000000000000 00000000 3a300000 02000000 00000100 01000000 18000000 1c000000 01000700 0a00"
    )
    /// The offsets 6 to 17, and 20, as runs.
    private static let runs = hex(
        "0100000000000000 00000000 3b300000 01 00000c00 0200 06000b00 14000000")
    /// The three lowest bits of each of 8,192 bytes.
    private static let bits =
        hex("0100000000000000 00000000 3a300000 01000000 0000ff5f 10000000")
        + [UInt8](repeating: 0x07, count: 8192)

    private func bitmap(_ length: UInt64, _ roaring: [UInt8]) -> [UInt8] {
        var body: [UInt8] = [33]
        body.appendRDB(length: length)
        return body + sized(roaring)
    }

    private func decode(_ body: [UInt8], sizeMax: Int = 1 << 20) throws -> Value {
        try DumpPayload.decode(payload(body, version: 17), sizeMax: sizeMax)
    }

    private func contents(_ body: [UInt8]) throws -> RDBContents? {
        let found = try items(
            in: file([key("k", body), key("last", [0, 0])], header: "REDIS0017"))
        guard found.count == 2, case .key(let key) = found[0] else { return nil }
        return key.contents
    }

    @Test func `a bitmap becomes the string with the same bits`() throws {
        let gap = [UInt8](repeating: 0, count: 8192)
        for (body, bytes) in [
            (bitmap(8196, Self.lists), [0x41] + gap + [0x20, 0, 0]),
            (bitmap(3, Self.runs), [0x03, 0xFF, 0xC8]),
            (bitmap(8192, Self.bits), [UInt8](repeating: 0xE0, count: 8192)),
            (bitmap(2, hex("0000000000000000")), [0, 0]), (bitmap(0, hex("0000000000000000")), []),
        ] {
            #expect(try decode(body) == .string(bytes))
            #expect(try contents(body) == .value(.string(bytes)))
        }
    }

    @Test func `a long bitmap takes no memory for its zeros, and a longer one is named`() throws {
        var expected = SparseString([0x03, 0xFF, 0xC8])
        expected.append([0], at: SparseString.sizeMax - 1)
        #expect(try decode(bitmap(512 << 20, Self.runs)) == .sparseString(expected))
        #expect(try contents(bitmap(1 << 40, Self.runs)) == .unsupported("bitmap above 512 MiB"))
        #expect(try contents(bitmap(2 << 20, Self.runs)) == .tooLarge)
    }

    @Test func `a corrupt bitmap is refused`() {
        let cut = Self.lists.indices.map { bitmap(8196, Array(Self.lists[..<$0])) }
        let overlong = bitmap(8192, Self.runs.dropLast(2) + [0xFF, 0xFF])
        let far = bitmap(3, hex("0100000000000000 ffffffff") + Self.runs.dropFirst(12))
        for body in cut + [bitmap(2, Self.runs), bitmap(3, Self.runs + [0]), overlong, far] {
            #expect(throws: RDBError.corrupt("invalid bitmap")) { try contents(body) }
        }
    }

    @Test func `a set is read unless a member expires, and is named then`() throws {
        func bodies(expiry: String) -> [[UInt8]] {
            [
                hex("23 0500000000000000 02 \(expiry) 0161 00 0162"),
                hex("22 0500000000000000")
                    + RDBSamples.listpack(count: 4, "816102 \(expiry)01 816202 0001"),
            ]
        }
        for body in bodies(expiry: "00") { #expect(try decode(body) == .set([[0x61], [0x62]])) }
        for body in bodies(expiry: "05") {
            #expect(try contents(body) == .unsupported("set with member expiries"))
        }
    }

    @Test func `a key that is protected from eviction is read, and its flag is named`() throws {
        let bytes = file([hex("fc0500000000000000 f1"), key("k", [0, 0])], header: "REDIS0017")
        let key = RDBKey(database: 0, name: text("k"), deadlineMs: 5, contents: .value(.string([])))
        #expect(
            try items(in: bytes) == [
                .key(key), .unsupported(kind: RDBReader.noEviction, name: text("k")),
            ])
    }
}
