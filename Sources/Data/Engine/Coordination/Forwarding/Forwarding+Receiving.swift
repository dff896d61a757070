internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletRESP
internal import MartletRecords

/// The receiving side of forwarding.
extension Coordination {
    /// Admits a forwarded command at most once, and not after its sender has stopped waiting.
    mutating func receiveForwarded(
        _ id: UInt64, _ consistency: PeerConsistency, _ forwarded: [[UInt8]], link: LinkID,
        _ header: PeerFrameHeader, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (nowNs, origin) = (context.now.monotonicNs, Request.Origin.peer(link, id: id))
        var isNew =
            consistency.sequence == 0
            || forwarding.received.insert(consistency.sequence, link, nowNs: nowNs)
        if injected(.takesTwice) { isNew = true }
        // A duplicate gets no response: a refusal would be taken for one of the original.
        guard isNew else { return }
        var isTooOld = nowNs >= consistency.beginByNs
        if injected(.beginsLate) { isTooOld = false }
        guard consistency.timeoutMs > 0, !isTooOld else { return dropLate(origin, &context) }
        let (database, arguments) = KeyRequest.split(forwarded: forwarded)
        switch Invocation.interpret(arguments: arguments) {
        case .key(let command):
            var request = Request(
                origin: origin, key: ObjectKey(command.key, in: database),
                operation: command.operation,
                consistency: Consistency(consistency, n: context.routing.replicaCount))
            request.unwrap(context.now)
            guard context.confirmation.isFresh, context.accepts(header, about: request.key) else {
                return refuse(request, CoordinationError.topologyChanging, .epoch, &context)
            }
            guard !isLeaving else {
                return refuse(request, CoordinationError.topologyChanging, .leaving, &context)
            }
            if context.isSpaceExhausted, request.operation.kind != .read,
                refuseOnFullDisk(request, &context)
            {
                return
            }
            request.beginByNs = consistency.beginByNs
            if request.beginByNs < .max {
                forwarding.latestBeginNs = max(forwarding.latestBeginNs, request.beginByNs)
            }
            admit(request, &store, &context)
        case .failure(let reply): respond(to: origin, reply, &context)
        case .plan, .session:
            respond(to: origin, .error("ERR a command without a key was forwarded"), &context)
        }
    }

    /// Refuses a forwarded command that would wait for a batch while none is written, so that its
    /// sender tries another replica. A transaction that has begun here can only continue here.
    @inline(never)
    mutating func refuseOnFullDisk(_ request: Request, _ context: inout ShardContext) -> Bool {
        guard Self.canRunElsewhere(request) else { return false }
        refuse(request, CoordinationError.diskFull, .diskFull, &context)
        return true
    }

    static func canRunElsewhere(_ request: Request) -> Bool {
        guard case .peer = request.origin else { return false }
        return request.operation.transactionStep == nil || request.claim != nil
    }
}
