internal import MartletEssentials

/// How the file system identifies the file `identity`, which each start creates anew in the data
/// directory. Comparing it with the stamp stored in the database tells the directory that the last
/// run left from a copy of it.
///
///     key "directory-witness" in `.meta` → inode, modification time in s, and in ns
///                                          (u64 each, big-endian)
///
/// On disk. Never reorder or reuse.
public struct DirectoryStamp: Sendable, Equatable {
    /// A start creates the file and writes it within this time.
    private static let creationNsMax: Int64 = 1_000_000_000

    public var inode: UInt64
    /// Since 1970.
    public var modifiedNs: Int64
    /// Since 1970; nil where the file system does not record it. Not stored.
    public var createdNs: Int64?

    public init(inode: UInt64, modifiedNs: Int64, createdNs: Int64? = nil) {
        self.inode = inode
        self.modifiedNs = modifiedNs
        self.createdNs = createdNs
    }

    public var encoded: [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendBigEndian(inode)
        bytes.appendBigEndian(UInt64(bitPattern: modifiedNs / 1_000_000_000))
        bytes.appendBigEndian(UInt64(bitPattern: modifiedNs % 1_000_000_000))
        return bytes
    }

    public init?(decoding bytes: [UInt8]) {
        var reader = ByteReader(bytes)
        guard let inode = try? reader.readBigEndian(UInt64.self),
            let seconds = try? reader.readBigEndian(UInt64.self),
            let ns = try? reader.readBigEndian(UInt64.self)
        else { return nil }
        self.init(inode: inode, modifiedNs: Int64(bitPattern: seconds &* 1_000_000_000 &+ ns))
    }

    /// Whether this is the file that `stored` was taken of.
    ///
    /// The inode and the creation time survive `chown`, `chmod`, `touch` and renaming the
    /// directory, and cannot be set. A copy has a later creation time even if it reuses the inode
    /// number, and so has the file of a later run that an older directory was copied over. Without
    /// a creation time of the same start, the modification time has to match instead.
    public func isSameFile(as stored: DirectoryStamp) -> Bool {
        guard inode == stored.inode else { return false }
        guard let createdNs else { return modifiedNs == stored.modifiedNs }
        guard createdNs <= stored.modifiedNs else { return false }
        return modifiedNs == stored.modifiedNs
            || createdNs >= stored.modifiedNs &- Self.creationNsMax
    }
}
