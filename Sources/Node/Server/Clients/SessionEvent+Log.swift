internal import MartletAccessControl
internal import MartletAdmin
internal import MartletCommands
internal import MartletLogging
internal import MartletScriptInterface
internal import MartletSessions
internal import MartletSettings

extension SessionEvent {
    /// Writes the event to the log or to the audit log.
    func write(for session: ClientSession, _ node: NodeServices) {
        let (log, address) = (node.log, session.info.address)
        let client = LogValue.text(address)
        func audit(_ event: AuditLog.Event, user: [UInt8]? = nil, _ fields: LogFields) {
            node.access.audit.record(
                event, user: user ?? session.user.name, client: address, fields)
        }
        switch self {
        case .protocolError: log.debug("protocol error", ["client": client])
        case .spokeHTTP:
            log.warn("closed a connection that speaks HTTP on the client port", ["client": client])
        case .spokePeerProtocol:
            log.warn(
                "a node connected to the client port instead of 'peer-listen'", ["address": client])
        case .closedIdle: log.info("closed an idle client", ["client": client])
        case .closedPlaintext: log.info("closing a plaintext client", ["client": client])
        case .closedDuringCut:
            log.info("closing a client: this node is cut off from its peers", ["client": client])
        case .closedUnread(let bytes):
            log.warn(
                "closed a client that does not read its replies",
                ["client": client, "queued_bytes": .integer(bytes)])
        case .closedSlowMonitor:
            log.warn(
                "closed a monitor: commands arrive faster than they can be shown",
                ["client": client])
        case .closedSlowSubscriber:
            log.warn(
                "closed a subscriber: messages arrive faster than they can be delivered",
                ["client": client])
        case .closedAfterGap:
            log.warn(
                "closed a subscriber: messages for it could not reach this node", ["client": client]
            )
        case .evicted(let bytes):
            log.warn(
                "closed the client with the largest buffers: client-memory exceeded",
                [
                    "client": client, "held_bytes": .integer(bytes),
                    "all_bytes": .integer(node.clients.bufferedBytes),
                ])
        case .closedInsideReply:
            log.warn(
                "closed a client: the rest of a streamed reply cannot be read", ["client": client])
        case .notAtomic(let reason):
            log.info(
                "a command or MULTI block on ordered keys cannot be atomic: trying it key by key",
                ["client": client, "reason": .text(reason)])
        case .orphanFailed(let error):
            log.warn(
                "a multi-key write failed after its client had disconnected",
                ["client": client, "error": .text(error)])
        case .scriptLogged(.warning, let text):
            log.warn("a script logged a warning", ["text": .text(text)])
        case .scriptLogged(let level, let text):
            log.log(
                level == .notice ? .info : .debug, "a script logged a message",
                ["text": .text(text)])
        case .flushed(let database, let isComplete):
            let extent = isComplete ? "all" : "some"
            node.events.record(
                .flush,
                "FLUSHDB at node \(node.events.node) deleted \(extent) keys of database \(database)"
            )
        case .administered(let id, let arguments):
            audit(
                .command,
                [
                    "command": .text(CommandTable.spec(id).name),
                    "arguments": Self.describe(arguments, of: id),
                ])
        case .administrationFailed(let id, let code):
            audit(
                .commandFailed,
                ["command": .text(CommandTable.spec(id).name), "error": .text(code)])
        case .denied(let denial):
            audit(.denied, ["reason": .text(denial.reason), "object": .bytes(denial.object)])
        case .loginFailed(let name, let isThrottled):
            audit(.loginFailed, user: name, ["protocol": "resp", "throttled": .bool(isThrottled)])
            log.warn("a client gave a wrong password", ["client": client])
        }
    }

    /// The arguments after the command's name, without passwords.
    private static func describe(_ arguments: [[UInt8]], of command: CommandID) -> LogValue {
        let shown = Redaction.redact(arguments, of: command) { name in
            Setting.named(String(decoding: name, as: UTF8.self))
                .map { $0.isSecret ? .secret : .plain } ?? .unknown
        }
        let nameCount = CommandTable.spec(command).name.split(separator: "|").count
        return .bytes(Array(shown.dropFirst(nameCount).joined(separator: [0x20])), countMax: 960)
    }
}
