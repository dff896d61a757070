internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlatform
internal import MartletSettings

/// A connection that another node opened to this one: nothing is decoded before it has proven that
/// it knows the cluster's secret, and only joining is talked about with a node that is no member.
///
/// Confined to its loop.
final class PeerConnection: StreamHandler {
    private enum State {
        case awaitingHello
        case awaitingProof(PeerHandshake.Hello, expected: [UInt8])
        case member(NodeNumber)
        case joiner
        /// It was a member: it is told so, and nothing that it says counts.
        case outcast
    }

    /// A member's connection on its way to another loop: see `ShardNotice`.
    struct Transit: Sendable {
        fileprivate let stream: DetachedStream
        fileprivate let node: NodeNumber
        fileprivate let run: (id: UniqueID, life: UInt64)
        fileprivate let ownLife: UInt64
        fileprivate let levels: ClosedRange<FeatureLevel>
        fileprivate let reader: PeerFrameReader
    }

    private static let greetingSecondsMax = 5
    /// A peer behind a cut gives its connection up without closing this end.
    private static let keepAliveSeconds: UInt32 = 30
    /// A joiner waits half as long for its answer.
    private static let joinerSecondsMax = 30
    /// A joiner says little and waits for one answer.
    private static let joinerFrameSizeMax = 64 << 10

    let id: LinkID
    private unowned let host: any PeerHost
    private let services: any PeerServices
    private var state = State.awaitingHello
    private let output: PeerOutput
    private var reads = ForwardedReads()
    private var stream: TCPStream?
    /// Which run of which member the other side is.
    private var run: (id: UniqueID, life: UInt64)?
    /// The run of this node that the other side was told of.
    private var ownLife: UInt64 = 0
    /// False once a message has been served under `id`.
    private var mayMove = true
    private var heardSequence: UInt64 = 0
    private var transitDelay = TransitDelay()
    /// The feature levels that the other side supports.
    private var levels = FeatureLevel.supported
    private var reader = PeerFrameReader(sizeMax: PeerFrameReader.handshakeSizeMax)
    /// Since the connection was opened, as long as it is no member's.
    private(set) var seconds = 0
    private var plaintextGrace = PlaintextGrace()
    /// Whether nothing is read because the disk lags.
    private var isHeld = false
    /// The last one on this connection, in either direction.
    private var drainSignal: DrainSignal?

    init?(
        id: LinkID, _ socket: AcceptedSocket, _ host: any PeerHost, _ services: any PeerServices,
        dirty: DirtyPeers
    ) {
        self.id = id
        self.host = host
        self.services = services
        output = PeerOutput(dirty: dirty)
        let tls = services.tls.acceptor(for: .peer)
        guard let stream = try? TCPStream(socket, loop: host.loop, tls: tls, handler: self) else {
            return nil
        }
        self.stream = stream
    }

    init?(
        id: LinkID, _ transit: Transit, _ host: any PeerHost, _ services: any PeerServices,
        dirty: DirtyPeers
    ) {
        self.id = id
        self.host = host
        self.services = services
        output = PeerOutput(dirty: dirty)
        (state, run, ownLife) = (.member(transit.node), transit.run, transit.ownLife)
        (levels, reader, mayMove) = (transit.levels, transit.reader, false)
        guard let stream = try? TCPStream(transit.stream, loop: host.loop, handler: self) else {
            return nil
        }
        self.stream = stream
        output.stream = stream
    }

    /// Repeats the checks that all loops may have made while none had the connection, and serves
    /// the frames that had arrived.
    func continueAfterTransit() {
        guard let stream, let run else { return }
        guard ownLife == services.lives.life, services.admit(run.id, life: run.life) else {
            return close()
        }
        followTopology()
        receiveFrames(stream)
    }

    /// Whether the other side has shown that it belongs here.
    var isProven: Bool {
        switch state {
        case .awaitingHello, .awaitingProof: false
        case .member, .joiner, .outcast: true
        }
    }

