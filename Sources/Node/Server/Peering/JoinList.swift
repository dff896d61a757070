internal import MartletPlacement
internal import MartletPlatform
internal import MartletSettings

/// The members that `join` names, as a first start goes by them.
///
/// All nodes may have the same list, so it may name the node itself, which is left out.
struct JoinList {
    /// Longer than the resolver's retry after one lost packet.
    private static let lookupMsMax: UInt64 = 6000

    /// Whom to ask, in their order.
    let members: [SocketAddress]
    /// Whether the list names this node, too.
    let hasOwn: Bool
    /// Whether it names this node first: that one makes the cluster if nobody has one.
    let isFirst: Bool
    /// Whether this node makes a cluster instead of asking: where there is no list, or it was told
    /// to and the list is its own cluster's.
    let isFounder: Bool

    init(_ configuration: Configuration, _ sockets: NodeSockets) throws(StartFailure) {
        var members: [SocketAddress] = []
        var isFirst = false
        // Starts all lookups, so that their waits overlap.
        for address in configuration.join where !address.isNumeric {
            _ = NameResolver.shared.addresses(of: address.host, withinMs: 0)
        }
        for address in configuration.join {
            if Self.isOwn(address, configuration, sockets) {
                isFirst = isFirst || members.isEmpty
                continue
            }
            let others = sockets.clients.map { ("listen", $0) } + [("admin-listen", sockets.admin)]
            for (name, socket) in others where Self.leads(address, to: socket, configuration) {
                throw StartFailure(
                    "'join' names \(address), which is this node's own '\(name)': name the "
                        + "'peer-listen' of a member")
            }
            members.append(address)
        }
        self.members = members
        self.isFirst = isFirst
        hasOwn = members.count < configuration.join.count
        isFounder = configuration.join.isEmpty || hasOwn && configuration.isFounding
        guard members.isEmpty, !isFounder else { return }
        throw StartFailure(
            "'join' names only this node itself: name another member, or omit 'join' to bootstrap "
                + "a new cluster")
    }

    /// Whether who dials `address` reaches the peers' port of this node.
    static func isOwn(
        _ address: SocketAddress, _ configuration: Configuration, _ sockets: NodeSockets
    ) -> Bool {
        address == configuration.peerAdvertise || leads(address, to: sockets.peers, configuration)
    }

    /// Names are resolved. The wait for DNS is skipped when the list has this node's advertised
    /// address, since the other entries then stand for other nodes.
    private static func leads(
        _ address: SocketAddress, to socket: ListeningSocket, _ configuration: Configuration
    ) -> Bool {
        let bound = socket.address
        guard address.port == bound.port else { return false }
        // The system may have another one of this machine's first.
        if address.host == "localhost", bound.isLoopback { return true }
        let limitMs =
            configuration.join.contains { $0 == configuration.peerAdvertise } ? 0 : lookupMsMax
        let hosts =
            address.isNumeric
            ? [address.host] : NameResolver.shared.addresses(of: address.host, withinMs: limitMs)
        guard let host = hosts.first else { return false }
        // Only addresses of this machine can be listened at.
        let probe = SocketAddress(host: host, port: 0)
        guard let own = try? ListeningSocket(probe).address else { return false }
        guard bound.isWildcard else { return own.host == bound.host }
        // A machine that stands by for another may listen at addresses that are not its own yet.
        return own.isLoopback || HostFacts.addresses.contains(own.host)
    }
}
