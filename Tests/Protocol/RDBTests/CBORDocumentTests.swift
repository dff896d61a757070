import MartletObjects
import MartletRDB
import Testing

@testable import MartletRDBSamples

/// Documents in RedisJSON's encoding version 4.
@Suite struct CBORDocumentTests {
    private func decode(_ cbor: [UInt8], sizeMax: Int = 1 << 20) throws -> String? {
        let bytes = payload(RDBSamples.document(cbor: cbor))
        guard case .document(let document) = try DumpPayload.decode(bytes, sizeMax: sizeMax) else {
            return nil
        }
        return String(decoding: document.text, as: UTF8.self)
    }

    private func invalid(_ reason: String) -> DumpPayload.Failure {
        .unsupported("JSON with invalid CBOR (\(reason))")
    }

    private static let documents = [
        ("85 f6 f5 f4 80 a0", "[null,true,false,[],{}]"),
        ("a2 6162 01 6161 64 220ac3a9", #"{"b":1,"a":"\"\né"}"#),
        ("82 1b ffffffffffffffff 3b 7fffffffffffffff", "[\(UInt64.max),\(Int64.min)]"),
        (
            "84 f94200 f90001 fa3dcccccd f97c00",
            "[3.0,5.960464477539063e-8,0.10000000149011612,null]"
        ),
        ("fb 7e37e43c8800759c", "1e300"),
        ("d840 42 00ff", "[0,255]"), ("d848 42 7f80", "[127,-128]"), ("d845 42 feff", "[65534]"),
        ("d84d 42 feff", "[-2]"), ("d846 44 feffffff", "[4294967294]"),
        ("d84e 44 feffffff", "[-2]"), ("d847 48 ffffffffffffffff", "[\(UInt64.max)]"),
        ("d84f 48 0000000000000080", "[\(Int64.min)]"),
        ("d854 48 cd34 48c2 ff7b 0100", "[0.3,-3.14,65504.0,6e-8]"),
        ("da00010000 44 9a3e 8047", "[0.3,65536.0]"),
        ("d855 48 cdcccc3d 0000803f", "[0.1,1.0]"), ("d856 48 9a9999999999b93f", "[0.1]"),
        ("d855 40", "[]"),
    ]

    @Test(arguments: documents)
    func `a document reads as Redis shows it, and no part of it does`(cbor: String, json: String)
        throws
    {
        #expect(try decode(hex(cbor)) == json)
        for size in hex(cbor).indices {
            #expect(throws: invalid("truncated")) { try decode(Array(hex(cbor)[..<size])) }
        }
    }

    @Test(arguments: [
        ("01 01", "trailing bytes"), ("9f ff", "an indefinite or reserved length"),
        ("a1 01 01", "a name that is no string"), ("41 00", "a value that JSON lacks"),
        ("3b ffffffffffffffff", "a value that JSON lacks"), ("c2 41 01", "the unknown tag 2"),
        ("d855 43 000000", "a malformed typed array"), ("d855 80", "a malformed typed array"),
        ("9b ffffffffffffffff", "truncated"), ("7b ffffffffffffffff", "truncated"),
        ("d840 5b ffffffffffffffff", "truncated"),
    ])
    func `what is wrong is named`(cbor: String, reason: String) {
        #expect(throws: invalid(reason)) { try decode(hex(cbor)) }
    }

    @Test func `depth, size and text are checked`() throws {
        let nested = { [UInt8](repeating: 0x81, count: $0) + [0] }
        #expect(try decode(nested(128))?.count == 257)
        for depth in [129, 100_000] {
            #expect(throws: invalid("more than 128 levels of nesting")) {
                try decode(nested(depth))
            }
        }
        // The limit is on the text, which can be smaller or larger than the CBOR.
        #expect(try decode(hex("fb 3fb999999999999a"), sizeMax: 3) == "0.1")
        #expect(throws: DumpPayload.Failure.tooLarge) { try decode(hex("62 0000"), sizeMax: 13) }
        #expect(throws: DumpPayload.Failure.self) { try decode(hex("61 ff")) }
    }
}
