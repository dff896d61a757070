internal import MartletBackups
internal import MartletEssentials

/// What a node is to do with its backups: the body of `POST /v1/backup`.
///
///     {"directory": "/backups", "name": "20261223-042700"}    makes one
///     {"directory": "/backups", "name": "…", "drop": true}    removes it
///     {"directory": "/backups", "keep": 7}                    removes all but the newest
///     {"directory": "/backups", "check": true}                reads the newest, or `name`
///     {"directory": "/backups"}                               says which there are
///
/// The directory is the node's own, or one that all nodes share: each writes to a folder in it.
/// With `"node": 4`, check and drop act on that member's folder, for example after it has left.
/// With `"number": 2` they act on that backup of the folder, which may have lost its name.
/// With `"own": true`, a listing leaves out the other members' folders.
///
/// From feature level 4 on the directory may be in S3, and `"step"` names a step of a `BackupRun`:
///
///     {"step": "prepare", "name"}                     checks the folder, and flushes memtables
///     {"step": "cut", "members", "region", "quick"}   has the prompt ones pin their files
///     {"step": "upload", "name", "cut", "members"}    stores the pinned files, as of a "time"
///     {"step": "commit", "cut"}                       makes the backup exist
///     {"step": "restore", "name", "cluster", "prefix", "database", "replace"}    all optional
///
/// From feature level 6 on the directory may be "snapshots", and a restore may have "merge",
/// "dry_run", "to_prefix" and "to_database".
public struct BackupOrder: Sendable, Equatable {
    public enum Task: Sendable, Equatable {
        case make(name: String)
        case drop(name: String)
        /// Does nothing if that backup is gone already.
        case dropNumber(Int)
        case keep(Int)
        /// The newest without a name.
        case check(name: String?)
        case checkNumber(Int)
        case list
        case listOwn
        case prepare(name: String)
        case cut(members: [Int], region: String? = nil, isQuick: Bool = false)
        case upload(name: String, cut: Int, members: [Int], time: Int? = nil)
        case commit(cut: Int)
        case restore(Selection)

        fileprivate var lane: Lane {
            switch self {
            case .make, .drop, .dropNumber, .keep, .prepare, .cut, .upload, .commit: .change
            case .restore: .restore
            case .check, .checkNumber: .check
            case .list, .listOwn: .list
            }
        }
    }

    /// Tasks in different lanes run at the same time.
    public enum Lane: Int, CaseIterable, Sendable {
        /// One at a time, so that a member never collects garbage beside its own upload.
        case change
        case restore
        case check
        /// These wait for each other.
        case list
        /// The changes of snapshots. They wait for each other, but not for a backup's upload.
        case snapshot
    }

    /// The keys to restore into the running cluster.
    public struct Selection: Sendable, Equatable {
        /// Or a time.
        public let name: String?
        /// The beginning of its ID.
        public let cluster: String?
        public let prefix: [UInt8]
        public let database: Int?
        public let replaces: Bool
        /// Whether an existing collection gets the elements that it lacks.
        public var merges = false
        public var isDryRun = false
        /// Takes the place of `prefix`.
        public var newPrefix: [UInt8]?
        public var newDatabase: Int?

        public var needsSixthLevel: Bool {
            merges || isDryRun || newPrefix != nil || newDatabase != nil
        }
    }

    public var directory: String
    public var task: Task
    /// The member whose folder is meant; nil for this node.
    public var node: Int?

    public var isAboutSnapshots: Bool { BackupLocation(directory) == .snapshots }
    public var lane: Lane { task.lane == .change && isAboutSnapshots ? .snapshot : task.lane }

    public init(directory: String, _ task: Task, node: Int? = nil) {
        self.node = node
        self.directory = directory
        self.task = task
    }

