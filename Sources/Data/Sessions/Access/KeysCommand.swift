public import MartletAccessControl
public import MartletCommands
public import MartletJobs
public import MartletPlacement
public import MartletRESP

/// A `DKEYS` command that its user may run, and the further permissions that its job needs: a job
/// does nothing that the user could not do with other commands.
public struct KeysCommand: Sendable {
    public let id: CommandID
    public let arguments: [[UInt8]]
    public let user: User
    public let database: Database
    /// Set if the job writes only keys with this prefix, and needs no access to others.
    var prefix: [UInt8]?

    public init(id: CommandID, arguments: [[UInt8]], user: User, database: Database) {
        (self.id, self.arguments, self.user, self.database) = (id, arguments, user, database)
    }

    /// - Parameter allowsFlush: the setting `flush`.
    public func refusal(of spec: JobSpec, allowsFlush: Bool) -> Reply? {
        if let missing = missingPermission(of: user, for: spec) {
            return .error("NOPERM this job needs the permission '+\(missing)'")
        }
        guard spec.mayFlush, !allowsFlush else { return nil }
        return .error(
            "ERR this pattern can delete all keys, and 'flush' is off: use a pattern with a "
                + "literal character, or CONFIG SET flush yes")
    }

    /// Whether the same user still exists, and has the permissions that the job started with.
    public func isPermitted(_ spec: JobSpec, by users: UserDirectory) -> Bool {
        guard let current = users[user.name], current.id == user.id else { return false }
        if current.isUnrestricted { return true }
        if let now = current.keyFilter(for: id)?.globs,
            user.keyFilter(for: id)?.globs.allSatisfy(now.contains) != true
        {
            return false
        }
        let mayRun =
            prefix.map { current.mayWriteAll(withPrefix: $0, by: id) }
            ?? (current.denial(of: ArgumentList(arguments)) == nil)
        return mayRun && missingPermission(of: current, for: spec) == nil
    }

    private func missingPermission(of user: User, for spec: JobSpec) -> CommandID? {
        // The user needs one command of each list.
        var needed: [[CommandID]] = []
        if !user.isGrantedByName(id) {
            needed.append([.scan, .keys])
            if spec.maps { needed.append([.evalReadOnly, .eval]) }
        }
        if spec.mayFlush { needed.append(spec.database == nil ? [.flushAll] : [.flushDB]) }
        if let missing = needed.first(where: { !$0.contains(where: user.mayRun) }) {
            return missing[0]
        }
        let databases = spec.database.map { [$0] } ?? Database.allCases
        return databases.allSatisfy { user.mayUse($0.index, from: database.index) } ? nil : .select
    }
}
