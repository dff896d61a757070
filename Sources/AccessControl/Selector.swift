internal import MartletCommands
internal import MartletRESP

/// A set of permissions: commands, and the keys and channels that they may be used on. A command
/// is allowed if one selector of its user allows both it and all its keys.
struct Selector: Sendable {
    private static let allChannels = [UInt8]("&*")

    private(set) var commands = CommandRules(allowsAll: false)
    private(set) var keys = KeyPatterns()
    /// Each begins with `&`. No command of the table publishes or subscribes, so none is checked.
    private(set) var channels: [[UInt8]] = []

    /// `~* &* +@all`.
    static var unrestricted: Selector {
        Selector(commands: CommandRules(allowsAll: true), keys: .all, channels: [allChannels])
    }

    /// Rules that turn an empty selector into this one.
    var words: [[UInt8]] {
        let reset = channels == [Self.allChannels] ? [] : [[UInt8]("resetchannels")]
        return keys.words + reset + channels + commands.words
    }

    mutating func apply(_ rule: [UInt8], isStored: Bool) throws(RuleError) {
        switch rule.asciiLowercased.text {
        case "allkeys", "~*": return keys = .all
        case "resetkeys": return keys = KeyPatterns()
        case "allchannels", "&*": return channels = [Self.allChannels]
        case "resetchannels": return channels = []
        case "allcommands": return commands = CommandRules(allowsAll: true)
        case "nocommands": return commands = CommandRules(allowsAll: false)
        default: break
        }
        switch rule.first?.character {
        case "~", "%": try keys.add(rule)
        case "&":
            guard channels != [Self.allChannels] else { throw .patternAfterAllChannels }
            guard !rule.hasSpaceOrNull else { throw .syntax }
            if !channels.contains(rule) { channels.append(rule) }
        case "+", "-":
            try commands.add(
                Array(rule.dropFirst()), allows: rule[0].character == "+", isStored: isStored)
        default: throw .syntax
        }
    }

    func denial(of use: CommandUse, in arguments: some RequestArguments) -> Denial? {
        guard commands.allows(use, in: arguments) else { return .command(use.spec.id) }
        guard !keys.allowsAll else { return nil }
        if use.spec.writesEveryKey, !keys.allowsEveryKey(.write) {
            return .key([UInt8]("*"), index: use.start)
        }
        for key in use.keys(in: arguments) {
            let name = arguments.argument(key.index)
            if !keys.allows(name, .needed(for: key.access)) { return .key(name, index: key.index) }
        }
        if let index = use.keyPatternIndex(in: arguments), !keys.allowsEveryKey(.read) {
            return .pattern(
                arguments.argument(index), index: index,
                isWeight: arguments.keyword(index - 1) == "by")
        }
        return nil
    }
}
