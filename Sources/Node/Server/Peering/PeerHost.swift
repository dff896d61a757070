internal import MartletEngine
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlatform
internal import MartletSettings

/// What connections to other nodes ask of the shard that they live on.
protocol PeerHost: AnyObject {
    var index: Int { get }
    var loop: EventLoop { get }
    var number: NodeNumber { get }
    var topology: Topology { get }
    var wan: WAN { get }

    /// This loop's connection to `node` for requests, or for control, is there.
    func linkOpened(to node: NodeNumber)
    func controlLinkOpened(to node: NodeNumber, levels: ClosedRange<FeatureLevel>)
    /// Whether this loop's connection to `node` for requests is open.
    func isLinked(to node: NodeNumber) -> Bool
    /// Nobody answers any more what this shard has asked the node.
    func linkClosed(to node: NodeNumber)
    /// The node's address has rejected this loop's attempt to connect.
    func connectionRefused(by node: NodeNumber)
    /// The node is shutting down: this shard is to send it nothing more.
    func peerIsDraining(_ node: NodeNumber)
    /// A connection that a peer had opened is gone.
    func forget(_ link: LinkID)
    /// What peers write piles up: they are read from again when the disk has caught up.
    func holdPeers()

    /// The other side's clock showed `remoteNs` at `atNs` of this one.
    func hearClock(of node: NodeNumber, remoteNs: UInt64, atNs: UInt64)
    /// See `TransitDelay`.
    func noteTransit(delayNs: UInt64)
    /// A frame with a later epoch makes the control plane fetch the topology.
    func hear(_ header: PeerFrameHeader, from node: NodeNumber)
    /// A node says something on the connection that this one opened.
    func receiveAnswer(
        _ message: consuming PeerMessage, from node: NodeNumber, _ header: PeerFrameHeader)
    /// A node asks for something: brings it to the shard of its key.
    func route(
        _ message: consuming PeerMessage, from node: NodeNumber, link: LinkID,
        _ header: PeerFrameHeader)
}

/// What the connections of all loops share, from any thread.
protocol PeerServices: AnyObject, Sendable {
    var configuration: ConfigurationStore { get }
    var log: Log { get }
    var nodeID: UniqueID { get }
    var lives: PeerLives { get }
    var rollbacks: RollbackWatch { get }
    var founding: Founding { get }
    var addresses: PeerAddresses { get }
    var tls: NodeTLS { get }
    var shardCount: Int { get }
    /// Connections of each loop that have not proven yet who they are.
    var strangersMax: Int { get }
    /// Whether peers are to be read from: not while what they write piles up for a disk that lags.
    var acceptsPeerWrites: Bool { get }

    /// A run of another node has proven whose it is; false if it is no more the one.
    func admit(_ id: UniqueID, life: UInt64) -> Bool
    /// A member of another cluster has dialled this node, and proven that it knows the secret.
    func heardOf(_ hello: PeerHandshake.Hello, at address: SocketAddress, _ topology: Topology)
    /// A member says that this node runs already, at `address`, and which run that is.
    func noteCopy(of node: NodeNumber, _ address: String, life: UInt64, nowNs: UInt64)
    /// This node's control link is connected to a run of the member.
    func noteLink(to id: UniqueID, life: UInt64, at address: String)
    /// A member remembers a later run of this node than the hello named.
    func noteForgotten(_ life: UInt64, by id: UniqueID, _ now: Now)
    /// A frame of that run has carried a higher `durableSequence`.
    func hear(sequence: UInt64, from id: UniqueID, life: UInt64, nowNs: UInt64)
    /// Returns false if a member has seen more of this node than its files have. Nothing may then
    /// be exchanged with it until this node is unverified.
    func accounts(for seen: RunSequences, by id: UniqueID, _ now: Now) -> Bool
    /// Something was learnt about where the member is: all loops try there at once.
    func look(for node: NodeNumber)
    /// Has the loop of `shard` continue a member's connection.
    func move(_ connection: PeerConnection.Transit, to shard: Int)
    /// Whether the failure detector has no doubt about the node.
    func isAlive(_ node: NodeNumber) -> Bool
    /// Why a member that is running cannot be connected to; nil once that is no longer so.
    func note(_ node: NodeNumber, refusal: String?)
    /// For the failure detector: a connection to the node broke.
    func linkBroke(to node: NodeNumber)
    /// Has every loop check its links after a member has stopped responding to probes.
    func linkFellSilent(to node: NodeNumber)
    /// For the control plane; nil: from a node that joins.
    func receiveControl(_ bytes: [UInt8], from node: NodeNumber?, on link: LinkID)
}

extension PeerHost {
    /// Opens a frame's payload, whether it is compressed or not.
    @inline(__always)
    func read(_ payload: [UInt8]) throws(DecodingError) -> PeerPayloadReader {
        guard CompressedFrame.isCompressed(payload) else { return try PeerPayloadReader(payload) }
        return try PeerPayloadReader(try wan.compressor.decompress(payload))
    }
}
