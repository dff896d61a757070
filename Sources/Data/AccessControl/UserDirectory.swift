public import MartletCommands
public import MartletMembership

/// The users as one node sees them: those of the topology, and the default user, which also depends
/// on the node's settings.
public struct UserDirectory: Sendable, Equatable {
    public private(set) var records = UserRecords()
    /// The parsed records, in their order.
    private var stored: [User] = []
    /// The hash of the setting `password`.
    private var configuredHash: [UInt8]?
    /// The setting `acl-recovery`.
    private var isRecovering = false

    /// The default user of a cluster in which nobody has changed it.
    private static let initialDefault: User = {
        var user = User(name: User.defaultName)
        (user.isEnabled, user.acceptsAnyPassword) = (true, true)
        user.selectors = [.unrestricted]
        return user
    }()

    public init() {}

    public static func == (left: Self, right: Self) -> Bool {
        left.records == right.records && left.configuredHash == right.configuredHash
            && left.isRecovering == right.isRecovering
    }

    /// Takes over the users of a topology, parsing only those that have changed.
    public mutating func follow(_ newer: UserRecords) {
        guard newer != records else { return }
        stored = newer.all.map { record in
            if let index = records.index(of: record.name), records.all[index] == record {
                return stored[index]
            }
            var user = User(name: record.name, definition: record.definition)
            if record.name != User.defaultName { user.id = record.created }
            return user
        }
        records = newer
    }

    /// The same users under a node's settings.
    ///
    /// - Parameter passwordDigest: SHA-256 of the setting `password`; nil if it is empty.
    /// - Parameter isRecovering: whether to ignore the stored rules of the default user.
    public func configured(passwordDigest: [UInt8]?, isRecovering: Bool) -> UserDirectory {
        var directory = self
        directory.configuredHash = passwordDigest?.hexadecimal
        directory.isRecovering = isRecovering
        return directory
    }

    // MARK: Lookup

    public var defaultUser: User {
        withConfiguredPassword(isRecovering ? Self.initialDefault : storedDefault)
    }

    public subscript(name: [UInt8]) -> User? {
        name == User.defaultName ? defaultUser : storedUser(name)
    }

    /// In ascending order of name.
    public var all: [User] {
        (stored.filter { $0.name != User.defaultName } + [defaultUser])
            .sorted { $0.name.lexicographicallyPrecedes($1.name) }
    }

    private var storedDefault: User { storedUser(User.defaultName) ?? Self.initialDefault }

    private func storedUser(_ name: [UInt8]) -> User? { records.index(of: name).map { stored[$0] } }

    private func withConfiguredPassword(_ user: User) -> User {
        var user = user
        if let configuredHash { user.addPassword(hash: configuredHash) }
        return user
    }

    // MARK: Changes

    /// What `ACL SETUSER name rule…` proposes to the cluster.
    public func update(
        _ name: [UInt8], rules: [[UInt8]], digest: PasswordDigest
    ) throws(CommandFailure) -> UserUpdate {
        guard !name.hasSpaceOrNull else {
            throw CommandFailure("ERR Usernames can't contain spaces or null characters")
        }
        let isDefault = name == User.defaultName
        let old = isDefault ? storedDefault : storedUser(name) ?? User(name: name)
        if isDefault, let configuredHash {
            // To answer OK would make the operator believe that the password is revoked.
            let wanted = try withConfiguredPassword(old).applying(rules, digest: digest)
            guard !wanted.isEnabled || wanted.passwordHashes.contains(configuredHash) else {
                throw CommandFailure(
                    "ERR the default user's password comes from the setting 'password', which ACL "
                        + "rules cannot remove: change the setting on every node")
            }
        }
        let update = UserUpdate(
            name: name, definition: try old.applying(rules, digest: digest).definition,
            base: records[name]?.revision ?? 0)
        var result = records
        result.apply(update)
        if let defect = result.defect { throw CommandFailure("ERR \(defect)") }
        return update
    }
}

extension UserRecords {
    /// Whether a client without credentials has every permission, or can give it to itself.
    public var admitsAnyone: Bool {
        guard let record = self[User.defaultName] else { return true }
        let user = User(name: record.name, definition: record.definition)
        return user.isOpen && user.mayRun(.aclSetUser)
    }
}