    func answer(_ message: PeerMessage) {
        guard isProven else { return }
        let queuedBytes = output.queuedBytes
        if queuedBytes > 2 * PeerOutput.answerBytesMax, case .differs(let id, _) = message {
            // One read may hold a thousand checks, each of them answered by a large object.
            output.append(.refused(id: id, .overloaded))
        } else if let channel = output.channel, case .treeTold(let id, _) = message,
            !channel.admits(message)
        {
            output.append(.refused(id: id, .overloaded))
        } else if queuedBytes > 3 * PeerOutput.answerBytesMax {
            output.append(reads.rejection(replacing: message) ?? message)
        } else {
            output.append(message)
        }
        // A peer that does not read its answers gets no more of its requests read.
        if queuedBytes > PeerOutput.answerBytesMax { stream?.pauseReading() }
    }

    /// Tells a member, once, that this node is shutting down. Returns whether it has confirmed.
    func announceDrain() -> Bool {
        guard case .member = state else { return true }
        if drainSignal == nil {
            drainSignal = .notice
            output.append(DrainSignal.notice.message)
        }
        return drainSignal == .confirmation
    }

    func close() { stream?.close() }

    var hasServed: Bool { run != nil && !mayMove }
    var isClosed: Bool { stream?.isClosed ?? true }
    var isPlaintext: Bool { stream?.isPlaintext ?? false }

    /// Another run of the node has taken its place.
    func leaveRun(of id: UniqueID, before life: UInt64) {
        if let run, run.id == id, run.life < life {
            drop("superseded by a newer incarnation of the node")
        }
    }

    func secondPassed() {
        if isPlaintext, plaintextGrace.endsWithThisSecond(services.tls.mode) {
            return drop(PlaintextGrace.reason)
        }
        // What the rate limit has kept back may have left without filling the socket.
        if output.channel != nil, let stream, output.queuedBytes == 0 { streamDrained(stream) }
        let secondsMax: Int
        switch state {
        case .awaitingHello, .awaitingProof: secondsMax = Self.greetingSecondsMax
        case .joiner, .outcast: secondsMax = Self.joinerSecondsMax
        case .member: return
        }
        seconds += 1
        if seconds > secondsMax { stream?.close() }
    }

    /// The disk has caught up.
    func resume() {
        guard isHeld else { return }
        isHeld = false
        if output.queuedBytes <= PeerOutput.answerBytesMax { stream?.resumeReading() }
    }

    // MARK: StreamHandler

    func streamReceived(_ stream: TCPStream, _ bytes: Span<UInt8>) {
        output.channel?.traffic.counts.receivedBytes += bytes.count
        reader.append(bytes)
        receiveFrames(stream)
    }

    private func receiveFrames(_ stream: TCPStream) {
        while !stream.isClosed {
            switch reader.next() {
            case .needMore: return holdIfBehind(stream)
            case .failed(let reason): return drop(reason)
            case .payload(let payload): receiveFrame(payload, stream)
            }
        }
    }

    /// What peers write goes on piling up for a disk that lags unless they wait, too.
    private func holdIfBehind(_ stream: TCPStream) {
        guard !isHeld, !services.acceptsPeerWrites else { return }
        isHeld = true
        host.holdPeers()
        stream.pauseReading()
    }

    func streamDrained(_ stream: TCPStream) {
        if !isHeld { stream.resumeReading() }
    }

    func streamClosed(_ stream: TCPStream, error: PlatformError?) {
        self.stream = nil
        output.stream = nil
        host.forget(id)
    }

    // MARK: Handshake and messages

    private func receiveFrame(_ payload: [UInt8], _ stream: TCPStream) {
        switch state {
        case .awaitingHello: takeHello(payload, stream)
        case .awaitingProof(let hello, let expected):
            guard case .proof(let code)? = try? PeerHandshake.decode(payload),
                Cryptography.constantTimeEquals(code, expected)
            else { return reject("authentication failed: 'cluster-secret' differs", stream) }
            admit(hello, stream)
        case .member(let node): takeMessages(payload, from: node)
        case .joiner: takeMessages(payload, from: nil)
        case .outcast: break
        }
    }

