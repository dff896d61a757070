import MartletRecords
import Testing

@testable import MartletStorage

/// Keys are compared word by word, and must lie as if that was done byte by byte.
@Suite struct OrderTests {
    @Test(arguments: [false, true])
    func `keys of any length that differ anywhere come in the order of their bytes`(
        isFlushed: Bool
    ) throws {
        var keys: Set<[UInt8]> = []
        for size in 1...26 {
            for place in 0..<size {
                for byte: UInt8 in [0, 0x7F, 0x80, 0xFF] {
                    keys.insert((0..<size).map { $0 == place ? byte : 0x80 })
                }
            }
        }
        let scratch = try Scratch()
        let storage = try scratch.open()
        defer { storage.close() }
        var batch = WriteBatch()
        for key in keys { batch.put(key, [1], in: .objects) }
        _ = try storage.write(batch, mayStall: true)
        if isFlushed { try storage.flush() }
        var found: [[UInt8]] = []
        _ = try storage.scan(.objects, from: [], to: nil, limits: .unlimited) { key, _ in
            found.append(key.indices.map { key[$0] })
            return true
        }
        #expect(found == keys.sorted { $0.lexicographicallyPrecedes($1) })
    }
}
