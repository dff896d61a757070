internal import MartletEngine
internal import MartletMembership
internal import MartletPlatform
internal import MartletRESP

/// What clients' connections need: see `ClientHost`.
extension Shard: ClientHost {
    var clockDefect: String? { dataPlane.clockJudgement.defect }

    func propose(_ change: TopologyChange, done: @escaping @Sendable (String?) -> Void) {
        services.mailboxes[0].send(.call { $0.shard?.control?.propose(change, done: done) })
    }

    /// Only the loop with the control plane can have it done.
    func flush(stamp: UInt64, _ patience: Patience) {
        services.mailboxes[0].send(
            .call { host in
                host.shard?.control?.propose(.flush(stamp: stamp)) { reason in
                    patience.end(reason.map { .error("ERR \($0)") } ?? .ok)
                }
            })
    }
}
