internal import MartletEssentials
internal import MartletMembership
internal import MartletPlatform
internal import MartletRecords
internal import MartletSettings
internal import MartletStorage

/// The start on a directory whose cluster is below `FeatureLevel.lowest`.
///
/// The node raises its directory and serves at the lowest level at once, so no member of an older
/// release can work with it. That is right only if all members are restarted together.
enum Migration {
    /// Ends the start if a member still runs an older release. Changes nothing in the directory.
    static func refuseBesideOlderMembers(_ configuration: Configuration, _ sockets: NodeSockets)
        throws(StartFailure)
    {
        // Opening it for writing reports whatever is wrong with it.
        guard let (id, topology) = try? peek(at: configuration.dataDirectory),
            topology.featureLevel < .lowest,
            let own = topology.member(id: id)
        else { return }
        let loop: EventLoop
        do {
            loop = try EventLoop(name: "probing")
        } catch {
            throw StartFailure(error.description)
        }
        loop.start()
        defer { loop.stop() }
        let credentials = JoinClient.Credentials(own.description, configuration, sockets.tls)
        for member in topology.activeMembers where member.id != id {
            guard let address = SocketAddress(member.peerAddress),
                !JoinList.isOwn(address, configuration, sockets),
                case .refused(let reason) = JoinClient.ask(
                    address, to: .glance, as: credentials, loop: loop)
            else { continue }
            throw StartFailure(
                "\(configuration.dataDirectory): the cluster is at feature level \(topology.featureLevel), "
                    + "and node \(member.number) still runs an older release. Either upgrade every node to "
                    + "0.4.0 and run 'martletctl upgrade finalize' first, or stop all nodes and start them "
                    + "with \(Release.version). The directory is unchanged (node \(member.number): \(reason))"
            )
        }
    }

    /// Nil for a directory that is new, or has been raised already.
    private static func peek(at directory: String) throws -> (UniqueID, Topology)? {
        guard RocksDBStorage.isThere(in: directory) else { return nil }
        let facts = try RocksDBStorage.peek(
            [NodeFactKey.formatVersion, NodeFactKey.nodeID, NodeFactKey.topology], in: directory)
        guard let version = facts[0], let id = facts[1], let topology = facts[2],
            try FormatVersion.decode(version) < FeatureLevel.lowest.rawValue
        else { return nil }
        var (idReader, topologyReader) = (ByteReader(id), ByteReader(topology))
        return (try UniqueID(from: &idReader), try Topology(from: &topologyReader))
    }
}
