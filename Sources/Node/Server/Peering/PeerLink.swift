internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlatform
internal import MartletSettings

/// A connection that one loop of this node keeps to one other member: it says who it is, makes
/// the other side prove itself, and comes back with growing pauses when it breaks.
///
/// A member that is not where it was last known to be may have moved, and somebody else may be
/// there by now. The control plane's link then looks for it elsewhere, too, in turns: whoever
/// answers says who it is, and what one link finds all links know (`AddressBook`).
///
/// Confined to its loop.
final class PeerLink: StreamHandler {
    enum Purpose {
        /// What this loop's shard asks.
        case requests
        /// What the node's control plane and failure detector say.
        case control
    }

    private enum State { case waiting, connecting, greeting, ready, closed }

    /// The pause before the next try doubles from the first to the last, in ms. The last bounds
    /// how long a node that is back stays unnoticed.
    private static let pauseMsMin: UInt64 = 50
    private static let pauseMsMax: UInt64 = 1000
    private static let connectTimeoutMs: UInt64 = 3000
    /// How long a DNS lookup may hold up a try at the member's own address, and at another one.
    private static let lookupMsMax: UInt64 = 1000
    private static let roamingLookupMsMax: UInt64 = 100
    /// From connecting to the end of the handshake, and between a request and a sign of life: a
    /// process that stands still, or a machine that is gone, closes no connection.
    private static let silentSecondsMax = 5
    /// For requests to another region, where a few lost segments in a row take seconds to repeat.
    /// The control link detects an outage sooner.
    private static let remoteSilentSecondsMax = 15
    /// A peer in another region lags after 2 s and not after half a second, which may be one round
    /// trip.
    private static let remoteTickDivisor = 4
    /// A link on which nothing has arrived for this long sends a heartbeat each second. So no
    /// firewall takes it for idle, and it notices a cut without a request.
    private static let idleSecondsMax = 2
    /// Every release answers this at once. The data plane never uses the ID.
    private static let heartbeatID = UInt64.max
    /// After so many, another run of the other side is not taken for a copy.
    private static let doubtfulSecondsMax = 2
    /// What control planes say waits for a peer at most: some of the largest topologies. They say
    /// it again.
    private static let controlBytesMax = 16 << 20

    static let rolledBack = "this node's data directory was rolled back to an earlier state"

    let node: NodeNumber
    private let nodeID: UniqueID
    private var address: String
    private let purpose: Purpose
    private unowned let host: any PeerHost
    private let services: any PeerServices
    private var state = State.waiting
    private let output: PeerOutput
    private var stream: TCPStream?
    private var reader = PeerFrameReader(sizeMax: PeerFrameReader.handshakeSizeMax)
    private var hello: PeerHandshake.Hello?
    /// The run of the other side that this is connected to.
    private var life: UInt64 = 0
    private var heardSequence: UInt64 = 0
    /// The feature levels that this run supports.
    private var levels = FeatureLevel.supported
    private var pauseMs = PeerLink.pauseMsMin
    private var timer: Timer?
    /// Tries since the link was ready last.
    private var tries = 0
    /// Where the present try, or the connection, is.
    private var place = ""
    /// In which the other side has said nothing though something is awaited.
    private var silentSeconds = 0
    private var isAwaiting = false
    /// Since anything has arrived.
    private var idleSeconds = 0
    /// `TCPStream.tookNs` a second ago.
    private var tookNs: UInt64 = 0
    private var skippedTicks = 0
    private var lastProblem = ""
    /// When the other side's clock was taken down last; 0: not on this connection.
    private var clockHeardNs: UInt64 = 0
    /// From one time to the next: clocks drift apart slowly.
    private static let clockPauseNs: UInt64 = 10_000_000
    /// The other side is draining, and waits to hear that nothing is outstanding.
    private var owesDrainConfirmation = false
    private(set) var backlog = PeerBacklog()
    /// Requests that were not sent, since too much waited for the peer.
    private(set) var refusedCount: UInt64 = 0
    private var switchover = TLSSwitchover()
    private var plaintextGrace = PlaintextGrace()

