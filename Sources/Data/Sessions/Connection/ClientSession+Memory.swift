internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletRESP

// Keeps what all clients together make the node hold within `client-memory`.
//
// Above it, each client has one command in flight at most, and every loop closes its largest
// clients until they hold no more than its share. A client that reads its replies frees their
// memory by itself, and would lose what it has popped, so it is closed only to save the process.

extension ClientDesk {
    /// Room that is made beyond what is needed, so that it is not looked for with every reply.
    private static let reliefPart = 16
    /// Above this multiple of `client-memory`, clients that read are closed too.
    private static let emergencyFactor = 4

    var lacksClientMemory: Bool { totals.bufferedBytes > configuration.clientMemoryBytesMax }

    /// The most that one stage of a plan may read. It gets an error before its client is evicted,
    /// which would not stop a transaction.
    var stageBytesMax: Int {
        max(
            lacksClientMemory ? 0 : configuration.clientMemoryBytesMax / 4 * 3,
            configuration.clientOutputBytesMax)
    }

    func relieveClients() {
        let clients = totals
        let bytesMax = configuration.clientMemoryBytesMax
        closeLargestClients(bytesMax: bytesMax - bytesMax / Self.reliefPart)
        guard node.shardCount > 1, clients.bufferedBytes > bytesMax, clients.beginRelief()
        else { return }
        node.gather(origin: index) { desk in
            desk.closeLargestClients(bytesMax: bytesMax - bytesMax / Self.reliefPart)
        } done: { _, _ in
            clients.endRelief()
        }
    }

    /// Closes clients until all together hold no more than `bytesMax`, or those of this loop no
    /// more than its part of that.
    private func closeLargestClients(bytesMax: Int) {
        // All that can be closed here was closed in this pass already.
        guard sessions.fruitlessReliefNs != loop.passStartNs else { return }
        let clients = totals
        let candidates = sessions.all.filter { $0.heldBytes > 0 }.map {
            (session: $0, rank: $0.evictionRank, bytes: $0.heldBytes)
        }
        var own = candidates.reduce(0) { $0 + ($1.rank == .reading ? 0 : $1.bytes) }
        var closed = 0
        for (session, rank, bytes) in candidates.sorted(by: {
            ($0.rank, $1.bytes) < ($1.rank, $0.bytes)
        }) {
            if rank == .reading {
                guard clients.bufferedBytes > Self.emergencyFactor * bytesMax else { break }
            } else {
                guard clients.bufferedBytes > bytesMax, own > bytesMax / node.shardCount else {
                    continue
                }
                own -= bytes
            }
            session.evict()
            closed += 1
        }
        if closed == 0 { sessions.fruitlessReliefNs = loop.passStartNs }
    }
}

extension ClientSession {
    /// Commands in flight are counted in these units, so that small ones do not touch the total
    /// that all loops share.
    static let memoryGranularity = 4 << 10

    var heldBytes: Int { info.inputBytes + info.outputBytes }

    /// Records what this client's buffers take, and evicts clients if all together take too much.
    func updateMemoryUsage() {
        let granularity = Self.memoryGranularity
        let inFlight = (pending.bytes - pending.replyBytes) / granularity * granularity
        let inputBytes =
            input.parser.bufferedSize + inFlight + info.textBytes + transaction.bytes
            + subscriptions.bytes
        noteBuffers(
            input: inputBytes, output: unreadBytes + pending.replyBytes / granularity * granularity)
        if desk.lacksClientMemory { desk.relieveClients() }
    }

    func noteBuffers(input: Int, output: Int) {
        let change = input + output - heldBytes
        (info.inputBytes, info.outputBytes) = (input, output)
        if change != 0 { desk.totals.addBuffered(bytes: change) }
    }

    /// The order in which clients are closed.
    fileprivate enum EvictionRank: Comparable { case unauthenticated, usual, noEvict, reading }

    /// A client that has read nothing for this long does not count as reading. The kernel shows
    /// its progress only in steps of about a megabyte.
    private static let readingNsMax: UInt64 = 10_000_000_000

    fileprivate var evictionRank: EvictionRank {
        guard access.isAuthenticated else { return .unauthenticated }
        let replyBytes = info.outputBytes - output.pushedBytes
        if 2 * replyBytes > heldBytes, unreadNs < Self.readingNsMax { return .reading }
        return info.isExemptFromEviction ? .noEvict : .usual
    }

    fileprivate func evict() {
        record(.evicted(bytes: heldBytes))
        abort()
    }
}
