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
        else { return }
        progress.noteReply(reply, sequence, sizeMax: stageBytesMax)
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
            noteFinished(progress.plan)
            // A script's error is its own, or says that it was aborted.
            if let script { return script.finish(reply) {} }
            guard let error = reply.errorLine, error.outcome != .notDone else { return }
            record(.orphanFailed(error: error.text))
        }
    }
}
