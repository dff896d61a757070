import Foundation
import MartletEssentials
import MartletRecords
import Synchronization
import Testing

@testable import MartletStorage

/// The memtable of `Sources/C/CRocksDBEvents/memtable.cc`, through the storage.
@Suite struct MemtableTests {
    /// Spread evenly, crowded into a few buckets, at one position, and too short to have one.
    private static func draw(after prefix: [UInt8], _ random: inout SeededRandom) -> [UInt8] {
        let number = Sample.key(Int(truncatingIfNeeded: random.next()))
        return switch Int.random(in: 0..<6, using: &random) {
        case 0, 1: prefix + number
        case 2: prefix + [number[0] & 0x83, 0] + number[1...2]
        case 3: prefix + [UInt8](repeating: number[0] & 1 == 0 ? 0 : 0xFF, count: 8) + number[1...2]
        case 4: prefix + number.prefix(Int(number[7] % 3)).map { $0 & 0x81 } + [0]
        default: prefix.prefix(Int(number[7] % 6)) + [number[0]]
        }
    }

    private func scan(_ storage: RocksDBStorage, _ family: Family, from start: [UInt8], count: Int)
        throws -> [[UInt8]]
    {
        var found: [[UInt8]] = []
        _ = try storage.scan(family, from: start, to: nil, limits: .unlimited) { key, _ in
            found.append(Array(key))
            return found.count < count
        }
        return found
    }

    @Test func `range deletions do not pile up in it`() throws {
        let scratch = try Scratch()
        let storage = try scratch.open()
        defer { storage.close() }
        var batch = WriteBatch()
        for _ in 0..<RocksDBStorage.rangeDeletionsMax {
            batch.deleteRange(from: [1], to: [2], in: .objects)
        }
        try storage.writeOrThrow(batch)
        #expect(
            storage.handles.property(.immutableMemtables, .objects) > 0
                || storage.handles.property(.level0Files, .objects) > 0)
    }

    @Test(arguments: [Family.objects, .meta])
    func `reads and seeks agree with a dictionary, also after a flush`(family: Family) throws {
        let scratch = try Scratch()
        let storage = try scratch.open()
        defer { storage.close() }
        let prefix = Array((family.positionPrefix ?? "").utf8)
        var random = SeededRandom(seed: 1)
        var model: [[UInt8]: ReadResult] = [:]
        for key in try scan(storage, family, from: [], count: .max) {
            model[key] = try storage.read(key, from: family, mayBlock: true)
        }
        for round in 0..<40 {
            var batch = WriteBatch()
            for index in 0..<100 {
                let (key, value) = (
                    Self.draw(after: prefix, &random), [UInt8(round), UInt8(index)]
                )
                let isDeleted = random.oneIn(5)
                if isDeleted {
                    batch.delete(key, in: family)
                } else {
                    batch.put(key, value, in: family)
                }
                model[key] = isDeleted ? .absent : .found(value)
            }
            try storage.writeOrThrow(batch)
        }
        let live = model.filter { $0.value != .absent }.keys.sorted {
            $0.lexicographicallyPrecedes($1)
        }
        for isFlushed in [false, true] {
            if isFlushed { try storage.flush() }
            #expect(
                try model.allSatisfy {
                    try storage.read($0.key, from: family, mayBlock: true) == $0.value
                })
            #expect(try scan(storage, family, from: [], count: .max) == live)
            for _ in 0..<200 {
                let start = Self.draw(after: prefix, &random)
                let expected = live.drop { $0.lexicographicallyPrecedes(start) }.prefix(3)
                #expect(try scan(storage, family, from: start, count: 3) == Array(expected))
            }
        }
    }

    @Test func `a reader finds every written key while lists become skip lists`() throws {
        let scratch = try Scratch()
        let storage = try scratch.open()
        defer { storage.close() }
        let count = 20_000
        // Sixteen keys in a row share a bucket, in no particular order.
        @Sendable func key(_ number: Int) -> [UInt8] {
            Sample.key((number / 16) &* 0x1E37_79B9_7F4A_7C15) + [UInt8(number * 7 % 16)]
        }
        let written = Atomic(0)
        let missed = Atomic(0)
        DispatchQueue.concurrentPerform(iterations: 2) { role in
            for number in 0..<count {
                if role == 0 {
                    var batch = WriteBatch()
                    batch.put(key(number), [1], in: .objects)
                    try? storage.writeOrThrow(batch)
                    written.store(number + 1, ordering: .releasing)
                } else if case let last = written.load(ordering: .acquiring) - 1, last >= 0 {
                    let found = try? storage.read(key(last), from: .objects, mayBlock: true)
                    if found != .found([1]) { missed.add(1, ordering: .relaxed) }
                }
            }
        }
        let missedCount = missed.load(ordering: .relaxed)
        #expect(missedCount == 0)
        #expect(try storage.countKeys() == count)
    }
}
