internal import MartletPeerProtocol
internal import MartletRESP

/// The latest reads that a peer has forwarded on one connection.
///
/// One small frame can ask for gigabytes, so not reading further frames does not bound the replies.
/// While too many wait, a read's large reply is replaced by an error. A write's never is: it may
/// hold popped elements.
struct ForwardedReads {
    /// As many as one command has in flight.
    private static let countMax = 4096
    private static let largeReplySize = 32 << 10

    private var ids: [UInt64] = []
    private var oldest = 0

    mutating func note(_ request: PeerMessage) {
        // Only writes have a deadline.
        guard case .forward(let id, let consistency, _) = request, consistency.beginByNs == .max
        else { return }
        guard ids.count == Self.countMax else { return ids.append(id) }
        ids[oldest] = id
        oldest = (oldest + 1) % Self.countMax
    }

    /// Nil unless the response is a large reply to one of the reads.
    func rejection(replacing response: PeerMessage) -> PeerMessage? {
        guard case .forwarded(let id, let reply) = response, reply.count >= Self.largeReplySize,
            ids.contains(id)
        else { return nil }
        var error: [UInt8] = []
        ReplyEncoder.betweenNodes.encode(
            .error("OVERLOADED", .notDone, "too many large replies are queued between nodes"),
            into: &error)
        return .forwarded(id: id, reply: error)
    }
}
