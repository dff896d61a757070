internal import MartletCommands
internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletReplication

/// The replies to the commands of a write round.
extension Replies {
    @inline(__always)
    mutating func acknowledge(
        _ recipients: WriteRound.Recipients, after hold: Hold = .none, _ context: inout ShardContext
    ) {
        respond(to: recipients.origin, recipients.reply, after: hold, &context)
        if case .probe = recipients.origin { notices.post(.wake(.retry), &context) }
        for one in recipients.attached {
            respond(to: one.command.request.origin, one.reply, after: hold, &context)
        }
    }

    /// - Parameter subject: see `WriteRound.failureSubject`.
    mutating func reject(
        _ recipients: WriteRound.Recipients, _ shortfall: WriteQuorum.Shortfall,
        of subject: UInt64?,
        _ context: inout ShardContext
    ) {
        if let subject { failedWrites.noteFailure(of: subject, nowNs: context.now.monotonicNs) }
        let attached = recipients.attached.map(\.command).map {
            ($0.request.origin, $0.arrivedNs, $0.request.operation.kind != .read)
        }
        for (origin, arrivedNs, mayHaveRun) in [(recipients.origin, recipients.arrivedNs, true)]
            + attached
        {
            let reply = CoordinationError.noQuorum(
                shortfall.stored, of: shortfall.required,
                arePrimaries: shortfall.kind == .primaries,
                ns: context.now.monotonicNs - arrivedNs, mayHaveRun: mayHaveRun)
            rejectForQuorum(origin, reply, &context)
        }
    }

    /// Rejects a command that no majority has confirmed.
    mutating func rejectWithoutMajority(
        _ command: PendingCommand, _ replicas: ReplicaSet, mayHaveRun: Bool,
        _ context: inout ShardContext
    ) {
        let wanted = command.request.consistency.withMajorities(of: replicas)
        let error = CoordinationError.noQuorum(
            replicas.isHeldHere ? 1 : 0, of: max(2, wanted.bounded(by: replicas.primaries).w),
            arePrimaries: false,
            ns: context.now.monotonicNs - command.arrivedNs, mayHaveRun: mayHaveRun)
        rejectForQuorum(command.request.origin, error, &context)
    }

    /// Rejects a write that has no record: it is too large, or a page is corrupt.
    mutating func rejectUnstored(
        _ origin: Request.Origin, isCorrupt: Bool, _ context: inout ShardContext
    ) {
        let error =
            isCorrupt
            ? CoordinationError.unreadable : CoordinationError.recordTooLarge(context.settings)
        respond(to: origin, error, &context)
    }

    /// The request's write would have no receipt, so its sender has to do without its ticket.
    mutating func refuseTicket(of request: Request, _ context: inout ShardContext) {
        refuse(request, CoordinationError.topologyChanging, .noReceipt, &context)
    }

    /// A flush has dropped the command's write, and it runs again.
    mutating func noteRepeated(_ origin: Request.Origin) {
        unansweredChanges[origin] = nil
        repeated.insert(origin)
    }

    /// Returns false after rejecting a command whose proposal would fail.
    @inline(__always)
    mutating func mayPropose(
        _ command: PendingCommand, _ needs: WriteNeeds, size: Int, _ replicas: ReplicaSet,
        _ context: inout ShardContext
    ) -> Bool {
        if context.space.holdsBatches, refuseOnFullDisk(command.request, &context) { return false }
        let unreached = context.routing.unreachedPlaces(of: replicas)
        if unreached.isEmpty, replicas.remote == nil, failedWrites.isEmpty {
            return !rejectIfTooLate(command.request, &context)
        }
        var command = command
        command.request.consistency = command.request.consistency.withMajorities(of: replicas)
        return !rejectWrite(command.request, needs, size: size, replicas, unreached, &context)
            && !(needs.consumes && rejectAfterFailure(command, replicas, &context))
    }
}
