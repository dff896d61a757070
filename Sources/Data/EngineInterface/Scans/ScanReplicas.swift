public import MartletEssentials

/// How many of these replicas must return a page.
public struct ScanQuorum: Sendable, Equatable {
    public let needed: Int
    public let nodes: [NodeNumber]

    public init(needed: Int, of nodes: [NodeNumber]) {
        self.needed = needed
        self.nodes = nodes
    }

    public func count(among some: [NodeNumber]) -> Int { some.count(where: nodes.contains) }
}

extension [ScanQuorum] {
    /// Adds what linearizable keys need, unless the quorums are all within one of several regions.
    ///
    /// Followers apply a log's writes after they are acknowledged. A first primary that has just
    /// returned does not lead yet, so every replica that is not slow is asked too.
    public mutating func includeLogs(
        of row: [NodeNumber], local: [NodeNumber], reachable: [NodeNumber], responsiveCount: Int
    ) {
        guard local.count == row.count || contains(where: { $0.nodes != local }),
            let leader = row.first(where: reachable.contains)
        else { return }
        insert(ScanQuorum(needed: 1, of: [leader]), at: 0)
        append(ScanQuorum(needed: responsiveCount, of: row))
    }
}

/// Chooses the replicas that read one page of a scan or job, and counts their responses.
///
/// It asks only as many as the quorums need. The others replace those that fail.
public struct ScanReplicas: Sendable {
    private let quorums: [ScanQuorum]
    private(set) var untried: [NodeNumber]
    public private(set) var inFlight: [NodeNumber] = []
    private(set) var answered: [NodeNumber]

    /// - Parameter nodes: the replicas to ask, in order.
    /// - Parameter answered: those that count without being asked.
    public init(_ quorums: [ScanQuorum], asking nodes: [NodeNumber], answered: [NodeNumber] = []) {
        (self.quorums, untried, self.answered) = (quorums, nodes, answered)
    }

    public var hasQuorums: Bool { quorums.allSatisfy { $0.count(among: answered) >= $0.needed } }

    /// A quorum that can no longer be reached.
    var unattainable: ScanQuorum? {
        quorums.first { $0.count(among: answered + inFlight + untried) < $0.needed }
    }

    /// The next replica to ask; nil if enough are asked, or too few are left.
    public mutating func next() -> NodeNumber? {
        guard unattainable == nil,
            let quorum = quorums.first(where: { $0.count(among: answered + inFlight) < $0.needed }),
            let index = untried.firstIndex(where: quorum.nodes.contains)
        else { return nil }
        inFlight.append(untried[index])
        return untried.remove(at: index)
    }

    /// Another replica to ask beside a slow one; nil if none can take its place.
    mutating func next(beside slow: NodeNumber) -> NodeNumber? {
        let unmet = quorums.filter {
            $0.nodes.contains(slow) && $0.count(among: answered) < $0.needed
        }
        guard inFlight.contains(slow),
            let index = untried.firstIndex(where: { node in
                unmet.contains { $0.nodes.contains(node) }
            })
        else { return nil }
        inFlight.append(untried[index])
        return untried.remove(at: index)
    }

    mutating func askLast(where isSlow: (NodeNumber) -> Bool) {
        untried = untried.filter { !isSlow($0) } + untried.filter(isSlow)
    }

    public mutating func noteResponse(from node: NodeNumber, hasSucceeded: Bool) {
        inFlight.removeAll { $0 == node }
        if hasSucceeded { answered.append(node) }
    }
}
