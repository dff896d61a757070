internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletRecords
internal import MartletReplication

/// The commands of a lane that were forwarded together: to one node, in one pass, and so in frames
/// that follow each other. That node runs them in order.
struct ForwardedBatch: Sendable {
    /// Some hundred kilobytes of small commands.
    static let countMax = 256

    var inFlightCount = 0
    /// The pass in which more commands may join; nil once one has failed or was hedged.
    var openPass: UInt64?
    /// The sequence number of the last command that has run, or may have. No earlier one may start.
    var passedSequence: UInt64 = 0
    /// The last node that has replied. It knows the key best, so it gets the next batch.
    var coordinator: NodeNumber?
}

/// The state of forwarding, on the sending and on the receiving side.
struct Forwarding: Sendable {
    var requests = FlightTable<ForwardRequest>(.forward)

    var latencies = PeerLatencies()
    var hedgeBudget = HedgeBudget()
    var hedgeTimes = DeadlineWheel(tickMs: 1)
    /// Numbers the messages, so that a receiver can ignore duplicates.
    var lastSequence: UInt64 = 0
    var received = ReceivedSequences()
    var branchHosts = BranchHosts()
    var tickets = Tickets()
    /// No received write may start after this.
    var latestBeginNs: UInt64 = 0

    @inline(__always) var wakeNs: UInt64 { requests.count == 0 ? .max : hedgeTimes.nextNs }

    @inline(__always)
    func isInFlight(_ id: UInt64) -> Bool { requests.look(id) { $0?.isInFlight ?? false } }

    @inline(__always)
    func hasRefused(_ id: UInt64, _ node: NodeNumber) -> Bool {
        requests.look(id) { $0?.refusedBy.contains(node) ?? false }
    }

    /// The command is leaving its queue.
    mutating func discard(_ id: UInt64, on key: ObjectKey) {
        let request = requests.remove(id)
        invariant(request?.isInFlight == false, "a command has left while in flight")
        if let ticket = request?.ticket { tickets.close(ticket, of: key) }
    }

    /// Stops waiting for the request's responses. Nodes that owe one count as slow.
    mutating func stopWaiting(for id: UInt64, nowNs: UInt64) {
        let owing = requests.update(id) { request in
            request.isLost = false
            return (request.last.take(), request.earlier.take())
        }
        if let last = owing?.0 {
            latencies.noteNoResponse(last.node, askedNs: last.atNs, nowNs: nowNs)
        }
        if let earlier = owing?.1 {
            latencies.noteNoResponse(earlier.node, askedNs: earlier.atNs, nowNs: nowNs)
        }
    }

    /// After a topology change, nodes may take what they have refused.
    mutating func forgetRefusals() {
        for id in requests.ids { _ = requests.update(id) { $0.refusedBy = [] } }
    }
}