    init(
        to member: Member, purpose: Purpose, _ host: any PeerHost, _ services: any PeerServices,
        dirty: DirtyPeers
    ) {
        (node, nodeID, address) = (member.number, member.id, member.peerAddress)
        self.purpose = purpose
        self.host = host
        self.services = services
        output = PeerOutput(dirty: dirty)
        timer = Timer(loop: host.loop) { [unowned self] in connect() }
        connect()
    }

    var isReady: Bool { if case .ready = state { true } else { false } }

    var queuedBytes: Int { output.queuedBytes }

    /// Queues a message; false when the link is down, or too much waits for the peer already.
    func send(
        _ message: PeerMessage, by view: PlacementView? = nil, isAsynchronous: Bool = false,
        isDeferrable: Bool = false, queueBytesMax: Int
    ) -> Bool {
        guard isReady else { return false }
        guard output.queuedBytes < queueBytesMax, backlog.hasRoom || message.requestID == nil else {
            refusedCount += 1
            return false
        }
        if let channel = output.channel, message.requestID != nil,
            !channel.admits(message, isAsynchronous: isAsynchronous)
        {
            return false
        }
        output.append(message, by: view, isAsynchronous: isAsynchronous, isDeferrable: isDeferrable)
        if message.isAnsweredSoon { isAwaiting = true }
        if message.requestID != nil { backlog.noteSent() }
        return true
    }

    func send(control bytes: [UInt8], isAnsweredSoon: Bool) {
        guard send(.control(bytes), queueBytesMax: Self.controlBytesMax), isAnsweredSoon else {
            return
        }
        isAwaiting = true
    }

    /// To be called every 10 ms.
    func ticked() {
        skippedTicks = output.channel == nil ? 0 : (skippedTicks + 1) % Self.remoteTickDivisor
        if skippedTicks == 0 { backlog.tick() }
        if owesDrainConfirmation, backlog.count == 0 { confirmDrain() }
    }

    private func noteDrain() {
        guard purpose == .requests else { return confirmDrain() }
        host.peerIsDraining(node)
        owesDrainConfirmation = true
    }

    private func confirmDrain() {
        owesDrainConfirmation = false
        output.append(DrainSignal.confirmation.message)
    }

    func update(address newAddress: String) {
        guard newAddress != address else { return }
        address = newAddress
        look()
        // What it left may take long to break.
        if place != newAddress { stream?.close() }
    }

    /// To be called when the topology has changed.
    func closeIfUnsupported(_ level: FeatureLevel) {
        if isReady, let reason = level.refusal(ofNodeSupporting: levels) { drop(reason) }
    }

    /// To be called when the topology has changed.
    func followRegion() {
        output.route(to: node, over: host.wan)
        output.channel?.carriesData = purpose == .requests
    }

    /// Frees what waits for a peer behind a cut WAN. A new connection also works as soon as the WAN
    /// does, while TCP may have backed off for minutes on the old one.
    func reconnectIfRemote() {
        guard isReady, output.channel != nil, !awaitsPausedPeer else { return }
        drop("declared dead by the failure detector")
    }

    /// An idle connection shows no cut, and a peer that others still reach is never declared dead.
    func reconnectUnlessResponsive() {
        guard isReady, backlog.count == 0 || silentSeconds > Self.doubtfulSecondsMax,
            !awaitsPausedPeer
        else { return }
        drop("the member does not respond to probes")
    }

    /// Something was learnt about where the other side is.
    func look() {
        guard !isReady else { return switchover.tryAgainSoon() }
        tries = 0
        pauseMs = Self.pauseMsMin
        connect()
    }

    /// Another run of the node has taken its place.
    func leaveRun(of id: UniqueID, before later: UInt64) {
        if id == nodeID, isReady, life < later {
            drop("superseded by a newer incarnation of the node")
        }
    }

