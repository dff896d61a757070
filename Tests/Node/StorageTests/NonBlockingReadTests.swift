import Foundation
import MartletEssentials
import MartletRecords
import Testing

@testable import MartletStorage

/// Reads of SST files that an event loop makes itself.
@Suite struct NonBlockingReadTests {
    /// Whether the temporary directory's file system supports `RWF_NOWAIT`.
    private static var supportsNoWait: Bool {
        typealias Read = @convention(c) (Int32, UnsafePointer<iovec>, Int32, off_t, Int32) -> Int
        guard let scratch = try? Scratch(), let symbol = unsafe dlsym(nil, "preadv2") else {
            return false
        }
        defer { withExtendedLifetime(scratch) {} }
        let descriptor = unsafe open(scratch.path + "/probe", O_RDWR | O_CREAT, 0o600)
        defer { close(descriptor) }
        var byte: UInt8 = 1
        let noWait: Int32 = 8
        return unsafe withUnsafeMutableBytes(of: &byte) { byte in
            var buffer = unsafe iovec(iov_base: byte.baseAddress, iov_len: 1)
            return unsafe write(descriptor, byte.baseAddress, 1) == 1
                && unsafeBitCast(symbol, to: Read.self)(descriptor, &buffer, 1, 0, noWait) == 1
        }
    }

    /// Tries repeatedly, since the page cache is skipped while any other test opens a table.
    private func read(
        _ key: [UInt8], _ storage: RocksDBStorage, fillsCache: Bool = false
    ) throws -> ReadResult {
        for _ in 0..<10_000 {
            let result = try storage.read(
                key, from: .objects, mayBlock: false, fillsCache: fillsCache)
            if result != .notInMemory { return result }
            usleep(1000)
        }
        return .notInMemory
    }

    @Test(.enabled(if: supportsNoWait), arguments: [false, true])
    func `blocks in the page cache are read without blocking`(fillsCache: Bool) throws {
        let scratch = try Scratch()
        let storage = try scratch.open()
        defer { storage.close() }
        try storage.put(0..<2000)
        try storage.flush()
        for number in 0..<2000 {
            let found = try read(Sample.key(number), storage, fillsCache: fillsCache)
            try #require(found == .found(Sample.value(number)))
        }
        #expect(try read(Sample.key(7) + [0], storage) == .absent)
        #expect((storage.statistics.blockCacheBytes > 200_000) == fillsCache)
    }

    @Test(.enabled(if: supportsNoWait))
    func `a corrupt block in the page cache is an error`() throws {
        let scratch = try Scratch()
        let storage = try scratch.open()
        defer { storage.close() }
        try storage.put(0..<2000)
        try storage.flush()
        let file = try #require(scratch.files(".sst").first)
        try Damage.overwrite(file, at: 50, with: [1, 2, 3, 4])
        #expect(try failure { _ = try read(Sample.key(0), storage) }.name == "corrupt")
    }

    @Test func `a large block is left to a blocking read`() throws {
        let scratch = try Scratch()
        let storage = try scratch.open()
        defer { storage.close() }
        var random = SeededRandom(seed: 1)
        let value = random.bytes(count: 100_000)
        var batch = WriteBatch()
        batch.put([1], value, in: .objects)
        try storage.writeOrThrow(batch)
        try storage.flush()
        for fillsCache in [false, true] {
            #expect(try storage.read([1], from: .objects, mayBlock: false) == .notInMemory)
            let found = try storage.read(
                [1], from: .objects, mayBlock: true, fillsCache: fillsCache)
            #expect(found == .found(value))
        }
        #expect(try storage.read([1], from: .objects, mayBlock: false) == .found(value))
    }
}
