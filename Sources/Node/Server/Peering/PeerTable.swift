internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlatform

/// The peer connections of one loop: one that it opened to each other member, and those that
/// members opened and that were accepted here.
///
/// Requests travel on the opener's connection, answers back on the same. The loop that has the
/// control plane opens a second one to each member, so that what control planes and failure
/// detectors say never waits behind megabytes of data. Confined to its loop.
final class PeerTable {
    /// By node number; nil for this node and for numbers that are no member's.
    private var links: [PeerLink?] = []
    /// The same, for the control plane; empty on other loops.
    private var controlLinks: [PeerLink?] = []
    private var accepted: [UInt64: PeerConnection] = [:] {
        didSet { lastAnswered = nil }
    }
    /// Responses come in runs for one connection, so this saves most lookups.
    private var lastAnswered: PeerConnection?
    private var lastSerial: UInt64 = 0
    private let dirty = DirtyPeers()
    private var hasTicked = false
    let wan = WAN()
    /// More than this waiting for one peer means that it does not read, and new requests to it are
    /// refused: this loop's part of `peer-queue-max`.
    var queueBytesMax = 0

    var acceptedCount: Int { accepted.count }
    var frameCount: UInt64 { dirty.frameCount }
    var messageCount: UInt64 { dirty.messageCount }

    var plaintextCount: Int {
        accepted.values.count { $0.isPlaintext }
            + (links + controlLinks).count { $0?.isPlaintext ?? false }
    }

    /// Opens links to every member that has none and closes those to nodes that have left.
    func update(
        _ topology: Topology, _ host: any PeerHost, _ services: any PeerServices
    ) {
        services.addresses.update(topology)
        wan.update(topology, as: host.number)
        let gone = links.compactMap { $0?.node }.filter { topology.standing(of: $0) != .member }
        update(&links, .requests, topology, host, services)
        // Their requests and locks would otherwise last until they time out.
        for node in gone { host.linkClosed(to: node) }
        if host.index == 0 { update(&controlLinks, .control, topology, host, services) }
        for link in links + controlLinks { link?.followRegion() }
        for connection in accepted.values { connection.followTopology() }
    }

    private func update(
        _ links: inout [PeerLink?], _ purpose: PeerLink.Purpose, _ topology: Topology,
        _ host: any PeerHost, _ services: any PeerServices
    ) {
        for member in topology.activeMembers where member.number != host.number {
            let index = Int(member.number.rawValue)
            while links.count <= index { links.append(nil) }
            if let link = links[index] {
                link.update(address: member.peerAddress)
                link.closeIfUnsupported(topology.featureLevel)
            } else {
                links[index] = PeerLink(to: member, purpose: purpose, host, services, dirty: dirty)
            }
        }
        for index in links.indices {
            guard let link = links[index], topology.standing(of: link.node) != .member else {
                continue
            }
            link.close()
            links[index] = nil
        }
    }

    /// Queues a message on our connection to `node`; false when there is none or too much waits.
    ///
    /// - Parameter isAsynchronous: see `DataPlane.isAsynchronous`.
    /// - Parameter isDeferrable: whether it waits for another message, or for `releaseDeferred`.
    func send(
        _ message: PeerMessage, to node: NodeNumber, by view: PlacementView? = nil,
        isAsynchronous: Bool = false, isDeferrable: Bool = false
    ) -> Bool {
        let index = Int(node.rawValue)
        guard index < links.count, let link = links[index] else { return false }
        return link.send(
            message, by: view, isAsynchronous: isAsynchronous, isDeferrable: isDeferrable,
            queueBytesMax: queueBytesMax)
    }

    /// Sends to the control plane of `node`; nothing when the connection is down.
    ///
    /// - Parameter isAnsweredSoon: an answer comes back on the same connection, or the other side
    ///   stands still.
    func sendControl(_ bytes: [UInt8], to node: NodeNumber, isAnsweredSoon: Bool = false) {
        let index = Int(node.rawValue)
        guard index < controlLinks.count, let link = controlLinks[index] else { return }
        link.send(control: bytes, isAnsweredSoon: isAnsweredSoon)
    }

    /// Tries to reach the node at once, where it is likely to be by what is known now.
    func look(for node: NodeNumber) {
        let index = Int(node.rawValue)
        if index < links.count { links[index]?.look() }
        if index < controlLinks.count { controlLinks[index]?.look() }
    }

    /// The failure detector has declared the node dead.
    func noteDead(_ node: NodeNumber) {
        let index = Int(node.rawValue)
        if index < links.count { links[index]?.reconnectIfRemote() }
    }

    /// The control link to this member, or to another of its region, has stopped responding.
    func noteSilent(_ node: NodeNumber) {
        let index = Int(node.rawValue)
        if index < links.count { links[index]?.reconnectUnlessResponsive() }
    }

    func isControlReady(_ node: NodeNumber) -> Bool {
        let index = Int(node.rawValue)
        return index < controlLinks.count && controlLinks[index]?.isReady ?? false
    }

    func isReady(_ node: NodeNumber) -> Bool {
        let index = Int(node.rawValue)
        guard index < links.count, let link = links[index] else { return false }
        return link.isReady
    }