    func close() {
        state = .closed
        timer?.close()
        switchover.reset()
        stream?.close()
    }

    func secondPassed() {
        if isPlaintext { considerTLS() }
        defer { sendHeartbeatIfIdle() }
        guard isAwaiting else { return }
        let isRemote = output.channel?.carriesData == true
        if isRemote, isTransmitting() { silentSeconds = 0 }
        silentSeconds += 1
        if silentSeconds > Self.doubtfulSecondsMax, purpose == .control {
            services.lives.unlink(nodeID)
        }
        let secondsMax = isRemote && isReady ? Self.remoteSilentSecondsMax : Self.silentSecondsMax
        guard silentSeconds > secondsMax, !awaitsPausedPeer else { return }
        if purpose == .control, isReady, output.channel != nil { services.linkFellSilent(to: node) }
        drop("nothing received for \(silentSeconds - 1) s")
    }

    private func sendHeartbeatIfIdle() {
        idleSeconds += 1
        guard isReady, idleSeconds >= Self.idleSecondsMax else { return }
        output.append(.epochWanted(id: Self.heartbeatID))
        isAwaiting = true
    }

    /// Whether the member's process seems paused, on a machine that responds. The link then lasts
    /// for as long as commands wait: the member will answer the writes that it has been sent.
    var awaitsPausedPeer: Bool {
        guard isReady, purpose == .requests, stream?.isAcknowledged == true,
            !services.isAlive(node)
        else { return false }
        let waitMs = services.configuration.current.consistency(n: 1).silenceMs
        return waitMs > 0 && silentSeconds <= Self.silentSecondsMax + Int(waitMs / 1000)
    }

    /// Whether requests are still leaving: on a slow link a large value takes longer than any
    /// timeout, and would never arrive.
    private func isTransmitting() -> Bool {
        let before = exchange(&tookNs, with: stream?.tookNs ?? 0)
        return tookNs > before || output.channel?.delaysForeground == true
    }

    private func connect() {
        guard case .waiting = state else { return }
        place =
            services.addresses.place(of: node, tries: tries, mayRoam: purpose == .control)
            ?? address
        tries += 1
        guard let target = SocketAddress(place) else {
            note("its address is invalid")
            return retry()
        }
        state = .connecting
        stream = services.tls.connect(
            loop: host.loop, to: target, timeoutMs: Self.connectTimeoutMs,
            lookupMsMax: place == address ? Self.lookupMsMax : Self.roamingLookupMsMax,
            handler: self)
    }

    // MARK: StreamHandler

    func streamConnected(_ stream: TCPStream) {
        guard stream === self.stream else { return switchover.connected(stream) }
        if !switchover.isGreeting { state = .greeting }
        isAwaiting = true
        silentSeconds = 0
        reader = PeerFrameReader(sizeMax: PeerFrameReader.handshakeSizeMax)
        let own = services.lives.greeting(for: nodeID)
        let hello = PeerHandshake.Hello(
            purpose: .member, clusterID: host.topology.clusterID, nodeID: services.nodeID,
            number: host.number,
            nonce: PeerLevels.nonce(),
            life: own.life, previousLife: own.previousLife,
            listedID: place == host.topology.member(node)?.peerAddress
                ? nodeID : UniqueID(high: 0, low: 0))
        self.hello = hello
        stream.write(PeerHandshake.frame(.hello(hello)))
    }

    func streamReceived(_ stream: TCPStream, _ bytes: Span<UInt8>) {
        guard stream === self.stream else { return stream.close() }
        isAwaiting = false
        (silentSeconds, idleSeconds) = (0, 0)
        output.channel?.traffic.counts.receivedBytes += bytes.count
        reader.append(bytes)
        while !stream.isClosed {
            switch reader.next() {
            case .needMore: return
            case .failed(let reason): return drop(reason)
            case .payload(let payload):
                let isGreeted = isReady && !switchover.isGreeting
                if isGreeted { receiveFrame(payload) } else { greet(payload, stream) }
            }
        }
    }

