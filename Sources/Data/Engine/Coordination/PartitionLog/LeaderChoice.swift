internal import MartletEssentials
internal import MartletMembership

/// What a node has learned about where to send the commands of one partition.
struct LeaderChoice: Sendable {
    /// A node that has refused a command gets none for so long.
    private static let refusalNs: UInt64 = 100_000_000
    /// How long a petition holds, and a node that has refused a referred command is remembered.
    static let petitionNs: UInt64 = 1_000_000_000

    /// Nodes that get no commands until then: they have refused one, or, for this node, failed.
    private var avoided: [(node: NodeNumber, untilNs: UInt64)] = []
    /// The node that gets the commands until then, whatever its place.
    private var target: (node: NodeNumber, untilNs: UInt64)?
    /// The node that has named the target, if one has.
    private var referrer: NodeNumber?
    /// Whether the target's next refusal is one that it has sent before a petition.
    private var expectsRefusal = false
    /// The last target that has refused a command without naming another node.
    private var declined: (node: NodeNumber, untilNs: UInt64)?

    func avoids(_ node: NodeNumber, nowNs: UInt64) -> Bool {
        avoided.contains { $0.node == node && nowNs < $0.untilNs }
    }

    mutating func avoid(_ node: NodeNumber, untilNs: UInt64) {
        avoided.removeAll { $0.node == node }
        avoided.append((node, untilNs))
    }

    func target(nowNs: UInt64) -> NodeNumber? {
        guard let (node, untilNs) = target, nowNs < untilNs, !avoids(node, nowNs: nowNs) else {
            return nil
        }
        return node
    }

    func hasDeclined(_ node: NodeNumber, nowNs: UInt64) -> Bool {
        declined.map { $0.node == node && nowNs < $0.untilNs } ?? false
    }

    func wasReferred(to node: NodeNumber, by other: NodeNumber, nowNs: UInt64) -> Bool {
        referrer == other && target(nowNs: nowNs) == node
    }

    /// `referrer` is about to refuse a command, and names another node.
    mutating func follow(
        _ node: NodeNumber, from referrer: NodeNumber, forNs: UInt64, nowNs: UInt64
    ) {
        target = (node, nowNs + forNs)
        self.referrer = referrer
        expectsRefusal = false
    }

    /// This node has sent a petition to `node`.
    mutating func insist(on node: NodeNumber, expectsRefusal: Bool, untilNs: UInt64) {
        avoided.removeAll { $0.node == node }
        if target?.node != node { referrer = nil }
        target = (node, untilNs)
        self.expectsRefusal = expectsRefusal
    }

    mutating func noteRefusal(by node: NodeNumber, nowNs: UInt64) {
        if target?.node == node, exchange(&expectsRefusal, with: false) { return }
        noteDeclined(by: node, nowNs: nowNs)
        avoid(node, untilNs: nowNs + Self.refusalNs)
    }

    mutating func noteBallot(of node: NodeNumber) { if target?.node != node { target = nil } }

    private mutating func noteDeclined(by node: NodeNumber, nowNs: UInt64) {
        guard target(nowNs: nowNs) == node else { return }
        target = nil
        declined = (node, nowNs + Self.petitionNs)
    }
}
