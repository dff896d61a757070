internal import MartletAdmin
internal import MartletBackupStore
internal import MartletBackups
internal import MartletEssentials
internal import MartletPlatform
internal import MartletRESP
internal import MartletSettings
internal import MartletStorage
internal import Synchronization

/// Serves the parts of backups that only this node can see to a member that restores them.
///
/// On the wire, from feature level 6 on: `word`, the part as JSON (directory, folder, number and
/// name), and for a piece of a file its name and its index. The response is the piece, or else the
/// sizes of the files as JSON. The error code `CORRUPT` stands for corruption.
final class PartServer: Sendable {
    static let word = Array("martlet.backup-part".utf8)
    static let pieceSize = 256 << 10
    /// A restore reads nothing for as long as it writes a large key.
    private static let leaseNs: UInt64 = 600_000_000_000
    private static let openMax = 8

    /// Only the server's thread uses its files.
    private struct Part: @unchecked Sendable {
        let request: JSON
        let files: BackupFiles
        var usedNs: UInt64
    }

    private let services: NodeServices
    private let thread = WorkerPool(name: "backup-parts", threads: 1, queueMax: 64)
    /// Least recently used first.
    private let open = Mutex<[Part]>([])

    init(_ services: NodeServices) { self.services = services }

    /// The backups that are being read.
    var namesInUse: [String] {
        open.withLock { parts in
            parts.removeAll { SystemClock.monotonicNs() > $0.usedNs + Self.leaseNs }
            return parts.compactMap { $0.request["name"]?.string }
        }
    }

    func serve(_ words: [[UInt8]], done: @escaping @Sendable (Reply) -> Void) {
        let isQueued = thread.submit { [self] in
            do throws(StorageError) { done(.bulk(try respond(to: words))) } catch {
                done(.error(error.isDamage ? "CORRUPT" : "ERR", .notDone, error.reason.printable))
            }
        }
        if !isQueued { done(.error("OVERLOADED", .notDone, "too many reads of backups")) }
    }

    private func respond(to words: [[UInt8]]) throws(StorageError) -> [UInt8] {
        let request = (try? JSON(parsing: words[1])) ?? .null
        let known = open.withLock { $0.first { $0.request == request } }
        let files =
            if let known, words.count == 4 { known.files } else { try self.files(of: request) }
        let part = Part(request: request, files: files, usedNs: SystemClock.monotonicNs())
        open.withLock { $0 = $0.filter { $0.request != request }.suffix(Self.openMax - 1) + [part] }
        guard words.count == 4 else {
            return Array(
                JSON.object(files.sizes.map { JSON.Member($0.key, .integer($0.value)) }).text.utf8)
        }
        let name = String(decoding: words[2], as: UTF8.self)
        guard let size = files.sizes[name],
            let index = UInt32(String(decoding: words[3], as: UTF8.self)),
            case let start = Int(index) * Self.pieceSize, start < size
        else { throw .refused(reason: "\(files.title) has no such piece of a file") }
        return try files.read(name, start..<min(size, start + Self.pieceSize))
    }

    private func files(of request: JSON) throws(StorageError) -> BackupFiles {
        let configuration = services.configuration.current
        guard let directory = request["directory"]?.string, BackupLocation(directory) != nil,
            !BackupLocation.isBucket(directory),
            let name = request["folder"]?.string, BackupPart.node(ofFolder: name) != nil
        else { throw .refused(reason: "the request names no member's folder in a directory") }
        let folder = MemberFolder(
            name,
            in: try MemberFolder.store(for: BackupOrder(directory: directory, .list), configuration)
            { false })
        guard
            let part = try folder.parts().first(where: {
                $0.number == request["number"]?.integer && $0.note?.name == request["name"]?.string
            })
        else { throw .refused(reason: "\(folder.title) no longer has that backup") }
        // It stores no chunk of a directory.
        return try folder.files(
            part.number,
            ChunkCache(in: configuration.dataDirectory + "/served-chunks", freeBytesMin: 0))
    }
}

extension BackupFiles {
    /// 16 MiB: a restore reads a few files of each part at a time.
    private static let piecesMax = 64

    /// Those of a part that another member's `PartServer` serves.
    init(of part: BackupPart, in directory: String, at node: Int, _ transport: PeerBackupTransport)
        throws(StorageError)
    {
        let request: JSON = [
            "directory": .string(directory), "folder": .string(part.folder),
            "number": .integer(part.number), "name": .string(part.note?.name ?? ""),
        ]
        func fetch(_ words: [String]) throws(StorageError) -> [UInt8] {
            let reply = transport.call(
                node, [PartServer.word] + ([request.text] + words).map { Array($0.utf8) })
            if case .bulk(let bytes) = reply { return bytes }
            let reason = "node \(node): " + (reply?.errorLine?.message ?? "it does not respond")
            throw reply?.errorLine?.code == "CORRUPT"
                ? .corrupt(reason: reason) : .refused(reason: reason)
        }
        let listing = try fetch([])
        let entries = (try? JSON(parsing: listing))?.members ?? []
        var pieces: [(name: String, index: Int, bytes: [UInt8])] = []
        func piece(_ name: String, _ index: Int) throws(StorageError) -> [UInt8] {
            if let place = pieces.lastIndex(where: { $0.index == index && $0.name == name }) {
                pieces.append(pieces.remove(at: place))
            } else {
                pieces =
                    pieces.suffix(Self.piecesMax - 1) + [
                        (name, index, try fetch([name, String(index)]))
                    ]
            }
            return pieces[pieces.count - 1].bytes
        }
        let size = PartServer.pieceSize
        self.init(
            "\(directory)/\(part.folder) on node \(node)",
            sizes: Dictionary(entries.map { ($0.name, $0.value.integer ?? 0) }) { $1 }
        ) { name, range throws(StorageError) in
            var bytes: [UInt8] = []
            for index in range.lowerBound / size...(range.upperBound - 1) / size {
                let piece = try piece(name, index)
                bytes +=
                    piece[
                        (range.lowerBound - index * size..<range.upperBound - index * size).clamped(
                            to: piece.indices)]
            }
            return bytes
        }
    }
}
