internal import MartletCommands
internal import MartletRESP

/// Finishes the commands that must not stop halfway, such as `LMOVE`, after the client has gone.
extension ClientSession {
    /// Takes a reply that no pending command waits for.
    func completeOrphanedPart(_ sequence: UInt32, _ reply: Reply) {
        guard
            let progress = orphanedPlans.first(where: {
                Int(sequence &- $0.firstSequence) < $0.replies.count
            })
        else { return continuePipeline() }
        progress.noteReply(reply, sequence, sizeMax: desk.stageBytesMax)
        if progress.missing == 0 { advanceOrphan(progress, progress.endStage()) }
    }

    func advanceOrphan(_ progress: PendingReplies.PlanProgress, _ replies: [Reply]) {
        switch progress.plan.advance(replies: replies) {
        case .requests(let requests):
            progress.beginStage(requests, firstSequence: pending.takeSequences(requests.count))
            beginPart(of: progress)
        case .later: rest(progress, nil)
        case .finished(let reply):
            orphanedPlans.removeAll { $0 === progress }
            noteUnheard(reply)
        }
    }

    func noteUnheard(_ reply: Reply) {
        guard let error = reply.errorLine, error.outcome != .notDone else { return }
        record(.orphanFailed(error: error.text))
    }

    /// Whether requests may still carry its number.
    var hasOrphans: Bool {
        !orphanedPlans.isEmpty || transaction.inFlightCount > 0 || pipeline.isActive
    }
}