    func streamClosed(_ stream: TCPStream, error: PlatformError?) {
        if stream === switchover.stream { return switchFailed(error) }
        guard stream === self.stream else { return }
        switchover.reset()
        let (wasReady, wasRefused) = (isReady, isRefusal(error))
        if wasReady, purpose == .control { services.lives.unlink(nodeID) }
        self.stream = nil
        isAwaiting = false
        silentSeconds = 0
        clockHeardNs = 0
        output.stream = nil
        output.clear()
        backlog.clear()
        owesDrainConfirmation = false
        if case .closed = state { return }
        state = .waiting
        if let error { note(error.description, isRunning: !wasReady && error.isTLSRefusal) }
        if wasReady {
            services.log.debug(
                "lost the connection to a member",
                ["node": .integer(Int(node.rawValue)), "address": .text(address)])
            services.linkBroke(to: node)
            if purpose == .control { services.addresses.lost(node) }
            if purpose == .requests { host.linkClosed(to: node) }
        }
        if wasRefused, purpose == .requests { host.connectionRefused(by: node) }
        retry()
    }

    /// Whether an attempt has shown that the member does not serve at its address. A proxy in front
    /// of a stopped process accepts the connection, and then closes it. Silence shows nothing.
    private func isRefusal(_ error: PlatformError?) -> Bool {
        switch state {
        case .connecting: if case .connectionRefused = error { true } else { false }
        case .greeting: silentSeconds <= Self.doubtfulSecondsMax
        case .waiting, .ready, .closed: false
        }
    }

    private func retry() {
        timer?.set(afterMs: pauseMs)
        pauseMs = min(2 * pauseMs, Self.pauseMsMax)
    }

    // MARK: Handshake and messages

    private var secrets: ClusterSecrets { ClusterSecrets(services.configuration.current) }

    private func greet(_ payload: [UInt8], _ stream: TCPStream) {
        guard let hello, let message = try? PeerHandshake.decode(payload) else {
            return drop("the other side does not speak the peer protocol")
        }
        switch message {
        case .reject(let reason):
            // A node that is still joining has taken the member's address.
            return drop("refused: \(reason)", isRunning: reason != JoiningPort.refusal)
        case .copy(let address, let other, let code):
            guard isProven(code, hello, life: other, address) else { return }
            services.noteCopy(
                of: node, address, life: other, nowNs: host.loop.now.monotonicNs)
            return drop("refused: this node is already running at \(address)", isRunning: true)
        case .forgotten(let life, let code):
            guard isProven(code, hello, life: life, nil) else { return }
            services.noteForgotten(life, by: nodeID, host.loop.now)
            return drop(Self.rolledBack)
        case .welcome(let welcome):
            guard let proof = secrets.proof(for: welcome, to: hello) else {
                return drop(ClusterSecrets.mismatch, isRunning: true)
            }
            let isOther = welcome.nodeID != nodeID || welcome.number != node
            if isOther, host.topology.member(id: welcome.nodeID) != nil {
                return leave(to: welcome.nodeID)
            }
            levels = PeerLevels.named(in: welcome.nonce)
            if !isOther, let reason = host.topology.featureLevel.refusal(ofNodeSupporting: levels) {
                return drop(reason, isRunning: true)
            }
            let isAdmitted = isOther || services.admit(nodeID, life: welcome.life)
            guard !switchover.isGreeting || welcome.life == life else {
                return drop("the node has restarted")
            }
            (life, heardSequence) = (welcome.life, 0)
            stream.write(PeerHandshake.frame(.proof(proof)))
            // One of another cluster should know, too, whose address it has.
            if isOther {
                note("the node at this address is not a member")
                return stream.closeWhenDrained()
            }
            guard isAdmitted else { return dismiss(stream) }

            if purpose == .requests, services.shardCount > 1 {
                stream.write(ShardNotice(shard: host.index, of: services.shardCount).frame)
            }
            stream.write(services.rollbacks.sequences(of: nodeID).frame)
            if switchover.isGreeting { return finishSwitch() }
            becomeReady(stream, clockNs: welcome.monotonicNs)
            if purpose == .control {
                services.noteLink(to: nodeID, life: welcome.life, at: place)
            }
        case .hello, .proof: return drop("unexpected handshake message")
        }
    }

