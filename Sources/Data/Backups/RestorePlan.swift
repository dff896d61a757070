/// The decisions of a restore: what to read, which losses to accept, and what to report.
///
/// One member's backup restores that member, which is then unverified. The backups of all members
/// are merged into the first node of a new cluster. The caller does the I/O.
public struct RestorePlan: Sendable {
    /// Why the node does not start.
    public struct Failure: Error, Equatable, Sendable {
        public let reason: String

        public init(reason: String) { self.reason = reason }
    }

    public enum DirectoryState: Sendable {
        case empty
        /// A restore has begun and not ended.
        case interrupted
        case hasDatabase
    }

    public enum Scope: Equatable, Sendable {
        case member(folder: String)
        case cluster
    }

    /// The value of `restore`: `LOCATION`, `LOCATION@NAME` or `LOCATION@TIME`.
    public struct Source: Sendable {
        public let path: String
        public let name: String?
        /// The beginning of the ID of the cluster whose backup is wanted.
        public var cluster: String?

        /// - Parameter isFolder: whether a folder has the whole text as its path.
        public init(_ text: String, isFolder: Bool) {
            let separator = isFolder ? nil : text.lastIndex(of: "@")
            path = String(text[..<(separator ?? text.endIndex)])
            name = separator.map { String(text[$0...].dropFirst()) }
        }
    }

    private static let leniency = "; '--recover yes' restores what can be read of this one"

    public let scope: Scope
    public let choice: BackupChoice
    /// The first missing or corrupt part that the restore has continued without.
    public private(set) var firstLoss: String?
    private let isLenient: Bool

    /// - Parameter isLenient: whether to continue without what is missing or corrupt.
    /// - Parameter joins: whether `join` is set, and does not name this node first.
    public init(
        _ source: Source, _ scope: Scope, _ catalog: BackupCatalog, isLenient: Bool, joins: Bool
    ) throws(Failure) {
        guard scope != .cluster || !joins else {
            throw Failure(
                reason: "'restore': restoring all members' backups creates a new cluster: restore "
                    + "on the node that 'join' names first, or without 'join', and start the other "
                    + "nodes without 'restore'")
        }
        do throws(BackupRefusal) {
            switch scope {
            case .member(let folder):
                choice = try catalog.chooseForMember(
                    in: folder, named: source.name, of: source.cluster, isLenient: isLenient)
            case .cluster:
                choice = try catalog.chooseForCluster(
                    named: source.name, of: source.cluster, isLenient: isLenient)
            }
        } catch {
            throw Failure(
                reason: "'restore': \(source.path): \(error.reason)"
                    + (error.isPartlyRestorable ? Self.leniency : ""))
        }
        (self.scope, self.isLenient, firstLoss) = (scope, isLenient, choice.defect)
    }

    /// A restore never replaces a database, and an interrupted one is never taken for complete.
    public static func isNeeded(in directory: String, _ state: DirectoryState, isRequested: Bool)
        throws(Failure) -> Bool
    {
        guard isRequested || state != .interrupted else {
            throw Failure(
                reason: "\(directory): a restore from a backup was interrupted or has failed: "
                    + "start the node with 'restore' again, or remove the directory")
        }
        return isRequested && state != .hasDatabase
    }

    /// At least: how much the parts of a cluster have in common shows only as they are merged.
    public var bytesNeeded: UInt64 { UInt64(choice.parts.map(\.bytes).max() ?? 0) }

    /// Returns whether the restore continues after an error.
    public mutating func tolerate(_ reason: String, isCorruption: Bool) -> Bool {
        guard isLenient, isCorruption else { return false }
        firstLoss = firstLoss ?? reason
        return true
    }

    /// Describes an error that has ended the restore.
    public func failure(_ reason: String, isCorruption: Bool) -> Failure {
        guard isCorruption else { return Failure(reason: "'restore': \(reason)") }
        return Failure(
            reason: "'restore': backup '\(choice.name)' cannot be restored: \(reason)"
                + choice.alternative + (isLenient ? "" : Self.leniency))
    }

    /// The log message for a finished restore.
    public var summary: String {
        switch (scope, firstLoss) {
        case (.member, nil): "restore finished with one member's backup"
        case (.cluster, nil): "restore finished with all data of a cluster's backup"
        case (.member, .some):
            "restore finished with a backup that is corrupt or incomplete: keys in its lost parts "
                + "are missing or outdated, unless other replicas have them"
        case (.cluster, .some):
            "restore finished with only part of a cluster's backup: keys that no other "
                + "member's part holds are missing or outdated"
        }
    }
}
