internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletPlacement

/// Routing peers' messages.
extension DataPlane {
    mutating func receive(
        _ message: PeerMessage, from node: NodeNumber, link: LinkID, _ header: PeerFrameHeader
    ) {
        guard !coordination.isDuplicate(message, link: link, context.now) else { return }
        receiveOnce(message, from: node, link: link, header)
    }

    mutating func receiveOnce(
        _ message: PeerMessage, from node: NodeNumber, link: LinkID, _ header: PeerFrameHeader
    ) {
        if maintenance.refuses(message, from: node, link, &context) { return }
        if early.holds(message, from: node, link: link, header, &context) { return }
        dispatch(message, from: node, link: link, header)
    }

    /// Like `receiveOnce`, but never waits for a newer topology.
    mutating func dispatch(
        _ message: PeerMessage, from node: NodeNumber, link: LinkID, _ header: PeerFrameHeader
    ) {
        switch message {
        case .write, .check, .lock, .unlock, .chosen, .intent, .propose, .inquiry, .probe,
            .cellsWanted,
            .forward, .hint, .batch:
            coordination.serve(message, from: node, link: link, header, &store, &context)
        case .epochWanted(let id):
            epochRequests.add(id, on: link)
            if injected(.confirmsHeldEpoch) { epochRequests.answerAll(&context) }
            if !coordination.areWritesHeld { epochRequests.answerAll(&context) }
        case .wait(let message):
            blocking.receive(message, from: node, link: link, &store, &context)
        case .bound(let message): eviction.receive(message, from: node, &context)
        case .log(let message):
            coordination.receive(
                message, from: node, link: link, header, &store, &context)
        case .handoff(let id, let entries):
            let requester = PeerRequester(node: node, link: link, id: id, header: header)
            maintenance.serve(handoff: entries, requester, &store, &context)
        case .tree(let id, let request):
            let requester = PeerRequester(node: node, link: link, id: id, header: header)
            maintenance.serve(request, requester, coordination, &store, &context)
        case .hintsWanted(let id, let key):
            maintenance.listHints(of: key, id: id, link: link, &store, &context)
        case .wrote, .wroteBeside, .handedOver, .hintsKept, .treeTold, .epochTold, .same, .differs,
            .shown, .outbid, .batchServed, .forwarded, .refused:
            guard Maintenance.awaits(message) else {
                return coordination.noteResponse(message, from: node, &store, &context)
            }
            let wasFresh = context.confirmation.isFresh
            maintenance.noteResponse(message, from: node, &store, &context)
            if !wasFresh { coordination.reviewConfirmation(&context) }
        // The server handles these: they are about a node, not a key.
        case .control, .execute, .executed: break
        }
    }

}
