internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletReplication

/// An overwrite that has to supersede what its coordinator did not know.
///
/// With w > n/2, every earlier acknowledged write is on one of the replicas that acknowledge an
/// overwrite, and they report what it has not superseded. The coordinator merges the reports, ranks
/// its value above theirs, removes the rest by one more event, and replies when w replicas have
/// that. This happens only if two coordinators write at once, or one has missed a write.
struct IncompleteOverwrite: Sendable {
    /// How long to wait for the replica that can tell whether a reported value was acknowledged
    /// first: many round trips, but hardly noticeable. After that the overwrite counts as later.
    static let reportWaitNs: UInt64 = 50_000_000

    let round: WriteRound
    let rest: Overwrite.Rest
    /// False for a deletion.
    let leavesValue: Bool

    /// Stores that event, and returns its round; nil if it is too late, or the store refuses.
    func supersede(
        _ handle: CacheHandle, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> WriteRound? {
        // After a stall, the client may have gone on, and the reports may show its later writes.
        guard context.now.monotonicNs < min(round.deadlineNs, round.replay?.beginByNs ?? .max)
        else { return nil }
        for report in round.reports {
            let delta = Delta(head: report.object, headRecord: report.record)
            guard store.merge(delta, into: handle, .fetched, &context) == nil else { return nil }
        }
        context.counters.coverings += 1
        // There is always one event: it carries the new ranking to w replicas.
        let seen = lift(handle, &store).sighting
        let (record, _) = store.apply(.dynamo(value: nil, seen: seen), to: handle, &context)
        guard !record.isEmpty else { return nil }
        var (quorum, recipients) = (round.quorum, round.recipients)
        quorum.restart()
        recipients.handle = nil
        return WriteRound(
            quorum: quorum, replicas: round.replicas, recipients: recipients, key: round.key,
            record: record, deadlineNs: context.atLeastATick(round.deadlineNs),
            stallMs: round.stallMs, silenceMs: round.silenceMs, wantsReports: false,
            sequence: round.sequence, replay: round.replay, usesReserve: round.usesReserve,
            regionQuorum: round.regionQuorum)
    }

    /// It is stored, but it is unknown whether clients will see it.
    func fail(_ replies: inout Replies, _ context: inout ShardContext) {
        context.counters.quorumFailures += 1
        for origin in round.recipients.origins {
            replies.respond(to: origin, CoordinationError.notSuperseded, &context)
        }
    }

    /// Ranks its value above the reported ones, and returns what must still be removed.
    private func lift(_ handle: CacheHandle, _ store: inout ReplicaStore) -> Overwrite.Rest {
        var rest = rest
        if injected(.coversSuccessors) { return rest }
        store.lift(above: &rest, leavesValue: leavesValue, handle: handle)
        return rest
    }
}
