internal import MartletEssentials

// Exclusive connections. They are dialled on demand, reused by later leases, closed when idle, and
// never redialled: the state that a lease relies on ends with its connection.

extension Pool {
    /// A node that owes an answer for this long gets no new leases. Longer than `Link.silenceNs`,
    /// because in `available` mode transactions at different nodes are not isolated.
    static let stallNs: UInt64 = 2_000_000_000

    func place(of lease: Lease.ID) -> Int? { links.firstIndex { $0.lease == lease } }

    /// Gives `lease` a connection, which may still be opening. Returns false if it has to wait.
    mutating func acquire(
        _ lease: Lease, for command: Command, avoiding avoided: Endpoint?, _ scope: inout Scope
    ) -> Bool {
        guard let node = home(of: command, avoiding: avoided, nowNs: scope.nowNs) else {
            return false
        }
        let existing = links.indices.filter {
            links[$0].lane == .exclusive && links[$0].endpoint == node
        }
        let free = existing.filter { links[$0].lease == nil }
        if let index = free.first(where: { links[$0].consistency == lease.consistency }) {
            (links[index].lease, links[index].isLongLived) = (lease.id, lease.isLongLived)
            return true
        }
        if !lease.isLongLived,
            existing.count(where: { !links[$0].isLongLived })
                >= settings.exclusiveConnectionsPerNode
        {
            guard let index = free.first else { return false }
            remove(at: index, &scope)
        }
        var link = Link(to: node, in: .exclusive, nowNs: scope.nowNs)
        (link.lease, link.consistency) = (lease.id, lease.consistency)
        link.isLongLived = lease.isLongLived
        links.append(link)
        dial(links.count - 1, &scope)
        return true
    }

    /// Ends a lease. A connection that still owes answers or has subscriptions is closed, and
    /// returned as lost.
    mutating func release(_ lease: Lease.ID, unwatching: Bool, _ scope: inout Scope) -> Loss? {
        guard let index = place(of: lease) else { return nil }
        links[index].lease = nil
        let isSubscribed = exchange(&links[index].isLongLived, with: false) && unwatching
        guard links[index].isReady, links[index].isIdle, !isSubscribed else {
            defer { links.remove(at: index) }
            return lose(index, ClientError(.disconnected, "the watch has ended", .unknown), &scope)
        }
        if unwatching { ask(["UNWATCH"], .check, over: index, &scope) }
        return nil
    }

    /// Gives up long-lived connections to nodes that can no longer be dialled. A machine that has
    /// failed does not close them.
    mutating func loseLinksToFailedNodes(_ scope: inout Scope) -> [Loss] {
        let failed = links.lazy.filter { $0.lane == .main && $0.failures > 1 }.map(\.endpoint)
        guard !failed.isEmpty else { return [] }
        let error = ClientError(.disconnected, "the node cannot be reached", .unknown)
        return links.indices.filter {
            links[$0].isLongLived && links[$0].isReady && failed.contains(links[$0].endpoint)
        }.map { lose($0, error, &scope) }
    }

    /// Forgets exclusive connections that were lost, and closes those that nobody has needed.
    mutating func dropUnusedLeaseLinks(_ scope: inout Scope) {
        for index in links.indices.reversed()
        where links[index].lane == .exclusive && links[index].lease == nil {
            guard !links[index].isReady || checkAtNs(links[index]) <= scope.nowNs else { continue }
            remove(at: index, &scope)
        }
    }

    /// The first available replica of the command's key, whatever the balancing strategy: in
    /// `available` mode a node isolates a transaction only from commands that it coordinates, so
    /// all clients have to choose the same one. Nil while that cannot be told yet.
    private func home(of command: Command, avoiding avoided: Endpoint?, nowNs: UInt64) -> Endpoint?
    {
        guard hasSlotsReply || !settings.followsRing else { return nil }
        let main = links.filter { $0.lane == .main }
        let replicas = table.flatMap { table in
            command.slot.map { table.replicas(of: $0).map { table.nodes[$0] } }
        }
        let nodes = [command.node].compactMap(\.self) + (replicas ?? []) + main.map(\.endpoint)
        let available = nodes.first { node in
            // A node counts as up until the first attempt to connect to it has failed.
            node != avoided && main.contains { $0.endpoint == node && $0.failures == 0 }
                && !links.contains {
                    $0.endpoint == node
                        && ($0.health.isEjected(nowNs: nowNs)
                            || $0.isSilent(forNs: Self.stallNs, nowNs: nowNs))
                }
        }
        return available
            ?? nodes.first { node in main.contains { $0.endpoint == node && $0.isReady } }
    }
}
