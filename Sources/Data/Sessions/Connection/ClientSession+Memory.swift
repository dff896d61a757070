internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletRESP

// Keeps what all clients together make the node hold within `client-memory`.
//
// Every loop answers for its part: whoever makes the sum pass the bound has the clients closed that
// hold most on its own loop, at once, so that nothing grows further in the same pass. Where others
// hold more than their part, they are asked to do the same.

extension ClientDesk {
    /// Room that is made beyond what is needed, so that it is not looked for with every reply.
    private static let reliefPart = 16

    /// The most that one stage of a plan may read. It gets an error before its client is evicted,
    /// which would not stop a transaction.
    var stageBytesMax: Int {
        max(
            configuration.clientMemoryBytesMax / 4 * 3, configuration.clientOutputBytesMax
        )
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
    /// more than its part of that. Strangers who have not told the password come first, and those
    /// with CLIENT NO-EVICT last.
    private func closeLargestClients(bytesMax: Int) {
        // All that can be closed here was closed in this pass already.
        guard sessions.fruitlessReliefNs != loop.passStartNs else { return }
        let clients = totals
        let candidates = sessions.all.filter { $0.heldBytes > 0 }.sorted {
            $0.evictionRank == $1.evictionRank
                ? $0.heldBytes > $1.heldBytes : $0.evictionRank < $1.evictionRank
        }
        var own = candidates.reduce(0) { $0 + $1.heldBytes }
        var closed = 0
        for session in candidates {
            guard clients.bufferedBytes > bytesMax, own > bytesMax / node.shardCount else {
                break
            }
            own -= session.heldBytes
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
        let inFlight = pending.bytes / Self.memoryGranularity * Self.memoryGranularity
        let inputBytes =
            input.parser.bufferedSize + inFlight + info.textBytes + transaction.bytes
            + subscriptions.bytes
        noteBuffers(input: inputBytes, output: unreadBytes)
        if desk.totals.bufferedBytes > desk.configuration.clientMemoryBytesMax {
            desk.relieveClients()
        }
    }

    func noteBuffers(input: Int, output: Int) {
        let change = input + output - heldBytes
        (info.inputBytes, info.outputBytes) = (input, output)
        if change != 0 { desk.totals.addBuffered(bytes: change) }
    }

    fileprivate var evictionRank: Int {
        access.isAuthenticated ? info.isExemptFromEviction ? 2 : 1 : 0
    }

    fileprivate func evict() {
        record(.evicted(bytes: heldBytes))
        abort()
    }
}
