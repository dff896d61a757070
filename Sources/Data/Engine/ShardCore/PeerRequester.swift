internal import MartletEssentials
internal import MartletPeerProtocol

/// The sender of a request that is not about one key.
struct PeerRequester: Sendable {
    let node: NodeNumber
    let link: LinkID
    let id: UInt64
    let header: PeerFrameHeader

    /// Whether a round of tombstone GC waits for the response.
    var isPurge: Bool { BackgroundRequestKind(of: id) == .purge }

    func respond(
        _ response: some MaintenanceResponse, after hold: Hold = .none,
        _ context: inout ShardContext
    ) { context.effects.append(.answer(link, response.message(id: id), after: hold)) }

    func refuse(_ refusal: PeerMessage.Refusal, _ context: inout ShardContext) {
        context.refuse(id, refusal, link)
    }
}