    private func takeHello(_ payload: [UInt8], _ stream: TCPStream) {
        let hello: PeerHandshake.Hello
        do {
            guard case .hello(let decoded) = try PeerHandshake.decode(payload) else {
                return drop("unexpected handshake message")
            }
            hello = decoded
        } catch {
            guard case .unknownVersion(let version) = error else {
                return drop("invalid handshake: \(error)")
            }
            return reject(PeerHandshake.refusal(ofVersion: version), stream)
        }
        if let reason = services.configuration.current.refusalOfPeers(users: host.topology.users) {
            return reject(reason, stream)
        }
        levels = PeerLevels.named(in: hello.nonce)
        if hello.purpose == .join || hello.clusterID == host.topology.clusterID,
            let reason = host.topology.featureLevel.refusal(ofNodeSupporting: levels)
        {
            return reject(reason, stream)
        }
        if hello.purpose == .member, hello.clusterID == host.topology.clusterID {
            if let member = host.topology.member(hello.number), member.id != hello.nodeID {
                return reject("node \(hello.number) is registered with a different ID", stream)
            }
            switch verdict(on: hello) {
            case .fine: break
            case .copy(let address, let life):
                let place = String(address.prefix(Self.addressSizeMax))
                let code = prove(PeerHandshake.notice(to: hello, life: life, address: place))
                return reject(
                    .copy(address: place, life: life, code: code),
                    "the peer is a copy of the node running at \(address)", stream)
            case .forgotten(let life):
                let code = prove(PeerHandshake.notice(to: hello, life: life, address: nil))
                return reject(
                    .forgotten(life: life, code: code),
                    "the peer's data directory was rolled back to an earlier state", stream)
            }
        }
        if hello.purpose == .join, let reason = services.founding.obstacle {
            // While this node only listens, whoever joins is to ask again.
            return services.founding.isGivenUp ? reject(reason, stream) : drop(reason)
        }
        let nonce = PeerLevels.nonce()
        let own = services.nodeID
        func code(_ role: PeerHandshake.Role) -> [UInt8] {
            prove(
                PeerHandshake.transcript(
                    role, hello: hello, acceptorID: own, acceptorNonce: nonce))
        }
        ownLife = services.lives.life
        let welcome = PeerHandshake.Welcome(
            nodeID: own, number: host.number, nonce: nonce,
            life: ownLife, code: code(.acceptor),
            monotonicNs: host.loop.now.monotonicNs)
        state = .awaitingProof(hello, expected: code(.opener))
        stream.write(PeerHandshake.frame(.welcome(welcome)))
    }

    /// An address and its port.
    private static let addressSizeMax = 256

    /// Shows that this node knows the cluster's secret.
    private func prove(_ message: [UInt8]) -> [UInt8] {
        Cryptography.hmacSHA256(
            key: Array(services.configuration.current.clusterSecret.revealed.utf8),
            message: message)
    }

    private func admit(_ hello: PeerHandshake.Hello, _ stream: TCPStream) {
        output.stream = stream
        switch hello.purpose {
        case .join:
            state = .joiner
            reader.sizeMax = Self.joinerFrameSizeMax
        case .member:
            guard hello.clusterID == host.topology.clusterID else {
                services.heardOf(hello, at: stream.peer, host.topology)
                return reject("the nodes belong to different clusters", stream)
            }
            guard services.admit(hello.nodeID, life: hello.life) else {
                return drop("superseded by a newer incarnation of the node")
            }
            run = (hello.nodeID, hello.life)
            // A member that this node's topology does not show yet is ahead of it; its frames'
            // epochs make this node fetch the newer one.
            state = .member(hello.number)
            reader.sizeMax = PeerFrameReader.payloadSizeMax
            stream.write(services.rollbacks.sequences(of: hello.nodeID).frame)
            // Its requests may have to wait until this node has asked it something in turn.
            // And if it speaks TLS now, this node's links to it can be encrypted too.
            if !host.isLinked(to: hello.number) || stream.isEncrypted {
                services.look(for: hello.number)
            }
            followTopology()
            guard case .outcast = state else { return }
            services.log.warn(
                "a node that was removed from the cluster has reconnected",
                ["node": .integer(Int(hello.number.rawValue)), "address": .describing(stream.peer)])
        }
    }