    /// See `PeerLink.awaitsPausedPeer`.
    func isPaused(_ node: NodeNumber) -> Bool {
        let index = Int(node.rawValue)
        return index < links.count && links[index]?.awaitsPausedPeer == true
    }

    /// What waits for each other member, on the connections of this loop.
    var queues: [PeerQueue] {
        links.compactMap { link in
            guard let link else { return nil }
            return PeerQueue(
                node: link.node, bytes: link.queuedBytes, requests: link.backlog.count,
                refusedCount: link.refusedCount, isLagging: link.backlog.isLagging)
        }
    }

    /// Queues an answer on a connection that a peer opened; nothing when it is gone.
    func answer(_ link: LinkID, _ message: PeerMessage) {
        if lastAnswered?.id != link { lastAnswered = accepted[link.rawValue] }
        lastAnswered?.answer(message)
    }

    func accept(
        _ socket: AcceptedSocket, _ host: any PeerHost, _ services: any PeerServices
    ) {
        let strangers = accepted.values.filter { !$0.isProven && !$0.isClosed }
        // Unauthenticated connections must not take the descriptors of members. Nor may stalled
        // ones keep a member out, so the oldest makes room unless it has only just arrived.
        if strangers.count >= max(1, services.strangersMax) {
            guard let oldest = strangers.min(by: { $0.id.rawValue < $1.id.rawValue }),
                oldest.seconds > 0
            else { return }
            oldest.close()
        }
        lastSerial += 1
        let id = LinkID(loop: host.index, serial: lastSerial)
        guard let connection = PeerConnection(id: id, socket, host, services, dirty: dirty)
        else { return }
        accepted[id.rawValue] = connection
    }

    /// Continues a member's connection that another loop has accepted.
    func adopt(
        _ transit: PeerConnection.Transit, _ host: any PeerHost, _ services: any PeerServices
    ) {
        lastSerial += 1
        let id = LinkID(loop: host.index, serial: lastSerial)
        accepted[id.rawValue] = PeerConnection(id: id, transit, host, services, dirty: dirty)
        accepted[id.rawValue]?.continueAfterTransit()
    }

    /// A later run of the node has come: nothing is sent to earlier ones, nor heard from them.
    func leaveRuns(of id: UniqueID, before life: UInt64) {
        for link in links + controlLinks { link?.leaveRun(of: id, before: life) }
        for connection in accepted.values { connection.leaveRun(of: id, before: life) }
    }

    /// Lets those who have come here ask again who this node is.
    func closeAccepted() {
        for connection in accepted.values { connection.close() }
    }

    /// Tells members that this node is shutting down. Returns whether all have confirmed.
    func announceDrain() -> Bool { accepted.values.count { !$0.announceDrain() } == 0 }

    /// Returns whether a member may have sent requests on the connection.
    func forget(_ link: LinkID) -> Bool {
        accepted.removeValue(forKey: link.rawValue)?.hasServed == true
    }

    /// Writes what this pass has queued, a frame a connection.
    func flush(_ header: PeerFrameHeader) {
        // A switch to TLS needs all requests to have left.
        if hasTicked { releaseDeferred() }
        dirty.flush(header)
        guard hasTicked else { return }
        hasTicked = false
        for link in links { link?.continueSwitch() }
        for link in controlLinks { link?.continueSwitch() }
    }

    var hasDeferred: Bool { dirty.hasDeferred }
    /// Lets the deferred messages leave at the end of this pass.
    func releaseDeferred() { dirty.releaseDeferred() }
    func secondPassed() {
        for link in links + controlLinks { link?.secondPassed() }
        for connection in accepted.values { connection.secondPassed() }
        wan.secondPassed()
    }

    /// To be called every 10 ms.
    func ticked() {
        for link in links { link?.ticked() }
        wan.ticked()
        hasTicked = true
    }

    /// Reads again from peers that had to wait for the disk.
    func resumeHeld() {
        for connection in accepted.values { connection.resume() }
    }

    func closeAll() {
        for link in links + controlLinks { link?.close() }
        for connection in accepted.values { connection.close() }
    }
}

/// What one loop has for one other member, and what it is waiting for from it.
struct PeerQueue: Sendable {
    let node: NodeNumber
    /// Requests that the network has not taken yet.
    var bytes: Int
    /// Requests that are not answered.
    var requests: Int
    /// Requests that were not sent, since too much waited, since the start.
    var refusedCount: UInt64
    /// Whether it has left requests unanswered for half a second.
    var isLagging: Bool

    mutating func add(_ other: PeerQueue) {
        bytes += other.bytes
        requests += other.requests
        refusedCount += other.refusedCount
        isLagging = isLagging || other.isLagging
    }
}

/// The connections that have something to write at the end of this pass.
final class DirtyPeers {
    private var links: [PeerOutput] = []
    /// Those whose open frames hold only messages that may wait.
    private var deferred: [PeerOutput] = []
    /// What all of the loop's connections have sent.
    fileprivate(set) var frameCount: UInt64 = 0
    fileprivate(set) var messageCount: UInt64 = 0

