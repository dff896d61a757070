internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlatform
internal import MartletRESP
internal import MartletRecords
internal import MartletSettings

/// What clients' connections need: see `ClientHost`.
extension Shard: ClientHost {
    var clockDefect: String? { dataPlane.clockJudgement.defect }

    func submit(_ request: WaitRequest) {
        let target = services.shard(of: request.key.position)
        guard target != index else { return enqueue(.waitRequested(request)) }
        mail.send(.wait(request), to: target)
    }

    func follow(_ interest: FeedInterest) { apply(.feedChanged(interest)) }

    func nextTransactionID() -> TransactionID { transactions.janitor.nextID() }

    func note(_ aftermath: Transaction.Aftermath) { transactions.janitor.note(aftermath) }

    /// Brings a notice to its session, wherever that lives.
    func notify(_ notice: WaitNotice) {
        let target = RequestNumber(rawValue: notice.waiter).loop
        guard target != index else { return clients.notify(notice) }
        mail.send(.waitNotice(notice), to: target)
    }

    func askMembers(_ words: [[UInt8]], done: @escaping (MemberReplies) -> Void) {
        let timeoutMs = UInt64(configuration.requestTimeoutMs)
        var (result, missing) = (MemberReplies(), 0)
        for node in topology.members.lazy.map(\.number) where node != number && canReach(node) {
            let isSent = call(node, words, timeoutMs: timeoutMs) { reply in
                if let reply { result.replies.append(reply) } else { result.isComplete = false }
                missing -= 1
                if missing == 0 { done(result) }
            }
            if isSent {
                missing += 1
            } else {
                (result.isComplete, result.isOverloaded) = (false, true)
            }
        }
        if missing == 0 { done(result) }
    }

    func propose(_ change: TopologyChange, done: @escaping @Sendable (String?) -> Void) {
        services.mailboxes[0].send(.call { $0.shard?.control?.propose(change, done: done) })
    }

    /// Only the loop with the control plane can have it done.
    func flush(stamp: UInt64, _ patience: Patience) {
        services.mailboxes[0].send(
            .call { host in
                host.shard?.control?.propose(.flush(stamp: stamp)) { reason in
                    // A leader also refuses a flush that it has made, if a member does not confirm.
                    patience.end(reason.map { .error("ERR", .unknown, $0) } ?? .ok)
                }
            })
    }
}
