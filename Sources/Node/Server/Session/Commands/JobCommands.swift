internal import MartletCommands
internal import MartletPlatform
internal import MartletRESP
internal import Synchronization

/// `DKEYS`. A job whose client disconnects is cancelled.
struct JobCommands: CommandHandler {
    let session: ClientSession

    private static let checkMs: UInt64 = 200

    static let handlers: Handlers = [
        .keysAggregate: { $0.run(.keysAggregate, $1) },
        .keysMapReduce: { $0.run(.keysMapReduce, $1) },
        .keysDelete: { $0.run(.keysDelete, $1) },
        .keysExpire: { $0.run(.keysExpire, $1) },
        .keysJobs: { $0.run(.keysJobs, $1) },
        .keysStatus: { $0.run(.keysStatus, $1) },
        .keysCancel: { $0.run(.keysCancel, $1) },
        .keysHot: { $0.run(.keysHot, $1) },
    ]

    /// Shared with the loop that runs the job.
    private final class Interest: Sendable {
        let isWaiting = Atomic(true)
    }

    private func run(_ id: CommandID, _ arguments: [[UInt8]]) {
        let command = KeysCommand(
            id: id, arguments: arguments, user: session.user, database: session.options.database)
        let (number, node, interest) = (reserveReply(), desk.node, Interest())
        node.run(command, isWanted: { interest.isWaiting.load(ordering: .relaxed) }) { reply in
            interest.isWaiting.store(false, ordering: .relaxed)
            node.answer(number, reply)
        }
        watch(interest)
    }

    private func watch(_ interest: Interest) {
        desk.loop.after(ms: Self.checkMs) {
            if session.state.isGone { interest.isWaiting.store(false, ordering: .relaxed) }
            if interest.isWaiting.load(ordering: .relaxed) { watch(interest) }
        }
    }
}
