internal import Essentials

/// What a node is to do with its backups: the body of `POST /v1/backup`.
///
///     {"directory": "/backups", "name": "20261223-042700"}    makes one
///     {"directory": "/backups", "name": "…", "drop": true}    removes it
///     {"directory": "/backups", "keep": 7}                    removes all but the newest
///     {"directory": "/backups", "check": true}                reads the newest, or `name`
///     {"directory": "/backups"}                               says which there are
///
/// The directory is the node's own, or one that all nodes share: each keeps to a folder in it.
public struct BackupOrder: Sendable, Equatable {
    public enum Task: Sendable, Equatable {
        case make(name: String)
        case drop(name: String)
        case keep(Int)
        /// The newest without a name.
        case check(name: String?)
        case list
    }

    public var directory: String
    public var task: Task

    public init(directory: String, _ task: Task) {
        self.directory = directory
        self.task = task
    }

    init(_ body: [UInt8]) throws(AdminError) {
        guard let json = try? JSON(parsing: body), let directory = json["directory"]?.string else {
            throw .refused("the body must have \"directory\", a path")
        }
        guard directory.hasPrefix("/") else {
            throw .refused("'\(directory)' is no absolute path")
        }
        guard !directory.utf8.contains(0) else { throw .refused("a path has no zero bytes") }
        let name = json["name"]?.string
        if let name, !Self.isValid(name) {
            throw .refused("a backup's name has 1 to 64 letters, digits, dots, '-' and '_'")
        }
        self.directory = directory
        if let count = json["keep"]?.integer {
            guard count > 0 else { throw .refused("\"keep\" is 1 or more") }
            task = .keep(count)
        } else if json["check"]?.bool == true {
            task = .check(name: name)
        } else if let name {
            task = json["drop"]?.bool == true ? .drop(name: name) : .make(name: name)
        } else {
            task = .list
        }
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
