import Foundation
import MartletCausality
import MartletEngine
import MartletEssentials
import MartletObjects
import MartletPlacement
import MartletRESP
import MartletRecords
import MartletStorage
import MartletTestStorage
import Testing

@testable import MartletServer

/// Which keys a node shows of what lies on its disk.
@Suite struct KeyScanTests {
    private let scan = PageScan(
        positions: Position(rawValue: 0)...Position(rawValue: .max), recordsMax: 100)
    private let flushed = Timestamp(wallMs: 2000)

    private func record(writtenAtMs wallMs: UInt64) -> [UInt8] {
        var object = Object()
        let actor = Actor(node: NodeNumber(rawValue: 1), epochMs: 1)
        object.write(
            [7], seen: Sighting(), dot: Dot(actor: actor, counter: 1),
            stamp: Timestamp(wallMs: wallMs))
        return object.encoded()
    }

    private func keys(_ storage: MemoryStorage) throws -> [[UInt8]] {
        let answer = try scan.readPage(storage, flushed: flushed, nowMs: 5000) { _ in }
        guard case .page(let page) = answer else { throw StorageError.io(reason: "\(answer)") }
        #expect(page.next == nil)
        #expect(!page.isDamaged)
        return page.keys
    }

    /// The node ended when it had written down that there was a flush, and had dropped nothing yet.
    @Test func `what a flush is about to drop is not shown`() throws {
        let storage = MemoryStorage()
        var batch = WriteBatch()
        for (name, wallMs) in [("before", 1000), ("after", 3000)] as [(String, UInt64)] {
            let key = ObjectKey(Array(name.utf8))
            batch.put(RecordKey.head(of: key), record(writtenAtMs: wallMs), in: .objects)
        }
        _ = try storage.write(batch, mayStall: true)
        #expect(try keys(storage) == [Array("after".utf8)])
    }

    /// Two files whose keys alternate; the first block of the older one is corrupt.
    private func openDamaged(in directory: String, _ names: [[UInt8]]) throws -> RocksDBStorage {
        let storage = try RocksDBStorage(
            StorageOptions(
                directory: directory, blockCacheBytes: 4 << 20, memtableBytes: 6 << 20,
                backgroundThreads: 2))
        for half in [names.prefix(names.count / 2), names.suffix(names.count / 2)] {
            var batch = WriteBatch()
            for name in half {
                batch.put(
                    RecordKey.head(of: ObjectKey(name)), record(writtenAtMs: 3000), in: .objects)
            }
            _ = try storage.write(batch, mayStall: true)
            try storage.flush()
        }
        let files = try FileManager.default.contentsOfDirectory(atPath: directory)
        let oldest = try #require(files.filter { $0.hasSuffix(".sst") }.min())
        let file = try FileHandle(forWritingTo: URL(filePath: directory + "/" + oldest))
        try file.write(contentsOf: [0xFF, 0xFF])
        try file.close()
        return storage
    }

    @Test(arguments: [1, 7, 1000])
    func `the cursor in an error skips no readable key`(count: Int) throws {
        let directory = NSTemporaryDirectory() + "/martlet-scan-" + UUID().uuidString
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let names = (0..<600).map { Array("key:\($0)".utf8) }
        let storage = try openDamaged(in: directory, names)
        defer { storage.close() }
        func read(from cursor: UInt64) throws -> ScanAnswer {
            let start = try #require(ScanCursor(rawValue: cursor)).position
            return try PageScan(positions: start...Position(rawValue: .max), recordsMax: count)
                .readPage(storage, flushed: flushed, nowMs: 5000) { _ in }
        }
        guard case .error(let text) = try read(from: 0).reply else {
            throw StorageError.io(reason: "the scan has not failed")
        }
        var cursor = UInt64(try #require(text.firstMatch(of: /SCAN (\d+) continues/)).1)
        var found: [[UInt8]] = []
        while let start = cursor {
            let answer = try read(from: start)
            guard case .page(let page) = answer else { throw StorageError.io(reason: "\(answer)") }
            found += page.keys
            cursor = page.next?.rawValue
        }
        let readable = names.filter {
            (try? storage.read(RecordKey.head(of: ObjectKey($0)), from: .objects, mayBlock: true))
                != nil
        }
        #expect(readable.count < names.count)
        #expect(found.count == readable.count && Set(found) == Set(readable))

        // A page that another replica has ended at a key inside the gap must not lead past it.
        let inside = try read(from: ScanCursor(before: ObjectKey(found[0]).position).rawValue)
        guard case .page(let page) = inside else { throw StorageError.io(reason: "\(inside)") }
        #expect(page.keys == [found[0]])
        #expect(try read(from: #require(page.next).rawValue).reply.isError)
    }
}
