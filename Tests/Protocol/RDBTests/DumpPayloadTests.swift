import MartletObjects
import MartletRDB
import Testing

@testable import MartletRDBSamples

@Suite struct DumpPayloadTests {
    private func decode(_ bytes: [UInt8], sizeMax: Int = 1 << 20) throws -> Value {
        try DumpPayload.decode(bytes, sizeMax: sizeMax)
    }

    @Test func `the checksum is that of Redis`() {
        #expect(CRC64.checksum(text("123456789"), in: 0..<9) == 0xE9C6_D914_C4B8_D9CA)
    }

    @Test func `every encoding is read, and written back to the same value`() throws {
        for (body, value) in RDBSamples.values {
            #expect(try decode(payload(body)) == value)
            #expect(try decode(DumpPayload.encode(value)) == value)
        }
    }

    @Test func `only a hash with field expiries is written in the format of Valkey`() {
        let body = hex("16 02 0161 0162 0500000000000000 0163 00 ffffffffffffffff")
        #expect(DumpPayload.encode(RDBSamples.expiring) == payload(body, version: 80))
        #expect(DumpPayload.encode(.list([[0x61]])) == payload(hex("01 01 0161"), version: 10))
    }

    @Test func `versions up to 17 and 80 are accepted`() {
        let accepted = (0...255).filter { (try? decode(payload([0, 0], version: $0))) != nil }
        #expect(accepted == Array(0...17) + [80])
    }

    @Test func `only Redis 8 may leave out the checksum`() {
        let accepted = (0...UInt8.max).filter {
            (try? decode([0, 1, 0x61, $0, 0] + hex("0000000000000000"))) != nil
        }
        #expect(accepted == Array(12...17))
    }

    @Test func `a listpack entry of 16,383 bytes may end in either form of its size`() throws {
        let element = [UInt8](repeating: 0x61, count: 16_378)
        for size in ["7fff", "00ffff"] {
            let body =
                [20] + RDBSamples.listpack(count: 1, hex("f0 fa3f0000") + element + hex(size))
            #expect(try decode(payload(body)) == .set([element]))
        }
    }

    @Test func `malformed values are rejected`() {
        let bodies: [[UInt8]] = [
            // Empty collections.
            [1, 0], [2, 0], [4, 0], [5, 0], [20] + RDBSamples.listpack(count: 0, ""),
            // Duplicates.
            hex("02 02 0137 c007"), hex("04 02 0161 00 0161 00"), hex("03 02 0161 fe 0161 ff"),
            [11] + sized(hex("02000000 02000000 0100 0100")),
            // Scores.
            hex("03 01 0161 fd"), hex("05 01 0161 000000000000f87f"),
            [17] + RDBSamples.listpack(count: 2, "816102 836e616e04"),
            [17] + RDBSamples.listpack(count: 2, "816102 817802"),
            // A field without a value, a wrong count, a wrong entry size and a negative expiry.
            [16] + RDBSamples.listpack(count: 1, "816102"),
            [20] + RDBSamples.listpack(count: 2, "816102"),
            [20] + RDBSamples.listpack(count: 1, "816103"),
            [23] + RDBSamples.listpack(count: 3, "816102 816202 dfff02"),
            // Templates: no names, a repeated one, an unknown form, and a file's ID.
            hex("1f 01 00"), hex("1f 01 02 0161 0161 00 00"), hex("1f 02 01 0161 00"),
            hex("20 00 00"), [30] + RDBSamples.listpack(count: 2, "0001 816102"),
            // Too few and too many values for a template.
            hex("1d 01 01 0161") + RDBSamples.listpack(count: 1, "0001"),
            hex("1d 01 01 0161") + RDBSamples.listpack(count: 3, "0001 0101 0201"),
            hex("1f 01 81 ffffffffffffffff 00"), hex("1f 00 c3 01 81 0000010000000000 00"),
            // Lengths that nothing may be allocated by.
            hex("00 81 ffffffffffffffff"), hex("01 81 ffffffffffffffff 00"),
            hex("00 c3 81ffffffffffffffff 01"), [8, 0], [],
        ]
        for body in bodies {
            #expect(throws: DumpPayload.Failure.badFormat, "\(body)") { try decode(payload(body)) }
        }
        for (body, _) in RDBSamples.values {
            for size in body.indices {
                #expect(throws: DumpPayload.Failure.badFormat) {
                    try decode(payload(Array(body[..<size])))
                }
            }
        }
    }

    @Test func `the size limit counts all elements`() throws {
        let list = DumpPayload.encode(.list([[1, 2], []]))
        #expect(try decode(list, sizeMax: 258) == .list([[1, 2], []]))
        #expect(throws: DumpPayload.Failure.tooLarge) { try decode(list, sizeMax: 257) }
        #expect(throws: DumpPayload.Failure.tooLarge) {
            try decode(payload(hex("00 c3 02 81ffffffffffffffff 0061")))
        }
    }

    @Test func `an unsupported type is named`() {
        for (body, type) in RDBSamples.unsupported {
            #expect(throws: DumpPayload.Failure.unsupported(type)) { try decode(payload(body)) }
        }
    }
}
