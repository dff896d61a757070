internal import MartletPeerProtocol

/// The requests that only release 0.4.0 sends. It has a way to do without each.
extension PeerMessage {
    func declineForPreviousRelease(_ link: LinkID, _ context: inout ShardContext) {
        if case .inquiry(let id, _) = self { context.refuse(id, .noReceipt, link) }
        guard case .batch(let id, let batch) = self else { return }
        let declined = batch.items.indices.map { UInt8($0) }
        context.effects.append(
            .answer(link, .batchServed(id: id, declined: declined), after: .none))
    }
}
