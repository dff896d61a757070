internal import MartletPlatform
public import MartletStorage

/// Named byte strings, each written whole or not at all. Every call blocks.
public protocol ObjectStore: AnyObject {
    /// Its path or URL, for messages.
    var title: String { get }
    /// Set if the objects are local files.
    var directory: String? { get }

    func put(_ name: String, _ bytes: [UInt8]) throws(StorageError)
    /// Nil if there is no such object.
    func get(_ name: String) throws(StorageError) -> [UInt8]?
    func delete(_ name: String) throws(StorageError)
    /// The sizes of the objects and folders in a folder, which is empty or ends with a slash.
    func list(_ folder: String) throws(StorageError) -> [String: Int]
}

/// Room for the manifest of a member with 15 TB.
let objectSizeMax = 256 << 20

/// Objects as the files of a directory.
public final class DirectoryStore: ObjectStore {
    public let title: String
    public var directory: String? { title }
    private let freeBytesMin: Int

    public init(_ path: String, freeBytesMin: Int) {
        (title, self.freeBytesMin) = (path, freeBytesMin)
    }

    public func put(_ name: String, _ bytes: [UInt8]) throws(StorageError) {
        let folder = title + "/" + name.split(separator: "/").dropLast().joined(separator: "/")
        let free = try withFiles { () throws(PlatformError) in
            if !FileSystem.exists(folder) {
                try FileSystem.createDirectory(folder)
                for parent in ["/..", "/../.."] where name.contains("/") {
                    try FileSystem.synchronize(folder + parent)
                }
            }
            return try FileSystem.freeBytes(at: folder)
        }
        guard free - bytes.count >= freeBytesMin else {
            throw .full(reason: "\(title): less than 'disk-floor' is free there")
        }
        try withFiles { () throws(PlatformError) in
            try FileSystem.writeAtomically(pieces: pieces(of: bytes), to: title + "/" + name)
        }
    }

    public func get(_ name: String) throws(StorageError) -> [UInt8]? {
        guard let size = FileSystem.size(of: title + "/" + name) else { return nil }
        return try BackupDatabase.read(title + "/" + name, 0..<min(size, objectSizeMax))
    }

    public func delete(_ name: String) throws(StorageError) {
        try withFiles { () throws(PlatformError) in try FileSystem.removeFile(title + "/" + name) }
    }

    public func list(_ folder: String) throws(StorageError) -> [String: Int] {
        let path = title + "/" + folder
        do {
            let names = try FileSystem.names(in: path).filter { !$0.hasPrefix(".") }
            return Dictionary(names.map { ($0, FileSystem.size(of: path + $0) ?? 0) }) { $1 }
        } catch {
            guard case .notFound = error else { throw .refused(reason: error.description) }
            return [:]
        }
    }
}

/// A local failure says nothing about the backup, so it is not reported as corruption.
func withFiles<Result>(_ body: () throws(PlatformError) -> Result) throws(StorageError) -> Result {
    do { return try body() } catch { throw .refused(reason: error.description) }
}

/// Lets other threads run between the pieces.
private func pieces(of bytes: [UInt8]) -> some Sequence<ArraySlice<UInt8>> {
    stride(from: 0, to: bytes.count, by: CPUYield.pieceSize).lazy.map { start in
        CPUYield.afterPiece()
        return bytes[start...].prefix(CPUYield.pieceSize)
    }
}

/// The SHA-256 in hexadecimal.
func digest(of bytes: [UInt8]) -> String {
    Cryptography.sha256(pieces: pieces(of: bytes)).map {
        String(String(0x100 + Int($0), radix: 16).dropFirst())
    }
    .joined()
}
