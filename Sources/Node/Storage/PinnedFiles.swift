internal import Glibc
internal import MartletCRocksDBEvents

/// The files of a database at one instant. RocksDB deletes no file while this exists, and it must
/// be released before the database is closed.
public final class PinnedFiles: Sendable {
    public struct File: Sendable {
        public let name: String
        /// A log may have grown since.
        public let size: Int
        fileprivate let contents: [UInt8]
    }

    private final class Listing { var files: [File] = [] }

    public let files: [File]
    private let storage: RocksDBStorage
    private let directory: String

    public init(of storage: RocksDBStorage, in directory: String) throws(StorageError) {
        storage.checkOpen()
        let listing = Listing()
        let defect = unsafe martlet_files_pin(
            UnsafeMutableRawPointer(storage.handles.database),
            Unmanaged.passUnretained(listing).toOpaque()
        ) { context, name, size, contents in
            guard let context = unsafe context, let name = unsafe name,
                let contents = unsafe contents
            else { return }
            unsafe Unmanaged<Listing>.fromOpaque(context).takeUnretainedValue().files.append(
                File(
                    name: String(cString: name), size: Int(size),
                    contents: Array(String(cString: contents).utf8)))
        }
        unsafe try BackupFolder.check(defect, directory)
        (files, self.storage, self.directory) = (listing.files, storage, directory)
    }

    deinit { unsafe martlet_files_unpin(UnsafeMutableRawPointer(storage.handles.database)) }

    public func read(_ file: File, _ range: Range<Int>) throws(StorageError) -> [UInt8] {
        guard file.contents.isEmpty else { return Array(file.contents[range]) }
        return try BackupDatabase.read(directory + "/" + file.name, range)
    }

    /// Changes whenever the contents of an SST file do; nil for other files. Its name is not
    /// enough, since a restored node uses names again and a repair drops blocks in place.
    public func identity(of file: File) -> String? { Self.identity(of: file.name, in: directory) }

    /// The same for any directory. Hard links share it, and adding or removing one does not change
    /// it.
    public static func identity(of name: String, in directory: String) -> String? {
        var facts = stat()
        guard name.hasSuffix(".sst"), unsafe stat(directory + "/" + name, &facts) == 0 else {
            return nil
        }
        return
            "\(name) \(facts.st_size) \(facts.st_ino) \(facts.st_mtim.tv_sec).\(facts.st_mtim.tv_nsec)"
    }

    /// Gives the files second names in a new folder of the same file system.
    public func link(into folder: String) throws(StorageError) {
        try DataDirectory.create(folder)
        for file in files {
            let target = folder + "/" + file.name
            if !file.contents.isEmpty {
                try DataDirectory.write(file.contents, to: target)
            } else if unsafe Glibc.link(directory + "/" + file.name, target) != 0 {
                throw .io(reason: DataDirectory.failure("link", target))
            }
        }

    }

    /// Checks every block of an SST file, and has the database repair one that is corrupt.
    public func verify(_ file: File) throws(StorageError) {
        let table = TableFile(name: file.name, size: UInt64(file.size), family: nil)
        guard file.name.hasSuffix(".sst"), let defect = table.defect(in: directory, isWhole: true)
        else { return }
        storage.suspectTable(of: defect)
        throw .corrupt(
            reason: "\(file.name) was corrupt before it was copied: \(defect)" + BackupFolder.remedy
        )
    }
}
