import Foundation
import MartletRecords
import Testing

@testable import MartletStorage

/// Databases that cannot be opened, and what is left of them.
@Suite struct DatabaseRecoveryTests {
    private static let count = 8000

    /// Many small tables, facts, and the last tenth of the records in the log alone.
    private func fill(_ scratch: Scratch) throws {
        let storage = try scratch.open()
        try storage.put("fact", "1", in: .meta)
        for start in stride(from: 0, to: Self.count, by: 100) {
            if start == Self.count * 9 / 10 { try storage.flush() }
            if start % 2000 == 0 { try storage.flush() }
            _ = try storage.write(Sample.batch(start..<start + 100), mayStall: true)
        }
        // As after a second.
        try storage.mark.note()
        storage.close()
    }

    /// Opens what is left, and takes over what lies aside as its owner would.
    private func recover(_ scratch: Scratch) throws -> RocksDBStorage {
        let storage = try scratch.recover()
        #expect(storage.isRecovered && !storage.isWitnessed)
        return storage
    }

    private func expectSound(_ scratch: Scratch, keys: ClosedRange<Int>) throws {
        let storage = try scratch.open()
        defer { storage.close() }
        #expect(!storage.isRecovered)
        #expect(keys.contains(try storage.countKeys()))
        #expect(try storage.get("fact", in: .meta) == "1")
        try storage.put("more", "1")
    }

    enum Defect: CaseIterable {
        case noPointer, wrongPointer, noManifest, damagedManifest, shortManifest, neither
    }

    @Test(arguments: Defect.allCases)
    func `without its manifest a database loses nothing`(_ defect: Defect) throws {
        let scratch = try Scratch()
        try fill(scratch)
        // A new database may have left its first one behind.
        let manifest = DataDirectory.text(of: scratch.options.directory + "/CURRENT")
        let path = scratch.options.directory + "/" + manifest
        let pointer = scratch.options.directory + "/CURRENT"
        switch defect {
        case .noPointer: try FileManager.default.removeItem(atPath: pointer)
        case .wrongPointer: try Damage.flipBit(pointer, at: 0.5)
        case .noManifest: try FileManager.default.removeItem(atPath: path)
        case .damagedManifest: try Damage.flipBit(path, at: 0.5)
        case .shortManifest: try Damage.truncate(path, by: Damage.size(path) / 2)
        case .neither:
            try FileManager.default.removeItem(atPath: pointer)
            try FileManager.default.removeItem(atPath: path)
        }
        let error = try failure { _ = try scratch.open() }
        #expect(error.name == "corrupt")
        #expect(error.mentions("--recover yes"))
        let storage = try recover(scratch)
        #expect(try storage.countKeys() == Self.count)
        try storage.endRecovery()
        storage.close()
        try expectSound(scratch, keys: Self.count...Self.count)
    }

    @Test(arguments: [true, false])
    func `of a table that is gone, or cannot be opened, only its records go`(
        isGone: Bool
    ) throws {
        let scratch = try Scratch()
        try fill(scratch)
        let table = try #require(
            try scratch.files(".sst").max { try Damage.size($0) < Damage.size($1) })
        if isGone {
            try FileManager.default.removeItem(atPath: table)
        } else {
            try Damage.truncate(table, by: Damage.size(table) / 2)
        }
        let error = try failure { _ = try scratch.open() }
        #expect(error.name == "corrupt")
        #expect(error.mentions((table as NSString).lastPathComponent))
        let storage = try recover(scratch)
        let left = try storage.countKeys()
        #expect(Self.count / 2..<Self.count ~= left)
        try storage.endRecovery()
        storage.close()
        try expectSound(scratch, keys: left...left)
    }

    @Test func `of a damaged log the rest is read`() throws {
        let scratch = try Scratch()
        try fill(scratch)
        try Damage.flipBit(try #require(try scratch.files(".log").last), at: 0.5)
        _ = try failure { _ = try scratch.open() }
        let storage = try recover(scratch)
        let left = try storage.countKeys()
        #expect(Self.count - 800..<Self.count ~= left)
        #expect(scratch.lostFiles.contains { $0.hasSuffix(".log") })
        try storage.endRecovery()
        storage.close()
        try expectSound(scratch, keys: left...left)
    }

    /// Each batch spans four blocks of the log, and the flipped bit is in the third batch.
    @Test(arguments: [0.41, 0.47, 0.53, 0.59])
    func `a damaged batch of several log blocks costs at most a neighbour too`(part: Double) throws
    {
        let scratch = try Scratch()
        var storage = try scratch.open()
        defer { storage.close() }
        for start in stride(from: 0, to: 500, by: 100) {
            try storage.put(start..<start + 100, valueSize: 1000)
        }
        storage.close()
        try Damage.flipBit(try #require(try scratch.files(".log").last), at: part)
        storage = try recover(scratch)
        let kept = Set(try storage.numbers())
        #expect(kept.isSuperset(of: 0..<100) && kept.isSuperset(of: 400..<500))
        #expect(kept.count >= 300 && kept.isDisjoint(with: 200..<300))
    }

    /// What a loss means for the node is stored after it: a start that ends between must not leave
    /// a directory that looks sound.
    @Test func `a recovery that has not ended has to be done again`() throws {
        let scratch = try Scratch()
        try fill(scratch)
        try FileManager.default.removeItem(atPath: scratch.options.directory + "/CURRENT")
        try recover(scratch).close()
        let error = try failure { _ = try scratch.open() }
        #expect(error.mentions("was interrupted"))
        let storage = try recover(scratch)
        #expect(try storage.countKeys() == Self.count)
        try storage.endRecovery()
        storage.close()
        try expectSound(scratch, keys: Self.count...Self.count)
    }
}
