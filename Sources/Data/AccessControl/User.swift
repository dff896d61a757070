public import MartletCommands
public import MartletRESP

/// An ACL user: how it authenticates, and what it may do.
///
/// Permissions follow from the categories and key specifications of the command table. Nothing here
/// knows single commands.
public struct User: Sendable {
    public static let defaultName = [UInt8]("default")

    public let name: [UInt8]
    /// Unique in the cluster and never reused, unlike the name. 0 for the default user.
    public internal(set) var id: UInt64 = 0
    public internal(set) var isEnabled = false
    /// `nopass`.
    public internal(set) var acceptsAnyPassword = false
    /// SHA-256 digests in hexadecimal.
    var passwordHashes: [[UInt8]] = []
    /// `sanitize-payload` or `skip-sanitize-payload`. Only reported: `RESTORE` always validates.
    var payloadFlag: String?
    /// The root selector, followed by those in parentheses.
    var selectors = [Selector()]

    /// A new user is disabled and may do nothing.
    init(name: [UInt8]) { self.name = name }

    // MARK: Authentication

    /// Whether anybody can authenticate as this user.
    public var isOpen: Bool { isEnabled && acceptsAnyPassword }

    /// Whether the user is enabled and has a password with this SHA-256 digest. The time taken does
    /// not depend on where, or whether, the digests differ.
    public func hasPassword(digest: [UInt8]) -> Bool {
        let candidate = digest.hexadecimal
        var matches = 0
        for hash in passwordHashes where hash.count == candidate.count {
            let difference = zip(hash, candidate).reduce(0) { $0 | ($1.0 ^ $1.1) }
            matches += difference == 0 ? 1 : 0
        }
        return matches > 0 && isEnabled
    }

    // MARK: Permissions

    /// Whether `denial(of:)` is nil for every request that names no channel.
    public var isUnrestricted: Bool {
        selectors.contains { $0.commands.allowsAll && $0.keys.allowsAll }
    }

    /// Whether the user may run a command, given suitable keys.
    public func mayRun(_ command: CommandID) -> Bool {
        selectors.contains { $0.commands.allows(command) }
    }

    /// Whether the user was given a command by name, and not through a category.
    public func isGrantedByName(_ command: CommandID) -> Bool {
        selectors.contains { $0.commands.names(command) }
    }

    /// Whether a connection that is in database `current` may reach `database`.
    public func mayUse(_ database: Int, from current: Int) -> Bool {
        database == current
            || denial(of: ArgumentList([[UInt8]("select"), [UInt8]("\(database)")])) == nil
    }

    /// Whether some selector allows the channel, or a subscription to the pattern.
    public func mayUse(channel: [UInt8], isPattern: Bool = false) -> Bool {
        selectors.contains { $0.allows(channel: channel, isPattern: isPattern) }
    }

    /// Checks a request. `DCALL` and `DGLOBAL` also need permission for the command that they run.
    public func denial(of arguments: some RequestArguments) -> Denial? {
        let uses = CommandUse.all(in: arguments)
        for use in uses {
            if let denial = denial(of: use, in: arguments) { return denial }
        }
        // `DCALL ONCE` stores the reply, so a user who may write nothing could fill the disks.
        guard uses.count == 2, uses[0].spec.id == .dynamoCall, !uses[1].spec.flags.contains(.write),
            stride(from: 1, to: uses[1].start, by: 2).contains(where: {
                arguments.keyword($0) == "once"
            })
        else { return nil }
        let mayStore = selectors.contains { selector in
            selector.commands.allows(.set)
                && selector.keys.patterns.contains { $0.rights.contains(.write) }
        }
        return mayStore ? nil : .command(.dynamoCall)
    }

    private func denial(of use: CommandUse, in arguments: some RequestArguments) -> Denial? {
        var furthest = Denial.command(use.spec.id)
        for selector in selectors {
            guard let denial = selector.denial(of: use, in: arguments) else { return nil }
            if denial.progress > furthest.progress { furthest = denial }
        }
        return furthest
    }

    /// The keys that `command` may reveal: those that a selector which allows it can read. Nil if
    /// that is all keys.
    public func keyFilter(for command: CommandID) -> KeyFilter? {
        let globs = selectors.filter { $0.commands.allows(command) }.flatMap(\.keys.readable)
        return globs.contains(where: \.matchesAll) ? nil : KeyFilter(globs: globs)
    }

    /// The commands that the user may run on every key that `keyFilter(for: command)` shows. Nil if
    /// that is all commands.
    public func commands(beside command: CommandID) -> [CommandID]? {
        let rules = selectors.map(\.commands).filter { $0.allows(command) }
        guard !rules.allSatisfy(\.allowsAll) else { return nil }
        return CommandID.allCases.filter { other in rules.allSatisfy { $0.allows(other) } }
    }

    /// Whether a selector that allows `command` can write every key with the prefix.
    public func mayWriteAll(withPrefix prefix: [UInt8], by command: CommandID) -> Bool {
        selectors.contains {
            $0.commands.allows(command) && $0.keys.allowsAll(withPrefix: prefix, .write)
        }
    }

    /// Whether any of the user's key patterns allows reading the key.
    public func mayRead(_ key: [UInt8]) -> Bool {
        selectors.contains { $0.keys.readable.contains { $0.grants(key) } }
    }
}
