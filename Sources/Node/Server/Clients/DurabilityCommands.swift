internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlatform
internal import MartletRESP
internal import MartletSessions
internal import Synchronization

/// Commands that wait for writes to be replicated or on disk.
struct DurabilityCommands: NodeCommandHandler {
    let session: ClientSession
    let node: NodeServices

    static let handlers: Handlers = [
        .wait: { $0.countReplicas($1) },
        .waitAOF: { $0.syncReplicas($1) },
        .save: { group, _ in group.save(replying: .ok) },
        .backgroundSave: { group, arguments in
            guard [[], ["schedule"]].contains(arguments.dropFirst().map { Keyword($0) }) else {
                return group.answer(.error("ERR syntax error"))
            }
            group.save(replying: .simple("Background saving started"))
        },
        .lastSave: { group, _ in
            group.answer(.integer(Int64(group.node.lastSaveSeconds.load(ordering: .relaxed))))
        },
    ]

    private func save(replying success: Reply) {
        let sequence = deferReply()
        NodeRequest.sync.broadcast(from: desk, node) { replies in
            if let error = replies.first(where: \.isError) { return complete(sequence, error) }
            node.lastSaveSeconds.store(SystemClock.wallMs() / 1000, ordering: .relaxed)
            complete(sequence, success)
        }
    }

    /// The arguments, of which the last is a timeout. Nil after an error reply.
    private func numbers(_ arguments: [[UInt8]]) -> [Int64]? {
        let numbers = arguments.dropFirst().compactMap { Int64(decimal: $0) }
        if numbers.count < arguments.count - 1 {
            answer(.error("ERR value is not an integer or out of range"))
        } else if numbers.last ?? 0 < 0 {
            answer(.error("ERR timeout is negative"))
        } else {
            return numbers
        }
        return nil
    }

    /// All writes of this connection are acknowledged by now, so each is on at least w replicas,
    /// one of which stands for Redis' master.
    private func countReplicas(_ arguments: [[UInt8]]) {
        guard numbers(arguments) != nil else { return }
        answer(.integer(Int64(max(0, session.replicasOfWrites - 1))))
    }

    /// Any member that has not synced may be one of those w.
    private func syncReplicas(_ arguments: [[UInt8]]) {
        guard let numbers = numbers(arguments) else { return }
        guard 0...1 ~= numbers[0] else {
            return answer(.error("ERR value is out of range, value must between 0 and 1"))
        }
        guard numbers[1] >= 0 else {
            return answer(.error("ERR value is out of range, must be positive"))
        }
        let (sequence, memberCount) = (deferReply(), desk.host.topology.members.count)
        NodeRequest.sync.broadcast(from: desk, node) { replies in
            let unsynced = max(0, memberCount - replies.count { $0 == .ok })
            let copies = Int64(max(0, session.replicasOfWrites - unsynced))
            complete(sequence, .array([.integer(min(copies, 1)), .integer(max(copies - 1, 0))]))
        }
    }
}
