import MartletRecords
import Testing

@testable import MartletStorage

/// Telling the directory that the last run left from a copy of it.
@Suite struct DirectoryStampTests {
    private static let second: Int64 = 1_000_000_000
    private let stored = DirectoryStamp(inode: 7, modifiedNs: 100 * second + 5)

    private func isSame(inode: UInt64 = 7, modified: Int64? = nil, created: Int64?) -> Bool {
        DirectoryStamp(
            inode: inode, modifiedNs: modified.map { $0 * Self.second } ?? stored.modifiedNs,
            createdNs: created.map { $0 * Self.second }
        ).isSameFile(as: stored)
    }

    @Test func `the file is the same after touch, and a copy is not`() {
        #expect(DirectoryStamp(decoding: stored.encoded) == stored)
        #expect(isSame(created: 100))
        #expect(isSame(modified: 200, created: 100))
        #expect(!isSame(inode: 8, created: 100))
        // A copy that keeps the times, and reuses the inode number.
        #expect(!isSame(created: 150))
    }

    /// Release fe9185f rewrote the file in place, and some file systems have no creation time.
    @Test(arguments: [10, nil] as [Int64?])
    func `without a creation time of the last start, the modification time decides`(created: Int64?)
    {
        #expect(isSame(created: created))
        #expect(!isSame(modified: 200, created: created))
    }

    @Test func `a directory of the first release has no stamp, and is not in doubt`() throws {
        let scratch = try Scratch()
        try scratch.open().closeInOrder()
        #expect(try scratch.open().isWitnessed)
    }

    @Test func `a start that ends while it renews the stamp leaves no doubt`() throws {
        let scratch = try Scratch()
        let storage = try scratch.open()
        try storage.renewWitness()
        try storage.closeInOrder()
        for _ in 0..<2 {
            #expect(throws: StorageError.self) {
                try DirectoryWitness.renew(scratch.options.directory) { _ throws(StorageError) in
                    throw .io(reason: "the process ends here")
                }
            }
        }
        #expect(try scratch.open().isWitnessed)
    }
}
