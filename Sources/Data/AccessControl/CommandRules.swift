internal import MartletCommands
internal import MartletRESP

/// Which commands a selector allows: `+@all` or `-@all`, followed by exceptions.
///
/// The rules are kept, not only their result, so that a category also covers the commands that a
/// later release adds to it.
struct CommandRules: Sendable {
    private struct Rule: Sendable {
        let allows: Bool
        /// In lower case: `@read`, `get`, `config|get` or `select|0`.
        let target: [UInt8]
        var commands: [CommandID] = []
        /// Set if the command is allowed only with this first argument.
        var firstArgument: [UInt8]?
    }

    private static let bar = UInt8(ascii: "|")

    private let allowsByDefault: Bool
    private var rules: [Rule] = []
    /// The result of the rules, indexed by `CommandID`.
    private var isAllowed: [Bool]
    private var firstArguments: [(command: CommandID, argument: [UInt8])] = []

    init(allowsAll: Bool) {
        allowsByDefault = allowsAll
        isAllowed = Array(repeating: allowsAll, count: CommandID.allCases.count)
    }

    var allowsAll: Bool { allowsByDefault && rules.isEmpty }

    var words: [[UInt8]] {
        [[UInt8](allowsByDefault ? "+@all" : "-@all")]
            + rules.map { [UInt8]($0.allows ? "+" : "-") + $0.target }
    }

    func allows(_ command: CommandID) -> Bool { isAllowed[Int(command.rawValue)] }

    /// Whether a rule allows the command by its name or its container's, and not by a category.
    func names(_ command: CommandID) -> Bool {
        allows(command)
            && rules.contains {
                $0.allows && $0.target.first?.character != "@" && $0.commands.contains(command)
            }
    }

    func allows(_ use: CommandUse, in arguments: some RequestArguments) -> Bool {
        // Without these a connection could not even change its user.
        if allows(use.spec.id) || use.spec.flags.contains(.noAuth) { return true }
        return firstArguments.contains { command, argument in
            command == use.spec.id && use.start + 1 < arguments.argumentCount
                && arguments.argumentSize(use.start + 1) == argument.count
                && arguments.argument(use.start + 1).asciiLowercased == argument
        }
    }

    /// Applies `+target` or `-target`.
    ///
    /// - Parameter isStored: the rule was validated by the node that stored it. A name that is
    ///   unknown here is then a command of a later release, and the rule is kept without effect.
    mutating func add(_ target: [UInt8], allows: Bool, isStored: Bool) throws(RuleError) {
        var rule = Rule(allows: allows, target: target.asciiLowercased)
        guard rule.target != [UInt8]("@all") else { return self = CommandRules(allowsAll: allows) }
        do {
            try Self.resolve(&rule)
        } catch {
            guard isStored || ForeignNames.contains(rule.target) else { throw error }
        }
        // The new rule overrides these completely.
        rules.removeAll {
            $0.target == rule.target || $0.target.starts(with: rule.target + [Self.bar])
        }
        if !isRedundant(rule) { rules.append(rule) }
        if let argument = rule.firstArgument, let command = rule.commands.first {
            return firstArguments.append((command, argument))
        }
        for command in rule.commands { isAllowed[Int(command.rawValue)] = allows }
        firstArguments.removeAll { rule.commands.contains($0.command) }
    }

    private func isRedundant(_ rule: Rule) -> Bool {
        guard !rules.isEmpty else { return rule.allows == allowsByDefault }
        // A category or a container may gain commands that the other rules treat differently.
        guard rule.target.first?.character != "@", rule.commands.count == 1 else { return false }
        let last = rules.last { $0.firstArgument == nil && $0.commands.contains(rule.commands[0]) }
        return rule.allows == last?.allows ?? allowsByDefault
    }

    private static func resolve(_ rule: inout Rule) throws(RuleError) {
        if rule.target.first?.character == "@" {
            guard let commands = CommandCategory.commands(in: Array(rule.target.dropFirst())) else {
                throw .unknownName
            }
            // Every program needs `+@connection`, and none means to kill or pause others by it.
            let omitsAdmin = rule.allows && rule.target == [UInt8]("@connection")
            return rule.commands = commands.filter {
                !omitsAdmin || !CommandTable.spec($0).categories.contains(.admin)
            }
        }
        if let spec = CommandTable.find(rule.target) {
            return rule.commands = [spec.id] + spec.subcommands.map(\.id)
        }
        guard rule.allows, let split = rule.target.lastIndex(of: bar),
            let spec = CommandTable.find(Array(rule.target[..<split]))
        else { throw .unknownName }
        let argument = Array(rule.target[(split + 1)...])
        guard !spec.name.contains("|") else { throw .nestedFirstArgument }
        guard !argument.isEmpty, !argument.hasSpaceOrNull else { throw .syntax }
        guard spec.subcommands.isEmpty else { throw .unknownName }
        (rule.commands, rule.firstArgument) = ([spec.id], argument)
    }
}
