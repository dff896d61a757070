internal import MartletCommands
internal import MartletRESP

/// A set of permissions: commands, and the keys and channels that they may be used on. A command
/// is allowed if one selector of its user allows it, all its keys and all its channels.
struct Selector: Sendable {
    private static let allChannels = [UInt8]("&*")

    private(set) var commands = CommandRules(allowsAll: false)
    private(set) var keys = KeyPatterns()
    /// Each begins with `&`.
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
        case "alldbs": return
        case let word where word == "resetdbs" || word.hasPrefix("db="): throw .databaseRule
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

    /// As in Redis, a pattern is allowed only by a rule that has the same text, or by `&*`.
    func allows(channel name: [UInt8], isPattern: Bool) -> Bool {
        channels == [Self.allChannels]
            || channels.lazy.map { Array($0.dropFirst()) }.contains {
                isPattern ? $0 == name : Glob($0).matches(name)
            }
    }

    func denial(of use: CommandUse, in arguments: some RequestArguments) -> Denial? {
        guard commands.allows(use, in: arguments) else { return .command(use.spec.id) }
        if let spec = use.spec.channels {
            for place in spec.checkedIndices(argumentCount: arguments.argumentCount - use.start) {
                let name = arguments.argument(use.start + place)
                guard !allows(channel: name, isPattern: spec.kind == .pattern) else { continue }
                return .channel(name, index: use.start + place)
            }
        }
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
