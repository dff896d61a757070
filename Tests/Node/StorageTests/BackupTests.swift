import Foundation
import MartletRecords
import Testing

@testable import MartletStorage

@Suite struct BackupTests {
    private func makeBackup(
        _ name: String, of storage: RocksDBStorage, in path: String
    ) throws -> Int {
        let folder = try BackupFolder.openToAdd(path)
        var copied = 0
        try folder.add(storage, note: name) { bytes in
            copied += bytes
            return true
        }
        return copied
    }

    @Test func `a backup has what was there when it was made, and its note`() throws {
        let scratch = try Scratch()
        let path = scratch.path + "/backups"
        let storage = try scratch.open()
        try storage.put("a", "1")
        try storage.put("fact", "2", in: .meta)
        try storage.renewWitness()
        _ = try makeBackup("first", of: storage, in: path)
        try storage.put("a", "3")
        _ = try makeBackup("second", of: storage, in: path)
        storage.close()

        let folder = try BackupFolder.open(path)
        #expect(folder.backups.map(\.note) == ["first", "second"])
        #expect(folder.all == folder.backups)
        for (backup, value) in zip(folder.backups, ["1", "3"]) {
            try folder.check(backup)
            let target = scratch.path + "/restored-" + backup.note
            try BackupFolder.beginRestoring(into: target)
            #expect(BackupFolder.isRestoring(into: target))
            try folder.restore(backup, into: target)
            try BackupFolder.endRestoring(into: target)
            #expect(!BackupFolder.isRestoring(into: target))
            var options = scratch.options
            options.directory = target
            let restored = try RocksDBStorage(options)
            #expect(try restored.get("a") == value)
            #expect(try restored.get("fact", in: .meta) == "2")
            // Whoever began here goes by another state than the last run's.
            #expect(!restored.isWitnessed)
        }
    }

    @Test func `what an earlier backup has is not copied again`() throws {
        let scratch = try Scratch()
        let path = scratch.path + "/backups"
        let storage = try scratch.open()
        _ = try storage.write(Sample.batch(0..<20_000), mayStall: true)
        let first = try makeBackup("first", of: storage, in: path)
        _ = try storage.write(Sample.batch(20_000..<20_100), mayStall: true)
        let second = try makeBackup("second", of: storage, in: path)
        #expect(first > 2_000_000)
        #expect(second < first / 10)
        let folder = try BackupFolder.openToAdd(path)
        try folder.remove(folder.backups[0])
        #expect(folder.backups.map(\.note) == ["second"])
        try folder.check(folder.backups[0])
    }

    @Test func `who says no ends it, and leaves nothing behind`() throws {
        let scratch = try Scratch()
        let path = scratch.path + "/backups"
        let storage = try scratch.open()
        _ = try storage.write(Sample.batch(0..<20_000), mayStall: true)
        let folder = try BackupFolder.openToAdd(path)
        _ = try failure { try folder.add(storage, note: "never") { _ in false } }
        #expect(folder.all.isEmpty)
        let again = try BackupFolder.openToAdd(path)
        try again.add(storage, note: "then") { _ in true }
        #expect(again.backups.map(\.note) == ["then"])
    }

    @Test func `a damaged file is found, and one that is gone`() throws {
        let scratch = try Scratch()
        let path = scratch.path + "/backups"
        let storage = try scratch.open()
        _ = try storage.write(Sample.batch(0..<5000), mayStall: true)
        _ = try makeBackup("only", of: storage, in: path)
        let tables = try FileManager.default.contentsOfDirectory(
            atPath: path + "/shared_checksum"
        ).map { path + "/shared_checksum/" + $0 }
        let largest = try #require(try tables.max { try Damage.size($0) < Damage.size($1) })
        try Damage.flipBit(largest, at: 0.5)
        let folder = try BackupFolder.open(path)
        let found = try failure { try folder.check(folder.backups[0]) }
        #expect(found.name == "corrupt")
        let target = scratch.path + "/restored"
        try BackupFolder.beginRestoring(into: target)
        #expect(try failure { try folder.restore(folder.backups[0], into: target) }.isDamage)
        // No start takes what is there by now for a database.
        #expect(BackupFolder.isRestoring(into: target))
        #expect(!RocksDBStorage.isThere(in: target))

        try FileManager.default.removeItem(atPath: largest)
        let later = try BackupFolder.open(path)
        #expect(later.backups.isEmpty && later.all.map(\.note) == ["only"])
        #expect(later.all[0].damage?.contains("shared_checksum") == true)
    }

