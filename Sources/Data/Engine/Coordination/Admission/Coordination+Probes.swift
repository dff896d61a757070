internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// Drives `FailedWrites`. In this file nil `replicas` stand for a linearizable key.
extension Coordination {
    @inline(never)
    mutating func noteFailedWrite(_ id: UInt64, _ now: Now) {
        guard let round = writes.rounds[id], round.isPartial else { return }
        failedWrites.noteFailure(
            of: FailedWrites.subject(round.key.position, round.quorum.requirement),
            nowNs: now.monotonicNs)
    }

    /// Nil if the command need not wait for a probe.
    @inline(never)
    mutating func probeQuorum(
        before command: PendingCommand, _ handle: CacheHandle, _ replicas: ReplicaSet?,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Step? {
        let (request, nowMs) = (command.request, context.now.wallMs)
        guard request.operation.kind == .readModifyWrite, request.claim?.mayWrite != false,
            !request.operation.isReinsertion,
            !context.isSpaceExhausted, let subject = Self.subject(of: request, replicas),
            let state = failedWrites[subject],
            store.withObject(handle, { $0.needsCollections && !$0.isExpired(nowMs: nowMs) })
        else { return nil }
        if case .confirmed = state { return nil }
        if rejectIfBusy(request, &context) { return .done }
        if state == .failed(command: command.sequence) {
            rejectForQuorum(request.origin, CoordinationError.stillFailing, &context)
            return .done
        }
        // A probe would take the dots that an open branch has reserved.
        guard case .failed = state, !branches.contains(request.key), !isFull else {
            return .wait(.retry)
        }
        var probe = command
        probe.request.origin = .probe(subject: subject)
        guard let replicas else {
            failedWrites.beginProbe(
                of: subject, for: command.sequence, nowNs: context.now.monotonicNs)
            let partition = context.routing.partition(of: request.key)
            let pending = logs.all[partition.index].state?.pending[request.key]
            var staged = store.privateCopy(of: handle, as: pending?.object)
            logs.stage(.probe, in: &staged, nowMs: nowMs, &context)
            let index = logs.log(staged, partition, &store, &context) ?? 0
            hold(.ok, to: probe, until: index, isWrite: true, partition, &context)
            return .wait(.retry)
        }
        return sendProbe(probe, of: subject, handle, replicas, &store, &context)
            ? .wait(.retry) : nil
    }

    /// Returns false if a probe cannot tell more than `WriteOutlook` does.
    private mutating func sendProbe(
        _ probe: PendingCommand, of subject: UInt64, _ handle: CacheHandle, _ replicas: ReplicaSet,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        var needs = WriteNeeds(.probe, of: probe.request.operation)
        // It takes the path of a pop, also on a single node.
        needs.consumes = true
        let size = store.withObject(handle) { $0.payloadSize }
        guard
            WriteOutlook(probe.request, needs, size: size, replicas, &context).unreachableError
                == nil,
            WriteOutlook.hasSpace(for: probe.request, needs, size: size, &context)
        else { return false }
        failedWrites.beginProbe(of: subject, for: probe.sequence, nowNs: context.now.monotonicNs)
        context.counters.writes += 1
        let (record, _) = store.apply(.probe, to: handle, &context)
        send(
            record, .ok, for: probe, isOverwrite: false, needs, size: size, handle, replicas,
            context.routing.unreachedPlaces(of: replicas), &store, &context)
        return true
    }

    /// Rejects a write that consumes elements, unless a probe has shown that it can succeed.
    mutating func rejectAfterFailure(
        _ command: PendingCommand, _ replicas: ReplicaSet?, _ context: inout ShardContext
    ) -> Bool {
        guard !failedWrites.isEmpty, let subject = Self.subject(of: command.request, replicas),
            !failedWrites.admit(
                subject, arrivedNs: command.arrivedNs,
                deadlineNs: context.atLeastATick(command.deadlineNs), nowNs: context.now.monotonicNs
            )
        else { return false }
        rejectForQuorum(command.request.origin, CoordinationError.stillFailing, &context)
        return true
    }

    mutating func awaitsProbe(_ request: Request, _ context: inout ShardContext) -> Bool {
        let isLogged = context.routing.access(to: request.key).isLogged
        return Self.subject(of: request, isLogged ? nil : context.routing.replicas(of: request.key))
            .flatMap { failedWrites[$0] } != nil
    }

    /// Nil for decisions, which are idempotent, and at a fallback, which pops nothing.
    private static func subject(of request: Request, _ replicas: ReplicaSet?) -> UInt64? {
        guard request.key.database != .system, replicas?.isHeldHere != false else { return nil }
        return FailedWrites.subject(
            request.key.position, replicas.map { request.writeRequirement(among: $0.primaries) })
    }
}
