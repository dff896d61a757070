internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// Checks that answer a command if it must not be carried out.
extension Replies {
    /// Rejects a recovery for which this node cannot take the locks of a majority.
    @inline(never)
    mutating func rejectRecovery(
        _ request: Request, _ replicas: ReplicaSet, _ context: inout ShardContext
    ) -> Bool {
        guard !context.usesMajorities(replicas) else { return false }
        if replicas.isHeldHere, !replicas.canLock {
            respond(to: request.origin, .array([CoordinationError.abandoned]), &context)
        } else {
            rejectForQuorum(request.origin, CoordinationError.noMajority, &context)
        }
        return true
    }

    /// Rejects a write whose forwarder has stopped waiting, or which cannot reach its quorum.
    @inline(__always)
    mutating func rejectWrite(
        _ request: Request, _ needs: WriteNeeds, size: Int, _ replicas: ReplicaSet,
        _ unreached: PlaceSet,
        _ context: inout ShardContext
    ) -> Bool {
        if rejectIfTooLate(request, &context) { return true }
        guard !unreached.isEmpty || request.lacksRegion(of: replicas, context),
            let reply = WriteOutlook(request, needs, size: size, replicas, &context)
                .unreachableError
        else { return false }
        rejectForQuorum(request.origin, reply, &context)
        return true
    }

    /// Rejects a write that the node which has forwarded it may have given up.
    @inline(__always)
    mutating func rejectIfTooLate(_ request: Request, _ context: inout ShardContext) -> Bool {
        if injected(.beginsLate) { return false }
        guard context.now.monotonicNs >= request.beginByNs else { return false }
        switch request.origin {
        case .peer: dropLate(request.origin, &context)
        case .client, .probe, .eviction, .recovery: return false
        }
        return true
    }

    /// Answers a client whose key is unreadable here from other replicas' copies, if they suffice.
    ///
    /// - Parameter object: the merge of the `copies`.
    mutating func answerUnreadable(
        _ request: Request, from object: Object, copies: Int, _ context: inout ShardContext
    ) {
        let isRead = request.operation.kind == .read
        let replicas = context.routing.replicas(of: request.key)
        let bounded = request.consistency.bounded(by: replicas.primaries)
        var shown = CacheEntry(key: request.key, object: object)
        if isRead, copies >= max(bounded.r, bounded.pr),
            case .reply(let reply, let isFound) = Evaluator.evaluate(request, on: &shown, &context)
        {
            context.counters.reads += 1
            context.counters.noteLookup(isFound: isFound)
            return respond(to: request.origin, reply, &context)
        }
        let required = isRead ? bounded.r : bounded.w
        let (code, reason) =
            copies < required
            ? ("NOQUORUM", "\(copies) of \(required) replicas answered")
            : ("TRYAGAIN", "too few replicas answered")
        let text = reason + ": this node's copy cannot be read"
        rejectForQuorum(request.origin, .error(code, .notDone, text), &context)
    }

    /// Refuses a forwarded command that would wait for a batch while none is written, so that its
    /// sender tries another replica. A transaction that has begun here can only continue here.
    @inline(never)
    mutating func refuseOnFullDisk(_ request: Request, _ context: inout ShardContext) -> Bool {
        guard request.canRunElsewhere else { return false }
        refuse(request, CoordinationError.diskFull, .diskFull, &context)
        return true
    }

    /// Rejects a write that consumes elements, unless a probe has shown that it can succeed.
    ///
    /// - Parameter replicas: nil for a linearizable key.
    mutating func rejectAfterFailure(
        _ command: PendingCommand, _ replicas: ReplicaSet?, _ context: inout ShardContext
    ) -> Bool {
        guard !failedWrites.isEmpty,
            let subject = FailedWrites.subject(of: command.request, replicas),
            !failedWrites.admit(
                subject, arrivedNs: command.arrivedNs,
                deadlineNs: context.atLeastATick(command.deadlineNs), nowNs: context.now.monotonicNs
            )
        else { return false }
        rejectForQuorum(command.request.origin, CoordinationError.stillFailing, &context)
        return true
    }

    /// Rejects a command whose round has failed.
    ///
    /// - Parameter shortfall: nil if no round has served the command.
    mutating func rejectRead(
        _ command: PendingCommand, _ shortfall: ReadQuorum.Shortfall?, _ replicas: ReplicaSet,
        _ context: inout ShardContext
    ) {
        var consistency = command.request.consistency
        if command.needsLock(replicas), command.request.locksMajority(of: replicas, context) {
            consistency = consistency.withMajorities(of: replicas)
        }
        let bounded = consistency.bounded(by: replicas.primaries)
        let shortfall =
            shortfall
            ?? ReadQuorum.Shortfall(
                unaskedOf: bounded.r, pr: bounded.pr, isPrimary: replicas.isHeldHere)
        let arePrimaries = shortfall.kind == .primaries
        // The round may have been for another command, which needs more replicas.
        let required = min(shortfall.required, arePrimaries ? bounded.pr : bounded.r)
        // With enough responses, a primary has waited for a lock, and a fallback for a response
        // that knows the key.
        let reply =
            shortfall.answered >= required
            ? replicas.isHeldHere ? CoordinationError.lockTimeout : CoordinationError.unknownKey
            : CoordinationError.noQuorum(
                shortfall.answered, of: required, arePrimaries: arePrimaries,
                ns: context.now.monotonicNs - command.arrivedNs,
                mayHaveRun: command.request.operation.kind != .read
                    && !context.usesMajorities(replicas))
        rejectForQuorum(command.request.origin, reply, &context)
    }

    /// Rejects a command for which no majority is left to lock.
    mutating func rejectUnlocked(
        _ command: PendingCommand, _ replicas: ReplicaSet, _ context: inout ShardContext
    ) {
        let required = max(
            replicas.primaries / 2 + 1, 2,
            command.request.consistency.bounded(by: replicas.primaries).r)
        let peers = context.routing.peers(in: replicas, asFitAs: .stalled).subtracting(
            command.lock.avoided)
        let error = CoordinationError.unreachable(
            min(1 + peers.count(below: replicas.primaries), required - 1), of: required,
            arePrimaries: false)
        rejectForQuorum(command.request.origin, error, &context)
    }
    /// Returns false after refusing a `begin` whose transaction holds too much memory.
    mutating func admitValue(
        of size: Int, isSpilled: Bool, _ request: Request, _ context: inout ShardContext
    ) -> Bool {
        guard size >= BranchBudget.countedSizeMin, let id = request.claim?.id else {
            return true
        }
        let limit = max(
            BranchBudget.limit(valueSizeMax: context.settings.valueSizeMax),
            context.settings.cacheBytesMax)
        let isAdmitted = context.branchBudget.admit(
            isSpilled ? min(size, BranchBudget.collectionSizeMax) : size, at: request.key.position,
            for: id, limit: limit, nowNs: context.now.monotonicNs)
        if !isAdmitted { respond(to: request.origin, TransactionStep.tooLarge, &context) }
        return isAdmitted
    }
}
