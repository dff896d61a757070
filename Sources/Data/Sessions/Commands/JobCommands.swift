internal import MartletCommands
internal import MartletRESP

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

    private func run(_ id: CommandID, _ arguments: [[UInt8]]) {
        let command = KeysCommand(
            id: id, arguments: arguments, user: session.user, database: session.options.database)
        let (number, node) = (reserveReply(), desk.node)
        let isWaiting = desk.shared.locks.protect(true)
        node.run(command, isWanted: { isWaiting.withLock { $0 } }) { reply in
            isWaiting.withLock { $0 = false }
            node.answer(number, reply)
        }
        watch(isWaiting)
    }

    private func watch(_ isWaiting: any Protected<Bool>) {
        desk.loop.after(ms: Self.checkMs) {
            if session.state.isGone { isWaiting.withLock { $0 = false } }
            if isWaiting.withLock({ $0 }) { watch(isWaiting) }
        }
    }
}
