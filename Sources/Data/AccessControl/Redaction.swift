public import MartletCommands
internal import MartletRESP

/// Removes passwords from commands before `MONITOR`, `SLOWLOG` or the audit log show them.
public enum Redaction {
    /// What a name in `CONFIG SET` stands for.
    public enum SettingKind: Sendable { case plain, secret, unknown }

    public static let placeholder = [UInt8]("(redacted)")

    /// Whether the arguments of a command may hold a password.
    public static func applies(to command: CommandID) -> Bool {
        [
            .auth, .hello, .aclSetUser, .aclDryRun, .configSet, .commandGetKeys,
            .commandGetKeysAndFlags,
        ].contains(command)
    }

    /// Replaces every argument that is not known to be harmless, so that a password is also hidden
    /// in a command with a syntax error.
    public static func redact(
        _ words: [[UInt8]], of id: CommandID, settings: ([UInt8]) -> SettingKind = { _ in .unknown }
    ) -> [[UInt8]] {
        func isShown(_ index: Int) -> Bool {
            switch id {
            case .auth: index == 0
            case .hello: isHarmless(inHello: words, at: index)
            case .aclSetUser where index == 2: !words[2].starts(with: ">".utf8)
            case .aclSetUser: index < 2 || User.isPublic(rule: words[index])
            case .aclDryRun: index < 4
            case .commandGetKeys, .commandGetKeysAndFlags: index < 3
            case .configSet where index < 2: true
            case .configSet where index.isMultiple(of: 2): settings(words[index]) != .unknown
            case .configSet: settings(words[index - 1]) == .plain
            default: true
            }
        }
        return words.indices.map { isShown($0) ? words[$0] : placeholder }
    }

    private static func isHarmless(inHello words: [[UInt8]], at index: Int) -> Bool {
        let before = words[..<index].suffix(2).map { Keyword($0) }
        let syntax: [Keyword] = ["2", "3", "auth", "setname"]
        guard !before.contains("auth") else { return false }
        return index == 0 || before.last == "setname" || syntax.contains(Keyword(words[index]))
    }
}