    @Test(arguments: [".sst", "MANIFEST-"])
    func `corruption from before the backup is found`(kind: String) throws {
        let scratch = try Scratch()
        let path = scratch.path + "/backups"
        let storage = try scratch.open()
        _ = try storage.write(Sample.batch(0..<5000), mayStall: true)
        try storage.flush()
        let files = try scratch.files("").filter { $0.contains(kind) }
        let largest = try #require(try files.max { try Damage.size($0) < Damage.size($1) })
        try Damage.flipBit(largest, at: 0.5)
        _ = try makeBackup("only", of: storage, in: path)
        let folder = try BackupFolder.open(path)
        #expect(try failure { try folder.check(folder.backups[0]) }.isDamage)
    }

    @Test func `a check visits every record, and changes nothing`() throws {
        let scratch = try Scratch()
        let path = scratch.path + "/backups"
        let storage = try scratch.open()
        _ = try storage.write(Sample.batch(0..<5000), mayStall: true)
        _ = try makeBackup("only", of: storage, in: path)
        let before = try FileManager.default.subpathsOfDirectory(atPath: path).sorted()
        let folder = try BackupFolder.open(path)
        var count = 0
        try folder.check(folder.backups[0]) { family, _, _ in count += family == .objects ? 1 : 0 }
        #expect(count == 5000)
        #expect(try FileManager.default.subpathsOfDirectory(atPath: path).sorted() == before)
    }

    @Test(arguments: ["meta/2", "private/2/CURRENT"])
    func `a backup that lacks a file stays listed until it is removed`(file: String) throws {
        let scratch = try Scratch()
        let path = scratch.path + "/backups"
        let storage = try scratch.open()
        for name in ["first", "second"] { _ = try makeBackup(name, of: storage, in: path) }
        try FileManager.default.removeItem(atPath: path + "/" + file)
        let folder = try BackupFolder.openToAdd(path)
        #expect(folder.all.map { $0.damage?.contains(file) } == [nil, true])
        try folder.remove(folder.all[1])
        #expect(folder.all.map(\.note) == ["first"])
    }

    @Test func `what somebody else keeps in the directory stays`() throws {
        let scratch = try Scratch()
        let path = scratch.path + "/backups"
        let storage = try scratch.open()
        try storage.put("a", "1")
        _ = try makeBackup("only", of: storage, in: path)
        let target = scratch.path + "/restored"
        try FileManager.default.createDirectory(atPath: target, withIntermediateDirectories: true)
        try Data("of a server".utf8).write(to: URL(fileURLWithPath: target + "/server.log"))
        let folder = try BackupFolder.open(path)
        for _ in 0..<2 {
            // The first time it gets no further.
            try BackupFolder.beginRestoring(into: target)
            try folder.restore(folder.backups[0], into: target)
        }
        try BackupFolder.endRestoring(into: target)
        #expect(FileManager.default.fileExists(atPath: target + "/server.log"))
    }

    @Test func `nothing is put where there is a database`() throws {
        let scratch = try Scratch()
        let storage = try scratch.open()
        try storage.put("a", "1")
        storage.close()
        let found = try failure {
            try BackupFolder.beginRestoring(into: scratch.options.directory)
        }
        #expect(found.mentions("already contains a database"))
        #expect(try scratch.open().get("a") == "1")
    }
}

extension BackupFolder {
    fileprivate func restore(_ backup: Backup, into directory: String) throws(StorageError) {
        try Self.install(into: directory) { draft throws(StorageError) in
            try extract(backup, to: draft)
        }
    }

    fileprivate func check(_ backup: Backup) throws { try check(backup) { _, _, _ in } }
}
