internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPlatform
internal import MartletRESP
internal import MartletSessions
internal import MartletSettings

/// What tools ask of every Redis.
struct ToolCommands: NodeCommandHandler {
    let session: ClientSession
    let node: NodeServices

    static let handlers: Handlers = [
        .memoryStats: { group, _ in group.report(.memory) },
        .memoryDoctor: { group, _ in group.answer(.verbatim(Array(memoryAdvice.utf8))) },
        .memoryPurge: { group, _ in
            group.answerFromWorker {
                ProcessFacts.returnFreeMemory()
                return .ok
            }
        },
        .moduleList: { group, _ in group.answer(.modules) },
        .shutdown: { $0.shutDown($1) },
    ]

    // MARK: SHUTDOWN

    /// Asks the node to stop; there is no reply but the end of the connection. What to save is no
    /// question here: all that was acknowledged is in the log already.
    private func shutDown(_ arguments: [[UInt8]]) {
        var isAbort = false
        var saves: Bool?
        for word in arguments.dropFirst() {
            switch Keyword(word) {
            case "save" where saves == nil: saves = true
            case "nosave" where saves == nil: saves = false
            case "now", "force": break
            case "abort" where arguments.count == 2: isAbort = true
            default: return answer(.error("ERR syntax error"))
            }
        }
        guard !isAbort else { return answer(.error("ERR No shutdown in progress.")) }
        node.log.info("a client requested shutdown", ["client": .text(info.address)])
        session.awaitExit()
        node.requestStop()
    }

    // MARK: MEMORY

    private static let memoryAdvice =
        "'memory' limits the caches and memtables, and 'client-memory' limits the client "
        + "buffers. INFO memory shows the current usage.\n"

}
