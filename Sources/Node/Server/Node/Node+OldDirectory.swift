internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPlatform
internal import MartletSettings
internal import Synchronization

/// What a start asks other nodes before it trusts a directory that may be old, or a copy.
extension Node {
    /// A member may take a few seconds to notice that the node it was connected to is gone.
    private static let copyPatienceMs: UInt64 = 6000
    /// Addresses asked whether the original runs: its own, and those of a few other members.
    private static let probesMax = 4
    /// Longer than the shards listen for members that joined after the directory was copied.
    private static let listeningMsMax: UInt64 = 5000

    /// Refuses to start a copy at another address while the original runs.
    ///
    /// Members refuse a copy when it connects, but copies of several members would accept each
    /// other and form a second cluster with the same identity. So the stored addresses are asked.
    static func refuseCopy(
        _ past: DirectoryHistory, _ topology: Topology, _ description: MemberDescription,
        _ configuration: Configuration, _ tls: NodeTLS
    ) throws(StartFailure) {
        guard past.isUnverified, topology.members.count > 1,
            let own = topology.member(id: past.nodeID),
            own.peerAddress != description.addresses.peer
        else { return }
        let others = topology.activeMembers.map(\.peerAddress).filter {
            $0 != own.peerAddress && $0 != description.addresses.peer
        }
        let addresses = ([own.peerAddress] + others).prefix(probesMax)
        let wish = JoinClient.Wish.probe(
            cluster: topology.clusterID, own.number, life: past.life, previous: past.previousLife)
        let credentials = JoinClient.Credentials(description, configuration, tls)
        let loop: EventLoop
        do {
            loop = try EventLoop(name: "probing")
        } catch {
            throw StartFailure(error.description)
        }
        loop.start()
        defer { loop.stop() }
        for address in addresses {
            guard let target = SocketAddress(address) else { continue }
            let patienceMs = address == own.peerAddress ? 0 : copyPatienceMs
            let endNs = SystemClock.monotonicNs() + patienceMs * 1_000_000
            while case .copy(let place) = JoinClient.ask(
                target, to: wish, as: credentials, loop: loop)
            {
                guard SystemClock.monotonicNs() < endNs else {
                    throw StartFailure(
                        "this node is already running at \(place): this data-dir is a copy of "
                            + "that node's. To inspect a backup beside the live cluster, restore "
                            + "the folder of all members, which creates a separate cluster")
                }
                Pause.milliseconds(500)
            }
        }
    }

    /// For a directory that names no other member, on a node whose `join` names some: returns the
    /// topology of the cluster that has grown from it, or nil if the node is to go on alone.
    ///
    /// Going on alone while the operator believes that the node has joined would split the data.
    static func findGrownCluster(
        _ past: DirectoryHistory, _ configuration: Configuration, _ sockets: NodeSockets,
        _ description: MemberDescription, _ log: Log
    ) throws(StartFailure) -> Topology? {
        guard let stored = past.topology, stored.members.count == 1,
            configuration.join.contains(where: { !JoinList.isOwn($0, configuration, sockets) })
        else { return nil }
        let seeds = try JoinList(configuration, sockets)
        let known = [stored.members[0].peerAddress, description.addresses.peer]
        let isListed =
            seeds.hasOwn || configuration.join.contains { known.contains($0.description) }
        guard past.isUnverified || !isListed else { return nil }
        let joining = Joining(.look, configuration, seeds, at: sockets, description, log)
        let mustFind = past.isUnverified && !isListed
        let told = mustFind ? try joining.run(founding: .never) : try joining.askOnce()
        if let told, told.clusterID == stored.clusterID { return told }
        guard !isListed else { return nil }
        let places = configuration.join.map(\.description).joined(separator: ", ")
        throw StartFailure(
            "\(configuration.dataDirectory): this node has a cluster of its own and cannot join "
                + "another at \(places): give it an empty data-dir to join, or start it without "
                + "'join'")
    }

    /// An unverified directory that names no other member takes no clients while its shards listen
    /// for members that it does not know.
    static func awaitListening(_ services: NodeServices) {
        let endNs = SystemClock.monotonicNs() + listeningMsMax * 1_000_000
        while services.gaps.load(ordering: .relaxed) > 0,
            services.reachability.current.topology.members.count == 1,
            SystemClock.monotonicNs() < endNs
        {
            Pause.milliseconds(20)
        }
    }
}
