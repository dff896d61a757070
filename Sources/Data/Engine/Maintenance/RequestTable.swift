internal import MartletEssentials
internal import MartletPeerProtocol

/// A response from a peer, or from this node to itself.
struct PeerResponse: Sendable {
    let id: UInt64
    let node: NodeNumber
    let message: PeerMessage
}

/// A job's requests in flight: their IDs, their timeouts, and who has yet to respond.
///
/// An ID is not reused, so a late or duplicate response finds nothing. Each job bounds how many
/// requests it has in flight.
struct RequestTable<Pending: Sendable>: Sendable {
    struct Entry: Sendable {
        let id: UInt64
        let deadlineNs: UInt64
        /// The nodes that have not responded.
        fileprivate(set) var waiting: [NodeNumber]
        /// What the job needs to handle a response.
        var pending: Pending
    }

    private let kind: BackgroundRequestKind?
    private var lastSerial: UInt32 = 0
    /// Oldest first, which is the order in which most responses arrive.
    private(set) var entries: [Entry] = []

    /// - Parameter kind: nil for hints, which receivers recognise by an ID without a kind.
    init(_ kind: BackgroundRequestKind?) { self.kind = kind }

    /// The ID that `issue` returns next. Digests in a request are salted with it.
    var nextID: UInt64 {
        let serial = lastSerial &+ 1
        return kind?.id(serial) ?? (UInt64(serial) << 36 | FlightKind.handoff.rawValue << 32)
    }

    /// Returns the ID under which the caller sends the request.
    mutating func issue(_ pending: Pending, to nodes: [NodeNumber], deadlineNs: UInt64) -> UInt64 {
        let id = nextID
        lastSerial &+= 1
        entries.append(Entry(id: id, deadlineNs: deadlineNs, waiting: nodes, pending: pending))
        return id
    }

    /// Counts a node's response; nil if it is late, a duplicate, or from a node that was not asked.
    /// The request leaves the table with its last response.
    mutating func accept(
        _ id: UInt64, from node: NodeNumber, _ update: (inout Pending) -> Void = { _ in }
    ) -> Entry? {
        guard let index = index(of: id), let place = entries[index].waiting.firstIndex(of: node)
        else { return nil }
        entries[index].waiting.remove(at: place)
        update(&entries[index].pending)
        return entries[index].waiting.isEmpty ? entries.remove(at: index) : entries[index]
    }

    /// Stops waiting for a node that is lost, as if it had responded, and returns its requests.
    mutating func fail(_ node: NodeNumber) -> [Entry] {
        entries.filter { $0.waiting.contains(node) }.compactMap { accept($0.id, from: node) }
    }

    /// Removes and returns the requests that have timed out.
    mutating func expire(_ nowNs: UInt64, where isIncluded: (Pending) -> Bool = { _ in true })
        -> [Entry]
    {
        guard entries.contains(where: { $0.deadlineNs <= nowNs }) else { return [] }
        let expired = entries.filter { $0.deadlineNs <= nowNs && isIncluded($0.pending) }
        entries.removeAll { $0.deadlineNs <= nowNs && isIncluded($0.pending) }
        return expired
    }

    /// Changes a request's state without counting a response; nil if the request has ended.
    @discardableResult
    mutating func update(_ id: UInt64, _ body: (inout Pending) -> Void) -> Pending? {
        guard let index = index(of: id) else { return nil }
        body(&entries[index].pending)
        return entries[index].pending
    }

    mutating func cancel(_ id: UInt64) { entries.removeAll { $0.id == id } }

    mutating func cancel(where isCancelled: (Pending) -> Bool) {
        entries.removeAll { isCancelled($0.pending) }
    }

    private func index(of id: UInt64) -> Int? { entries.firstIndex { $0.id == id } }
}
