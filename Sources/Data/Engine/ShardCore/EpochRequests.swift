internal import MartletPeerProtocol

/// The peers' requests for this shard's epoch that wait until it no longer holds writes.
///
/// An empty cluster changes its placement once all members have promised to hold writes. A restored
/// directory may lack its promise, and must not be told that the old placement is current.
struct EpochRequests: Sendable {
    /// The latest of each connection.
    private var waiting: [(link: LinkID, id: UInt64)] = []

    mutating func add(_ id: UInt64, on link: LinkID) {
        remove(link)
        waiting.append((link, id))
    }

    mutating func remove(_ link: LinkID) { waiting.removeAll { $0.link == link } }

    mutating func answerAll(_ context: inout ShardContext) {
        for (link, id) in waiting {
            context.effects.append(
                .answer(link, .epochTold(id: id, epoch: context.routing.epoch), after: .none))
        }
        waiting = []
    }
}