    /// To be called when the topology has changed. Whoever is no member any more hears of the
    /// topology that says so, and of nothing else.
    func followTopology() {
        guard case .member(let node) = state else { return }
        output.route(to: node, over: host.wan)
        stream?.setKeepAlive(idleSeconds: Self.keepAliveSeconds)
        if let reason = host.topology.featureLevel.refusal(ofNodeSupporting: levels) {
            return drop(reason)
        }
        switch host.topology.standing(of: node) {
        case .member, .unknown: return
        case .lost, .removed: state = .outcast
        }
        output.append(.control(ControlMessage.topology(host.topology).encoded()))
    }

    private func takeMessages(_ payload: [UInt8], from node: NodeNumber?) {
        do {
            var messages = try host.read(payload)
            // For the whole frame: an unowned reference is counted at each use.
            let host = host
            if let node { host.hear(messages.header, from: node) }
            if messages.header.durableSequence > heardSequence, let run {
                heardSequence = messages.header.durableSequence
                services.hear(
                    sequence: heardSequence, from: run.id, life: run.life,
                    nowNs: host.loop.now.monotonicNs)
            }
            let channel = output.channel
            // The WAN's delay says nothing about this node. Not every frame has a time.
            if channel == nil, case let sentNs = messages.header.clocks.monotonicNs, sentNs > 0 {
                let delayNs = transitDelay.measure(sentNs: sentNs, nowNs: SystemClock.monotonicNs())
                host.noteTransit(delayNs: delayNs)
            }
            while let message = try messages.next() {
                if case .control(let bytes) = message {
                    takeControl(bytes, from: node)
                } else if let node {
                    // The heartbeat also comes on control links.
                    if case .epochWanted = message {} else { channel?.carriesData = true }
                    reads.note(message)
                    host.route(message, from: node, link: id, messages.header)
                } else {
                    return drop("a joining node sent a message that only members may send")
                }
                mayMove = false
            }
        } catch {
            drop("a frame cannot be decoded: \(error)")
        }
    }

    private func takeControl(_ bytes: [UInt8], from node: NodeNumber?) {
        if DrainSignal(bytes) == .confirmation {
            drainSignal = .confirmation
        } else if let node, let notice = ShardNotice(bytes) {
            move(to: notice.counterpart(among: services.shardCount), node)
        } else if let run, let seen = RunSequences(control: bytes) {
            if !services.accounts(for: seen, by: run.id, host.loop.now) {
                drop(PeerLink.rolledBack)
            }
        } else {
            services.receiveControl(bytes, from: node, on: id)
        }
    }

    /// A connection that cannot move works all the same: its requests pass through the mailboxes.
    private func move(to shard: Int, _ node: NodeNumber) {
        guard mayMove, shard != host.index, drainSignal == nil, output.queuedBytes == 0, let run,
            let detached = stream?.detach()
        else { return }
        let transit = Transit(
            stream: detached, node: node, run: run, ownLife: ownLife, levels: levels, reader: reader
        )
        services.move(transit, to: shard)
    }

    private func verdict(on hello: PeerHandshake.Hello) -> PeerLives.Verdict {
        guard hello.nodeID == services.nodeID else { return services.lives.judge(hello) }
        let address = host.topology.member(id: hello.nodeID)?.peerAddress ?? "another address"
        let own = services.lives.life
        return hello.life == own ? .fine : .copy(address: address, life: own)
    }

    private func reject(_ reason: String, _ stream: TCPStream) {
        reject(.reject(reason), reason, stream)
    }

    private func reject(
        _ message: PeerHandshake.Message, _ reason: String, _ stream: TCPStream
    ) {
        stream.write(PeerHandshake.frame(message))
        services.log.warn(
            "a peer was refused",
            ["address": .describing(stream.peer), "reason": .text(reason)])
        stream.closeWhenDrained()
    }

    private func drop(_ reason: String) {
        if let stream {
            services.log.warn(
                "a peer connection was closed",
                ["address": .describing(stream.peer), "reason": .text(reason)])
        }
        stream?.close()
    }
}