    /// Taken out meanwhile, and put back: a property is looked up at each access.
    func add(_ output: PeerOutput) {
        var all: [PeerOutput] = []
        swap(&all, &links)
        all.append(output)
        swap(&all, &links)
    }

    var hasDeferred: Bool { !deferred.isEmpty }
    func addDeferred(_ output: PeerOutput) { deferred.append(output) }
    func releaseDeferred() { for output in deferred { output.markDirty() } }
    func flush(_ header: PeerFrameHeader) {
        guard !links.isEmpty else { return }
        var due: [PeerOutput] = []
        swap(&due, &links)
        for output in due { output.flush(header) }
        if hasDeferred { deferred.removeAll { !$0.isDeferred } }
        guard links.isEmpty else { return }
        due.removeAll(keepingCapacity: true)
        swap(&due, &links)
    }
}

/// The sending half of a peer connection: gathers a pass's messages into one frame.
final class PeerOutput {
    /// A frame is closed at this size and the next begun, so that a receiver can start on it.
    private static let frameSizeMax = 1 << 20
    /// A larger frame costs more to process than to send on its own.
    private static let deferredSizeMax = 16 << 10
    /// Answers that wait for a peer: past this nothing more is read from it. Four of the largest
    /// values.
    static let answerBytesMax = 64 << 20

    var stream: TCPStream?
    private var writer = PeerFrameWriter()
    private var openBytes = 0
    private var full: [PeerFrameWriter] = []
    private var fullBytes = 0
    private var isDirty = false
    fileprivate private(set) var isDeferred = false
    private let dirty: DirtyPeers
    /// Frames that wait for `release`; nil while they are written at once.
    private var held: [[UInt8]]?
    private var heldBytes = 0
    /// Nil unless the peer is in another region.
    private(set) var channel: WANChannel?

    init(dirty: DirtyPeers) { self.dirty = dirty }

    var queuedBytes: Int {
        (stream?.queuedBytes ?? 0) + fullBytes + openBytes + heldBytes + (channel?.queuedBytes ?? 0)
    }

    /// Sends through a `WANChannel` from now on, if the node is in another region.
    func route(to node: NodeNumber, over wan: WAN) {
        guard let traffic = wan.traffic(with: node) else { return }
        channel = channel ?? WANChannel(wan, traffic)
        channel?.traffic = traffic
    }

    /// Writes what the rate limit has kept back. Returns whether more is waiting.
    func writeFrames(dueBy nowNs: UInt64) -> Bool {
        while let frame = channel?.takeFrame(dueBy: nowNs) {
            if let stream { transmit(frame, to: stream) }
        }
        return channel?.isWaiting ?? false
    }

    /// Keeps frames back from now on.
    func hold() { held = held ?? [] }

    /// Writes the frames that were kept back to the present stream.
    func release() {
        let frames = held ?? []
        (held, heldBytes) = (nil, 0)
        for frame in frames { stream?.write(frame) }
    }

    @inline(__always)
    private func write(
        _ frame: [UInt8], _ priority: WANSchedule.Priority = .foreground, to stream: TCPStream
    ) {
        guard let channel else { return transmit(frame, to: stream) }
        guard let due = channel.submit(frame, priority) else {
            return channel.wan.noteWaiting(self)
        }
        transmit(due, to: stream)
    }

    @inline(__always)
    private func transmit(_ frame: [UInt8], to stream: TCPStream) {
        dirty.frameCount += 1
        guard held != nil else { return stream.write(frame) }
        heldBytes += frame.count
        held?.append(frame)
    }

    func append(
        _ message: PeerMessage, by view: PlacementView? = nil, isAsynchronous: Bool = false,
        isDeferrable: Bool = false
    ) {
        dirty.messageCount += 1
        if channel?.setAside(message, by: view, isAsynchronous: isAsynchronous) == true {
            return markDirty()
        }
        if openBytes >= Self.frameSizeMax || !writer.agrees(with: view) {
            fullBytes += openBytes
            full.append(writer)
            writer = PeerFrameWriter()
        }
        openBytes = writer.append(message, by: view)
        guard isDeferrable, fullBytes + openBytes <= Self.deferredSizeMax else {
            return markDirty()
        }
        if !isDirty, !exchange(&isDeferred, with: true) { dirty.addDeferred(self) }
    }
    @inline(__always)
    fileprivate func markDirty() {
        guard !isDirty else { return }
        isDirty = true
        dirty.add(self)
    }

    func flush(_ header: PeerFrameHeader) {
        (isDirty, isDeferred) = (false, false)
        guard let stream else { return clear() }
        if fullBytes > 0 {
            for index in full.indices { write(full[index].take(header: header), to: stream) }
            full.removeAll()
            fullBytes = 0
        }
        if openBytes > 0 {
            openBytes = 0
            write(writer.take(header: header), to: stream)
        }
        guard let channel else { return }
        for frame in channel.takeBackground(header: header) {
            write(frame, .background, to: stream)
        }
    }

    func clear() {
        (held, heldBytes) = (nil, 0)
        channel?.clear()
        full.removeAll()
        fullBytes = 0
        writer = PeerFrameWriter()
        openBytes = 0
    }
}
