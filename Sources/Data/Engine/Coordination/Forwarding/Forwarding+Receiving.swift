internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// A `forward` message, with its sender.
struct ForwardedCommand {
    let id: UInt64
    let consistency: PeerConsistency
    let arguments: [[UInt8]]
    let node: NodeNumber
    let link: LinkID
}

/// The receiving side of forwarding.
extension Forwarding {
    /// Returns a forwarded command at most once, and not after its sender has stopped waiting.
    @inline(__always)
    mutating func receive(
        _ message: ForwardedCommand, _ header: PeerFrameHeader, _ conditions: NodeConditions,
        _ replies: inout Replies,
        _ context: inout ShardContext
    ) -> Request? {
        let (id, consistency, link) = (message.id, message.consistency, message.link)
        let (nowNs, origin) = (context.now.monotonicNs, Request.Origin.peer(link, id: id))
        var isNew =
            consistency.sequence == 0 || received.insert(consistency.sequence, link, nowNs: nowNs)
        if injected(.takesTwice) { isNew = true }
        // A duplicate gets no response: a refusal would be taken for one of the original.
        guard isNew else { return nil }
        var isTooOld = nowNs >= consistency.beginByNs
        if injected(.beginsLate) { isTooOld = false }
        guard consistency.timeoutMs > 0, !isTooOld else {
            replies.dropLate(origin, &context)
            return nil
        }
        let (database, arguments) = KeyRequest.split(forwarded: message.arguments)
        switch Invocation.interpret(arguments: arguments) {
        case .key(let command):
            var request = Request(
                origin: origin, key: ObjectKey(command.key, in: database),
                operation: command.operation,
                consistency: Consistency(consistency, n: context.routing.replicaCount))
            request.consistency.leavesUseUnchanged = id & ForwardRequest.noTouch != 0
            request.consistency.setWait(
                ms: request.consistency.timeoutMs, like: context.settings.usualWait)
            request.unwrap()
            guard context.confirmation.isFresh, context.accepts(header, about: request.key) else {
                replies.refuse(request, CoordinationError.topologyChanging, .epoch, &context)
                return nil
            }
            guard !conditions.isLeaving else {
                replies.refuse(request, CoordinationError.topologyChanging, .leaving, &context)
                return nil
            }
            if context.space.holdsBatches, request.operation.kind != .read,
                replies.refuseOnFullDisk(request, &context)
            {
                return nil
            }
            request.beginByNs = consistency.beginByNs
            guard consistency.receiptWindowMs == 0 else {
                replies.refuse(request, CoordinationError.topologyChanging, .noReceipt, &context)
                return nil
            }
            request.ticket = consistency.ticket
            if request.beginByNs < .max {
                latestBeginNs = max(latestBeginNs, request.beginByNs)
            }
            return request
        case .failure(let reply): replies.respond(to: origin, reply, &context)
        case .session(.forwardedBlock, _) where conditions.isLeaving:
            context.refuse(id, .leaving, link)
        case .session(.forwardedBlock, let words):
            context.effects.append(.runForwardedBlock(words, in: database, for: origin))
        case .plan, .session:
            replies.respond(
                to: origin, .error("ERR a command without a key was forwarded"), &context)
        }
        return nil
    }
}
