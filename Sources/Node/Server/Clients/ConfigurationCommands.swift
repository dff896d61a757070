internal import MartletCommands
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletRESP
internal import MartletSessions
internal import MartletSettings

/// CONFIG: the settings of the running server.
struct ConfigurationCommands: NodeCommandHandler {
    let session: ClientSession
    let node: NodeServices

    static let handlers: Handlers = [
        .configGet: { $0.getConfiguration($1) },
        .configSet: { $0.setConfiguration($1) },
        .configRewrite: { group, _ in group.rewriteConfiguration() },
    ]

    private func getConfiguration(_ arguments: [[UInt8]]) {
        let patterns = arguments.dropFirst(2).map { String(decoding: $0, as: UTF8.self) }
        let found = node.configuration.get(Array(patterns))
        answer(.map(found.flatMap { [.bulk($0.name), .bulk($0.value)] }))
    }

    private func setConfiguration(_ arguments: [[UInt8]]) {
        let words = arguments.dropFirst(2).map { String(decoding: $0, as: UTF8.self) }
        guard words.count.isMultiple(of: 2) else { return answer(.error("ERR syntax error")) }
        for (index, word) in words.enumerated() where !word.utf8.elementsEqual(arguments[index + 2])
        {
            // It would be set to something else than the client has sent.
            let name = words[index & ~1]
            return answer(
                .error(
                    "ERR CONFIG SET failed (possibly related to argument '\(name)') - "
                        + "not valid UTF-8 text"))
        }
        let assignments = stride(from: 0, to: words.count, by: 2).map {
            (name: words[$0], value: words[$0 + 1])
        }
        let events = assignments.first { $0.name.lowercased() == KeyEventSetting.name }
        do throws(ConfigurationError) {
            try refuseNewPassword(in: assignments)
            try node.configuration.set(assignments)
        } catch {
            return answer(.error(Self.describe(error)))
        }
        let names = assignments.map(\.name).joined(separator: " ")
        node.log.info(
            "settings changed", ["client": .text(info.address), "names": .text(names)])
        guard let events else { return answerAfterAllLoops() }
        let number = reserveReply()
        session.holdBack()
        NodeRequest.keyEvents(events.value).broadcast(from: desk, node) { [desk, node] replies in
            if replies[0].isError { return node.answer(number, replies[0]) }
            desk.announcer.announce(answering: number)
        }
    }

    /// A client would take OK to mean that the data is guarded, and the other members stay as they
    /// are.
    private func refuseNewPassword(
        in assignments: [(name: String, value: String)]
    ) throws(ConfigurationError) {
        guard desk.host.topology.activeMembers.count > 1 else { return }
        for (name, value) in assignments {
            guard let setting = Setting.named(name), setting.name == "password",
                value != setting.shown(in: node.configuration.current)
            else { continue }
            throw .conflict(
                name: name.lowercased(),
                reason: "it would change only this node: use 'martletctl config set --all "
                    + "password', or ACL SETUSER, which the cluster stores")
        }
    }

    /// Redis' sentences around ours: tools look for their beginnings.
    private static func describe(_ error: ConfigurationError) -> String {
        let reason: String
        switch error {
        case .unknown(let name, _):
            return "ERR Unknown option or number of arguments for CONFIG SET - '\(name)'"
        case .repeated: reason = "duplicate parameter"
        case .readOnly("databases"): reason = "can't set immutable config"
        case .needsRestart, .readOnly, .redisOnly: reason = "can't set immutable config: \(error)"
        case .invalidValue, .conflict, .malformed, .file, .noFile, .at, .several:
            reason = error.description
        }
        let name = error.name ?? ""
        return "ERR CONFIG SET failed (possibly related to argument '\(name)') - \(reason)"
    }

    /// Replaces the file that the server was started with.
    private func rewriteConfiguration() {
        let store = node.configuration
        guard store.path != nil else {
            return answer(.error("ERR The server is running without a config file"))
        }
        let log = node.log
        answerFromWorker {
            do throws(ConfigurationError) {
                for warning in try store.rewrite() { log.warn(warning, [:]) }
                return .ok
            } catch {
                return .error("ERR Rewriting config file: \(error)")
            }
        }
    }
}
