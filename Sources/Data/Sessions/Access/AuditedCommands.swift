internal import MartletAccessControl
internal import MartletCommands
internal import MartletRESP

/// Which commands go to the audit log.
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
        return spec.writesEveryKey && id != .dynamoApply
            || spec.flags.contains(.admin) && !exempt.contains(id)
    }

    static func includes(_ command: CommandID, _ arguments: [[UInt8]]) -> Bool {
        if command == .sentinel {
            return arguments.count > 1 && Keyword(arguments[1]) == "failover"
        }
        guard isAudited[Int(command.rawValue)] else { return false }
        return command != .aclLog || arguments.last.map { Keyword($0) } == "reset"
    }

}
