internal import MartletEssentials
internal import MartletPlatform
public import MartletStorage

/// Named byte strings, each written whole or not at all. Every call blocks.
public protocol ObjectStore: AnyObject {
    /// Its path or URL, for messages.
    var title: String { get }
    /// Set if the objects are local files.
    var directory: String? { get }
    /// Whether a deletion has left the object as an earlier version, which still takes space.
    var keepsDeletedObjects: Bool { get }

    func put(_ name: String, _ bytes: [UInt8]) throws(StorageError)
    func get(_ name: String) throws(StorageError) -> ObjectContents
    /// Whether `get` would find it archived. The object must not be empty.
    func isArchived(_ name: String) throws(StorageError) -> Bool
    func delete(_ name: String) throws(StorageError)
    /// The objects and folders in a folder, which is empty or ends with a slash.
    func list(_ folder: String) throws(StorageError) -> [String: ObjectEntry]
}

public enum ObjectContents: Equatable, Sendable {
    case found([UInt8])
    case missing
    /// It cannot be read until somebody has restored it from the store's archive.
    case archived

    var bytes: [UInt8]? { if case .found(let bytes) = self { bytes } else { nil } }
}

/// What a listing says of an object.
public struct ObjectEntry: Sendable {
    enum Tier {
        case instant
        /// It can be read only while it has a temporary copy.
        case archive
        /// The store may have archived it without saying so.
        case unknown
    }

    let size: Int
    /// The time of its upload in ISO 8601, which few callers need.
    var uploaded = ""
    var tier = Tier.instant
}

/// Room for the manifest of a member with 15 TB.
let objectSizeMax = 256 << 20

/// Objects as the files of a directory.
public final class DirectoryStore: ObjectStore {
    public let title: String
    public var directory: String? { title }
    public var keepsDeletedObjects: Bool { false }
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
            throw .full(reason: "\(title): free space is below 'disk-floor'")
        }
        try withFiles { () throws(PlatformError) in
            try FileSystem.writeAtomically(pieces: pieces(of: bytes), to: title + "/" + name)
        }
    }

    public func get(_ name: String) throws(StorageError) -> ObjectContents {
        guard let size = FileSystem.size(of: title + "/" + name) else { return .missing }
        return .found(try BackupDatabase.read(title + "/" + name, 0..<min(size, objectSizeMax)))
    }

    public func isArchived(_ name: String) -> Bool { false }

    public func delete(_ name: String) throws(StorageError) {
        try withFiles { () throws(PlatformError) in try FileSystem.removeFile(title + "/" + name) }
    }

    public func list(_ folder: String) throws(StorageError) -> [String: ObjectEntry] {
        let path = title + "/" + folder
        do {
            let names = try FileSystem.names(in: path).filter { !$0.hasPrefix(".") }
            return Dictionary(
                names.map { ($0, ObjectEntry(size: FileSystem.size(of: path + $0) ?? 0)) }
            ) { $1 }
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
func pieces(of bytes: [UInt8]) -> some Sequence<ArraySlice<UInt8>> {
    stride(from: 0, to: bytes.count, by: CPUYield.pieceSize).lazy.map { start in
        CPUYield.afterPiece()
        return bytes[start...].prefix(CPUYield.pieceSize)
    }
}

/// The SHA-256 of the text, a newline, and the text.
func seal(_ json: JSON) -> [UInt8] {
    let text = Array(json.text.utf8)
    return digest(of: text).utf8 + [0x0A] + text
}

/// Nil if it is missing, corrupt or archived.
func unseal(_ contents: ObjectContents) -> JSON? {
    let lines = contents.bytes?.split(separator: 0x0A, maxSplits: 1).map(Array.init) ?? []
    guard lines.count == 2, lines[0].elementsEqual(digest(of: lines[1]).utf8) else { return nil }
    return try? JSON(parsing: lines[1])
}

/// The SHA-256 in hexadecimal.
func digest(of bytes: [UInt8]) -> String {
    hexadecimal(Cryptography.sha256(pieces: pieces(of: bytes)))
}

func hexadecimal(_ bytes: [UInt8]) -> String {
    bytes.map { String(String(0x100 + Int($0), radix: 16).dropFirst()) }.joined()
}
