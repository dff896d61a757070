public import MartletEssentials

/// The files of one member's backup, as chunks that are named by their SHA-256.
///
///     {"version": 1, "note": `BackupNote`, "time",
///      "files": [{"name", "size", "identity", "chunks"}]}
///
/// On disk. Names may be added, never changed.
public struct BackupManifest: Equatable, Sendable {
    public struct File: Equatable, Sendable {
        public let name: String
        public let size: Int
        /// While the node's file has the same, it need not be read again.
        public let identity: String?
        public var chunks: [String] = []

        public init(name: String, size: Int, identity: String?) {
            (self.name, self.size, self.identity) = (name, size, identity)
        }

        /// Of each chunk within the file.
        public var ranges: [Range<Int>] {
            stride(from: 0, to: size, by: chunkSize).map { $0..<min(size, $0 + chunkSize) }
        }
    }

    /// Small enough to hold in memory and to send again, so there are no multipart uploads.
    public static let chunkSize = 4 << 20
    private static let version = 1

    public let note: BackupNote
    /// The instant that it shows, in seconds since 1970.
    public let time: Int
    public var files: [File] = []

    public init(note: BackupNote, time: Int) { (self.note, self.time) = (note, time) }

    /// Nil if it is malformed, or from a later release.
    public init?(json: JSON) {
        guard json["version"]?.integer == Self.version,
            let note = json["note"].flatMap(BackupNote.init(json:)),
            let time = json["time"]?.integer
        else { return nil }
        self.init(note: note, time: time)
        for entry in json["files"]?.elements ?? [] {
            guard let name = entry["name"]?.string, let size = entry["size"]?.integer else {
                return nil
            }
            var file = File(name: name, size: size, identity: entry["identity"]?.string)
            file.chunks = (entry["chunks"]?.elements ?? []).compactMap(\.string)
            guard (file.chunks + [name]).allSatisfy(BackupLocation.isPlain),
                0...file.chunks.count * Self.chunkSize ~= size,
                file.ranges.count == file.chunks.count
            else { return nil }
            files.append(file)
        }
    }

    public var json: JSON {
        let entries = files.map { file -> JSON in
            [
                "name": .string(file.name), "size": .integer(file.size),
                "identity": file.identity.map(JSON.string) ?? .null,
                "chunks": .array(file.chunks.map(JSON.string)),
            ]
        }
        return [
            "version": .integer(Self.version), "note": note.json, "time": .integer(time),
            "files": .array(entries),
        ]
    }

    public var size: Int { files.reduce(0) { $0 + $1.size } }
}
