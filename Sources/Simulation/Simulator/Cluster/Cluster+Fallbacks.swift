internal import MartletEngine
internal import MartletEssentials
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRecords

/// When nodes that are no primaries of a key take part in what happens to it: then majorities may
/// miss each other, unless a client asks for primaries.
extension Cluster {
    /// A node asks another one to keep a hint, or what its hints tell.
    func noteFallback(_ message: PeerMessage, to target: Int) {
        let key: ObjectKey
        switch message {
        case .hint(_, _, let sent, _, _), .check(_, let sent, _, _, _): key = ObjectKey(sent)
        default: return
        }
        guard !replicas(of: key).contains(target) else { return }
        observer?(.usedFallback(key, hasCoordinated: false))
    }

    /// A transaction that sends intents has locked a majority, and so is not sloppy.
    func noteIntents(in message: PeerMessage) {
        if case .intent(_, let key, let id, let record, _) = message, !record.isEmpty {
            observer?(.prepared(ObjectKey(key), driver: Int(id.driver.rawValue)))
        } else if case .propose(_, let key, let write) = message, let id = write.prepare?.claim.id {
            observer?(.prepared(ObjectKey(key), driver: Int(id.driver.rawValue)))
        }
    }
    /// A node stands in for the primaries of a key.
    func noteStandIn(_ event: ShardEvent) {
        guard case .requested(let request) = event else {
            // Handed over, or waiting for its hints until now: of which key is not told.
            observer?(.usedFallback(nil, hasCoordinated: true))
            return
        }
        observer?(.usedFallback(request.key, hasCoordinated: true))
    }
}
