internal import MartletAccessControl
internal import MartletCommands
internal import MartletLogging
internal import MartletRESP
internal import MartletSettings

/// Which commands go to the audit log, and how they are shown there.
enum AuditedCommands {
    /// Administrative commands that change nothing beyond their connection. Monitoring tools send
    /// them every few seconds.
    private static let exempt: Set<CommandID> = [
        .aclList, .aclUsers, .aclGetUser, .aclDryRun, .clientList, .clientNoEvict, .clusterReplicas,
        .clusterSlaves, .configGet, .latencyLatest, .latencyHistory, .latencyDoctor, .latencyGraph,
        .latencyHistogram, .moduleList, .slowlogGet, .slowlogLen,
    ]

    /// Indexed by `CommandID`: every other administrative command, and the flushes.
    private static let isAudited: [Bool] = CommandID.allCases.map { id in
        let spec = CommandTable.spec(id)
        return spec.writesEveryKey || spec.flags.contains(.admin) && !exempt.contains(id)
    }

    static func includes(_ command: CommandID, _ arguments: [[UInt8]]) -> Bool {
        guard isAudited[Int(command.rawValue)] else { return false }
        return command != .aclLog || arguments.last.map { Keyword($0) } == "reset"
    }

    /// The arguments after the command's name, without passwords.
    static func describe(_ arguments: [[UInt8]], of command: CommandID) -> LogValue {
        let shown = Redaction.redact(arguments, of: command) { name in
            Setting.named(String(decoding: name, as: UTF8.self))
                .map { $0.isSecret ? .secret : .plain } ?? .unknown
        }
        let nameCount = CommandTable.spec(command).name.split(separator: "|").count
        return .bytes(Array(shown.dropFirst(nameCount).joined(separator: [0x20])), countMax: 960)
    }
}