    public init(_ body: [UInt8]) throws(AdminError) {
        guard let json = try? JSON(parsing: body), let directory = json["directory"]?.string else {
            throw .refused("the body must have \"directory\", a path")
        }
        guard
            directory.hasPrefix("/") || BackupLocation.isBucket(directory)
                || BackupLocation(directory) == .snapshots
        else {
            throw .refused("'\(directory)' is not an absolute path")
        }
        guard !directory.utf8.contains(0) else { throw .refused("the path contains a NUL") }
        guard BackupLocation(directory) != nil else {
            throw .refused("the location must be " + BackupLocation.rule)
        }
        let name = json["name"]?.string
        if let name, !Self.isValid(name), json["step"] != "restore" {
            throw .refused("a backup name must be 1 to 64 letters, digits, dots, '-' and '_'")
        }
        self.directory = directory
        let (isCheck, isDrop) = (json["check"]?.bool == true, json["drop"]?.bool == true)
        let number = try Self.number("number", in: json)
        node = try Self.number("node", in: json)
        let isChosen = isCheck || isDrop && (name != nil || number != nil)
        guard node == nil && number == nil || isChosen && json["keep"] == nil else {
            throw .refused("\"node\" and \"number\" require \"check\" or \"drop\" of one backup")
        }
        if json["step"] != nil, node == nil {
            task = try Self.step(in: json, name: name)
        } else if let number {
            task = isCheck ? .checkNumber(number) : .dropNumber(number)
        } else if let count = json["keep"]?.integer {
            guard count > 0 else { throw .refused("\"keep\" must be at least 1") }
            task = .keep(count)
        } else if isCheck {
            task = .check(name: name)
        } else if let name {
            task = isDrop ? .drop(name: name) : .make(name: name)
        } else {
            task = json["own"] == true ? .listOwn : .list
        }
    }

    private static func step(in json: JSON, name: String?) throws(AdminError) -> Task {
        let members = (json["members"]?.elements ?? []).map { $0.integer ?? 0 }
        let hasMembers = !members.isEmpty && members.allSatisfy { 1...Int(UInt16.max) ~= $0 }
        switch (json["step"]?.string, name, try number("cut", in: json)) {
        case ("prepare", let name?, _): return .prepare(name: name)
        case ("cut", _, _) where hasMembers:
            return .cut(
                members: members, region: json["region"]?.string, isQuick: json["quick"] == true)
        case ("upload", let name?, let cut?) where hasMembers:
            return .upload(name: name, cut: cut, members: members, time: json["time"]?.integer)
        case ("commit", _, let cut?): return .commit(cut: cut)
        case ("restore", _, _): return .restore(try selection(in: json, name: name))
        default: throw .refused("the \"step\" is unknown, or lacks one of its fields")
        }
    }

    /// A field that is ignored would select other keys than were meant, or write them.
    private static func selection(in json: JSON, name: String?) throws(AdminError) -> Selection {
        guard
            ["name", "cluster", "prefix", "to_prefix"].allSatisfy({ (json[$0] ?? "").string != nil }
            ),
            ["database", "to_database"].allSatisfy({ 0..<16 ~= (json[$0] ?? 0).integer ?? -1 }),
            ["merge", "dry_run"].allSatisfy({ (json[$0] ?? false).bool != nil })
        else {
            throw .refused(
                "\"name\", \"cluster\" and the prefixes must be strings, \"merge\" and \"dry_run\" "
                    + "booleans, and the databases 0 to 15")
        }
        let selection = Selection(
            name: name, cluster: json["cluster"]?.string,
            prefix: Array((json["prefix"]?.string ?? "").utf8),
            database: json["database"]?.integer, replaces: json["replace"] == true,
            merges: json["merge"] == true,
            isDryRun: json["dry_run"] == true,
            newPrefix: json["to_prefix"]?.string.map { Array($0.utf8) },
            newDatabase: json["to_database"]?.integer)
        guard !selection.merges || !selection.replaces else {
            throw .refused("a restore either merges or replaces existing keys")
        }
        guard selection.newDatabase == nil || selection.database != nil else {
            throw .refused(
                "a restore into another database needs the database to take the keys from")
        }
        return selection
    }

    private static func number(_ field: String, in json: JSON) throws(AdminError) -> Int? {
        guard let value = json[field] else { return nil }
        guard let number = value.integer, number > 0 else {
            throw .refused("\"\(field)\" must be at least 1")
        }
        return number
    }

    private static func isValid(_ name: String) -> Bool {
        1...64 ~= name.utf8.count
            && name.utf8.allSatisfy { byte in
                switch byte {
                case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                    UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "."), UInt8(ascii: "-"),
                    UInt8(ascii: "_"):
                    true
                default: false
                }
            }
    }
}
