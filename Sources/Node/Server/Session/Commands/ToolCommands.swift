internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlatform
internal import MartletRESP
internal import MartletSettings

/// What tools ask of every Redis: the answers of a server that has no modules.
struct ToolCommands: CommandHandler {
    let session: ClientSession

    static let handlers: Handlers = [
        .memoryStats: { group, _ in group.report(.memory) },
        .memoryDoctor: { group, _ in group.answer(.verbatim(Array(memoryAdvice.utf8))) },
        .memoryPurge: { group, _ in
            group.answerFromWorker {
                ProcessFacts.returnFreeMemory()
                return .ok
            }
        },
        .moduleList: { group, _ in group.answer(.array([])) },
        .role: { group, _ in group.answer(.array([.bulk("master"), .integer(0), .array([])])) },
        .wait: { $0.countReplicas($1) },
        .lastSave: { group, _ in
            group.answer(.integer(Int64(group.desk.node.startedAt.wallMs / 1000)))
        },
    ]

    // MARK: MEMORY

    private static let memoryAdvice =
        "'memory' bounds what is cached and what waits to be written to the disk, 'client-memory' "
        + "what clients make the node hold: INFO memory shows how much that is.\n"

    // MARK: WAIT

    /// All writes of this connection are acknowledged by now, so each is on w replicas at least,
    /// one of which stands for Redis' master. More are told of them anyway, and nobody would know
    /// sooner by waiting.
    private func countReplicas(_ arguments: [[UInt8]]) {
        guard Int64(decimal: arguments[1]) != nil, let timeoutMs = Int64(decimal: arguments[2])
        else { return answer(.error("ERR value is not an integer or out of range")) }
        guard timeoutMs >= 0 else { return answer(.error("ERR timeout is negative")) }
        answer(.integer(Int64(desk.rules.replicasOfWrites(consistency) - 1)))
    }
}
