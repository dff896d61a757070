internal import MartletLogging
internal import MartletMembership
internal import MartletPlatform
internal import MartletSettings

/// The listening sockets of a node, bound before anything else, so that an address in use is
/// reported at once.
struct NodeSockets {
    /// In the order of `listen`.
    let clients: [ListeningSocket]
    let peers: ListeningSocket
    let admin: ListeningSocket
    let sentinel: ListeningSocket?
    /// What the node announces to clients, peers and admins.
    let advertised: MemberAddresses
    /// The first TCP address of `clients`.
    let clientAddress: SocketAddress
    let tls: NodeTLS

    init(_ store: ConfigurationStore, _ log: Log) throws(StartFailure) {
        let configuration = store.current
        func bind(_ wanted: ListenAddress, _ setting: String) throws(StartFailure)
            -> ListeningSocket
        {
            do throws(PlatformError) {
                return try Self.bind(wanted, configuration, log)
            } catch {
                throw StartFailure("cannot listen at '\(setting)': \(error)")
            }
        }
        clients = try configuration.listeners.map { wanted throws(StartFailure) in
            try bind(wanted, "listen")
        }
        peers = try bind(.network(configuration.peerListen), "peer-listen")
        admin = try bind(.network(configuration.adminListen), "admin-listen")
        sentinel = try configuration.sentinelListen.map { wanted throws(StartFailure) in
            try bind(.network(wanted), "sentinel-listen")
        }
        // There are many ways to write it, names included: what was bound tells.
        if peers.address.isWildcard, configuration.peerAdvertise == nil {
            throw StartFailure(configuration.undialledPeers.description)
        }
        let bound = clients.map(\.address).filter { $0.port != 0 }
        clientAddress = bound[0]
        let peer = configuration.peerAdvertise ?? peers.address
        let client = configuration.advertise ?? Self.advertised(bound, peer, "advertise", log)
        let administration =
            configuration.adminAdvertise
            ?? Self.advertised([admin.address], peer, "admin-advertise", log)
        advertised = MemberAddresses(
            peer: peer.description, client: client.description, admin: administration.description)
        tls = try NodeTLS(store, peerHost: peer.host, log)
    }

    /// The first address that other machines can reach, with the peer address's host in place of a
    /// wildcard. Beside a loopback peer address the wildcard stays, and whoever reads it
    /// substitutes the host under which it has reached this machine.
    private static func advertised(
        _ bound: [SocketAddress], _ peer: SocketAddress, _ setting: String, _ log: Log
    ) -> SocketAddress {
        let chosen = bound.first { !$0.isLoopback } ?? bound[0]
        let address = chosen.dialable(peer: peer, reachedAt: chosen.host)
        if chosen.isWildcard, address.isIPv6, !bound.contains(where: \.isIPv6) {
            log.warn(
                "the node listens on IPv4 only but advertises its IPv6 peer host: listen on [::], "
                    + "or set '\(setting)'", ["address": .describing(address)])
        }
        return address
    }

    private static func bind(
        _ wanted: ListenAddress, _ configuration: Configuration, _ log: Log
    ) throws(PlatformError) -> ListeningSocket {
        switch wanted {
        case .unix(let path):
            return try ListeningSocket(path: path, permissions: configuration.unixSocketPermissions)
        case .network(let address):
            let isSharedWithIPv4 = configuration.boundAddresses.contains {
                address.port != 0 && $0.address.port == address.port && !$0.address.isIPv6
            }
            guard address.isIPv6, address.isWildcard, !isSharedWithIPv4 else {
                return try ListeningSocket(address)
            }
            do throws(PlatformError) {
                return try ListeningSocket(address, isDualStack: true)
            } catch {
                guard case .addressInUse = error else { throw error }
                let socket = try ListeningSocket(address)
                log.warn(
                    "listening on IPv6 only: another process has the IPv4 port",
                    ["address": .describing(address)])
                return socket
            }
        }
    }
}
