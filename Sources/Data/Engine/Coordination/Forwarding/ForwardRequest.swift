internal import MartletEssentials
internal import MartletPeerProtocol

/// The attempts to have a queued command coordinated by another node.
struct ForwardRequest: InFlight {
    struct Attempt: Sendable {
        var node: NodeNumber
        var atNs: UInt64
    }

    /// Set in the ID for `CLIENT NO-TOUCH`. Earlier releases only echo it, and count the use.
    static let noTouch: UInt64 = 1 << 30

    let entry: EntryID
    /// The attempt in flight, and the one before it if a read was hedged.
    var last: Attempt?
    var earlier: Attempt?
    /// After this, no node that was asked starts the command.
    var endsNs: UInt64 = 0
    /// A write whose connection broke: it may still run until `endsNs`.
    var isLost = false
    var refusedBy: [NodeNumber] = []
    /// Whether one of them has refused it for its disk.
    var lackedSpace = false
    /// Whether a node has refused it as late, or for an old epoch. That allows one retry.
    var wasLate = false
    /// Set while the attempt in flight is the first with this ticket.
    var ticket: Ticket?
    /// Cleared once a node could not run it as a proposal.
    var mayHaveReceipt = true

    var isInFlight: Bool { last != nil || isLost }

    func awaits(_ node: NodeNumber) -> Bool { last?.node == node || earlier?.node == node }

    /// Ends the attempt at `node`, and returns when it was made.
    mutating func remove(_ node: NodeNumber) -> UInt64? {
        if last?.node == node { return exchange(&last, with: earlier.take())?.atNs }
        return earlier?.node == node ? earlier.take()?.atNs : nil
    }
}