    /// The member's run is older than one that was met before. It learns that when it dials this
    /// node, and is sent the topology since a restored directory may not know this node.
    private func dismiss(_ stream: TCPStream) {
        note("the node at this address is a superseded incarnation")
        if purpose == .control {
            var writer = PeerFrameWriter()
            writer.append(.control(ControlMessage.topology(host.topology).encoded()))
            stream.write(writer.take(header: PeerFrameHeader(epoch: host.topology.epoch)))
        }
        stream.closeWhenDrained()
    }

    /// Whether who knows the cluster's secret has said this of this node.
    private func isProven(
        _ code: [UInt8], _ hello: PeerHandshake.Hello, life: UInt64, _ address: String?
    ) -> Bool {
        let notice = PeerHandshake.notice(to: hello, life: life, address: address)
        guard secrets.key(of: code, over: notice) != nil else {
            drop(ClusterSecrets.mismatch, isRunning: true)
            return false
        }
        return true
    }

    /// Somebody else is here, and has proven who it is.
    private func leave(to other: UniqueID) {
        guard let member = host.topology.member(id: other), member.number != host.number else {
            return drop(
                other == services.nodeID
                    ? "the address leads to this node itself"
                    : "the node at this address is not a member")
        }
        drop("the address belongs to node \(member.number)")
        services.addresses.met(member.number, at: place, isConnected: false)
        services.look(for: member.number)
    }

    private func becomeReady(_ stream: TCPStream, clockNs: UInt64) {
        state = .ready
        services.lives.letIn()
        reader.sizeMax = PeerFrameReader.payloadSizeMax
        pauseMs = Self.pauseMsMin
        tries = 0
        lastProblem = ""
        if isReporting { services.note(node, refusal: nil) }
        output.stream = stream
        services.log.debug(
            "connected to a member",
            ["node": .integer(Int(node.rawValue)), "address": .text(place)])
        if let failure = stream.lookupFailure, isReporting {
            services.log.warn(
                "connected to a member at its last known address",
                ["node": .integer(Int(node.rawValue)), "reason": .describing(failure)])
        }
        switch purpose {
        case .requests:
            host.linkOpened(to: node)
            hear(clockNs: clockNs)
        case .control:
            services.addresses.met(node, at: place, isConnected: true)
            // The links of requests do not search.
            if place != address { services.look(for: node) }
            host.controlLinkOpened(to: node, levels: levels)
        }
    }

    private func receiveFrame(_ payload: [UInt8]) {
        do {
            var messages = try host.read(payload)
            // For the whole frame: an unowned reference is counted at each use.
            let host = host
            host.hear(messages.header, from: node)
            hear(clockNs: messages.header.clocks.monotonicNs)
            if messages.header.durableSequence > heardSequence {
                heardSequence = messages.header.durableSequence
                services.hear(
                    sequence: heardSequence, from: nodeID, life: life,
                    nowNs: host.loop.now.monotonicNs)
            }
            while let message = try messages.next() {
                if message.answeredID != nil {
                    backlog.noteAnswered()
                } else if case .control(let bytes) = message, DrainSignal(bytes) == .notice {
                    noteDrain()
                    continue
                } else if case .control(let bytes) = message,
                    let seen = RunSequences(control: bytes)
                {
                    if services.accounts(for: seen, by: nodeID, host.loop.now) { continue }
                    return drop(Self.rolledBack)
                } else if case .epochTold(Self.heartbeatID, _) = message {
                    continue
                }
                host.receiveAnswer(message, from: node, messages.header)
            }
        } catch {
            drop("a frame cannot be decoded: \(error)")
        }
    }

