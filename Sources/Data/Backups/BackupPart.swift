public import MartletEssentials

/// One member's backup as it was found in a folder, intact or not.
public struct BackupPart: Equatable, Sendable {
    private static let folderPrefix = "node-"

    /// The folder's name within the backup directory.
    public var folder: String
    /// Increases within the folder.
    public var number: Int
    /// When it was made, in seconds since 1970, by the member's clock.
    public var time: Int
    /// Nil if the note is missing or unreadable.
    public var note: BackupNote?
    public var files: Int
    /// Of all its files, including those it shares with other backups.
    public var bytes: Int
    /// Why it cannot be restored, as far as is known without reading its files.
    public var damage: String?
    /// Whether its member was never told that all other parts are stored.
    public var isPending = false

    public init(
        folder: String, number: Int, time: Int, note: BackupNote?, files: Int = 0, bytes: Int = 0,
        damage: String? = nil
    ) {
        self.folder = folder
        self.number = number
        self.time = time
        self.note = note
        self.files = files
        self.bytes = bytes
        self.damage = damage ?? (note == nil ? "meta/\(number) has no readable metadata" : nil)
    }

    /// The member that made it; nil if neither the note nor the folder's name says.
    public var node: Int? { note?.node ?? Self.node(ofFolder: folder) }

    /// The name of the folder that a member writes to.
    public static func folder(ofNode node: Int) -> String { folderPrefix + String(node) }

    /// Nil for a name that no member writes to.
    public static func node(ofFolder name: String) -> Int? {
        Int(name.dropFirst(folderPrefix.count)).flatMap { folder(ofNode: $0) == name ? $0 : nil }
    }
}

extension BackupPart {
    /// Scripted against: names may be added, never changed.
    public var json: JSON {
        [
            "folder": .string(folder), "number": .integer(number), "time": .integer(time),
            "note": note?.json ?? .null, "files": .integer(files), "bytes": .integer(bytes),
            "damage": damage.map(JSON.string) ?? .null, "pending": .bool(isPending),
        ]
    }

    public init?(json: JSON) {
        guard let folder = json["folder"]?.string, let number = json["number"]?.integer,
            let time = json["time"]?.integer
        else { return nil }
        self.init(
            folder: folder, number: number, time: time,
            note: json["note"].flatMap(BackupNote.init(json:)), files: json["files"]?.integer ?? 0,
            bytes: json["bytes"]?.integer ?? 0, damage: json["damage"]?.string)
        isPending = json["pending"]?.bool ?? false
    }
}
