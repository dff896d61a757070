internal import Glibc
internal import MartletCLinux
internal import MartletRecords

/// Reads and renews the file `identity`: see `DirectoryStamp`.
///
/// It cannot show that a whole file system was rolled back, or that a directory was exchanged for
/// an older original. The other members notice that by the node's incarnations.
enum DirectoryWitness {
    static let key = NodeFactKey.directoryWitness

    /// The stamps of the file, and of the one before it if a start has ended while replacing it.
    static func look(_ directory: String) -> [DirectoryStamp] {
        [directory + "/identity", former(in: directory)].compactMap(stamp(of:))
    }

    private static func former(in directory: String) -> String { directory + "/identity.old" }

    private static func stamp(of path: String) -> DirectoryStamp? {
        var found = martlet_file_identity()
        guard unsafe martlet_identify_file(path, &found) == 0 else { return nil }
        return DirectoryStamp(
            inode: UInt64(found.inode), modifiedNs: Int64(found.modified_ns),
            createdNs: found.has_created != 0 ? Int64(found.created_ns) : nil)
    }

    /// Replaces the file by a new one, whose stamp `store` makes durable.
    static func renew(
        _ directory: String, store: (DirectoryStamp) throws(StorageError) -> Void
    ) throws(StorageError) {
        let (path, former) = (directory + "/identity", former(in: directory))
        // While the former file exists, the new one cannot get its inode number.
        if DataDirectory.exists(former) {
            try DataDirectory.remove(path)
        } else if DataDirectory.exists(path) {
            try DataDirectory.move(path, to: former)
        }
        let descriptor = unsafe open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw .io(reason: DataDirectory.failure("open", path)) }
        defer { _ = close(descriptor) }
        let text = Array("This file's inode and age tell the data directory from a copy.\n".utf8)
        let count = unsafe text.withUnsafeBytes { bytes in
            unsafe pwrite(descriptor, bytes.baseAddress, bytes.count, 0)
        }
        guard count == text.count, fsync(descriptor) == 0, let stamp = stamp(of: path) else {
            throw .io(reason: DataDirectory.failure("write", path))
        }
        try DataDirectory.syncParent(of: path)
        try store(stamp)
        try DataDirectory.remove(former)
    }
}