    /// What the other side's clock showed when it closed the frame that is here now.
    private func hear(clockNs: UInt64) {
        guard purpose == .requests,
            host.loop.now.monotonicNs >= clockHeardNs + Self.clockPauseNs || clockHeardNs == 0
        else { return }
        // Not the time of the pass, which may have begun long before the frame was made.
        clockHeardNs = SystemClock.monotonicNs()
        host.hearClock(of: node, remoteNs: clockNs, atNs: clockHeardNs)
    }

    // MARK: From plaintext to TLS

    var isPlaintext: Bool { isReady && stream?.isPlaintext ?? false }

    private func considerTLS() {
        let mode = services.tls.mode
        if plaintextGrace.endsWithThisSecond(mode) { return drop(PlaintextGrace.reason) }
        guard switchover.isDueAfterThisSecond(mode), let target = stream?.peer else { return }
        switchover.begin(
            services.tls.connect(
                loop: host.loop, to: target, timeoutMs: Self.connectTimeoutMs,
                lookupMsMax: Self.lookupMsMax, mayUsePlaintext: false, handler: self))
    }

    /// To be called every 10 ms, when all that was sent has been flushed.
    func continueSwitch() {
        guard let successor = switchover.stream, stream?.isClosed == false,
            switchover.mayTakeOver(backlog, output)
        else { return }
        stream?.closeWhenDrained()
        stream = successor
        output.stream = successor
        streamConnected(successor)
    }

    private func finishSwitch() {
        switchover.reset()
        reader.sizeMax = PeerFrameReader.payloadSizeMax
        output.release()
    }

    /// The link goes on in plaintext.
    private func switchFailed(_ error: PlatformError?) {
        switchover.failed()
        output.release()
        guard let error, isReporting else { return }
        services.log.info(
            "the link to a member stays unencrypted for now",
            ["node": .integer(Int(node.rawValue)), "reason": .describing(error)])
    }

    /// The requests on the link have failed, and must not arrive once a cut has healed.
    private func drop(_ reason: String, isRunning: Bool = false) {
        note(reason, isRunning: isRunning)
        if isReady { stream?.reset() } else { stream?.close() }
    }

    /// All links to a member have the same problem, as a rule, so one of them reports it.
    private var isReporting: Bool { host.index == 0 && purpose == .requests }

    /// Logs a problem once, not at every try; that it is not found elsewhere is none.
    ///
    /// - Parameter isRunning: whether the problem shows that the member is up.
    private func note(_ problem: String, isRunning: Bool = false) {
        guard problem != lastProblem, place == address else { return }
        lastProblem = problem
        if isReporting { services.note(node, refusal: isRunning ? problem : nil) }
        services.log.log(
            isReporting ? .warn : .debug, "no connection to a member",
            [
                "node": .integer(Int(node.rawValue)), "address": .text(address),
                "reason": .text(problem),
            ])
    }
}

extension PlatformError {
    /// Whether the other side has answered, and one side has not accepted the other's TLS.
    fileprivate var isTLSRefusal: Bool {
        guard case .failed(let operation, _, let reason) = self else { return false }
        return operation.hasPrefix("TLS")
            && ["certificate", "alert", "TLS"].contains { reason.contains($0) }
    }
}

extension PeerMessage {
    /// Whether an answer must come within a request's usual time, or the other side stands still.
    /// A forwarded command or a lock may rightly take long.
    fileprivate var isAnsweredSoon: Bool {
        switch self {
        case .write(let id, _, _, _, _, _, _, _, _), .intent(let id, _, _, _, _): id != 0
        case .check, .propose, .batch, .inquiry, .probe: true
        case .lock, .unlock, .chosen, .shown, .outbid, .cellsWanted, .hint, .handoff, .hintsWanted,
            .tree, .treeTold,
            .epochWanted, .batchServed, .forward, .execute, .wait, .bound, .log,
            .wrote, .wroteBeside, .handedOver, .hintsKept, .epochTold, .same, .differs, .forwarded,
            .executed, .refused, .control:
            false
        }
    }
}
