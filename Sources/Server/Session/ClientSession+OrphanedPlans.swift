internal import MartletCommands
internal import MartletLogging
internal import MartletRESP

/// Finishes the commands that must not stop halfway, such as `LMOVE`, after the client has gone.
extension ClientSession {
    /// Takes a reply that no pending command waits for.
    func completeOrphanedPart(_ sequence: UInt32, _ reply: Reply) {
        guard
            let progress = orphanedPlans.first(where: {
                Int(sequence &- $0.firstSequence) < $0.replies.count
            })
        else { return }
        progress.noteReply(reply, sequence)
        guard progress.missing == 0 else { return }
        let step = progress.plan.advance(replies: progress.endStage())
        if case .requests(let requests) = step {
            progress.beginStage(requests, firstSequence: pending.takeSequences(requests.count))
            while let next = progress.beginNext(underWayMax: .max) {
                submit(next.request, next.sequence)
            }
            return
        }
        orphanedPlans.removeAll { $0 === progress }
        if case .finished(let reply) = step, let error = reply.errorLine, error.outcome != .notDone
        {
            desk.node.log.warn(
                "a multi-key write failed after its client had disconnected",
                ["client": .text(info.address), "error": .text(error.text)])
        }
    }
}
