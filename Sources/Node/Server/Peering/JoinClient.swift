internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlatform
internal import MartletSettings
internal import Synchronization

/// Asks a cluster to take this node in, or which members it has: over the peer protocol, any
/// member, which passes the first on to whoever leads.
///
/// Used once, and confined to its loop.
final class JoinClient: StreamHandler {
    enum Wish: Sendable {
        case join
        /// To be told the topology, and no more.
        case look
        /// The same, without waiting long for a node that is starting too.
        case glance
        /// The same, but a member whose data is unverified declines.
        case witness
        /// To be told, as this member in this run, whether it runs already. The handshake is not
        /// completed, so the other side does not take this run for the member.
        case probe(cluster: UniqueID, NodeNumber, life: UInt64, previous: UInt64)
    }

    /// Who asks, and what it proves that with.
    struct Credentials: Sendable {
        let description: MemberDescription
        let secrets: ClusterSecrets
        let tls: NodeTLS

        init(_ description: MemberDescription, _ configuration: Configuration, _ tls: NodeTLS) {
            (self.description, self.tls) = (description, tls)
            secrets = ClusterSecrets(configuration)
        }
    }

    enum Outcome: Sendable {
        case told(Topology)
        /// The cluster has decided against it; trying again changes nothing by itself.
        case refused(String)
        /// The cluster cannot decide now, or a member is silent: asking again may help.
        case deferred(String)
        /// The node there has no cluster, and looks for one too.
        case new
        /// The machine is there, but nothing listens.
        case down(String)
        /// Nobody answered, or not in a way that helps: another seed may, or the same one later.
        case failed(String)
        /// The member that was probed for runs already, at this address.
        case copy(String)
    }

    private static let timeoutMs: UInt64 = 15_000
    private static let probeTimeoutMs: UInt64 = 1500
    private static let topologySizeMax = 16 << 20

    private let wish: Wish
    private let description: MemberDescription
    private let secrets: ClusterSecrets
    private let nonce = PeerLevels.nonce()
    private let proposal: ProposalID
    private var reader = PeerFrameReader(sizeMax: PeerFrameReader.handshakeSizeMax)
    private var isProven = false
    private var stream: TCPStream?
    private var timer: Timer?
    private var done: ((Outcome) -> Void)?

    private init(_ wish: Wish, _ credentials: Credentials, done: @escaping (Outcome) -> Void) {
        self.wish = wish
        (description, secrets) = (credentials.description, credentials.secrets)
        self.done = done
        var random = SeededRandom.fromSystem()
        proposal = ProposalID(joiningUpTo: .highest, random: random.next())
    }

    /// Asks the node at `address`. Call it on `loop`.
    static func begin(
        asking address: SocketAddress, to wish: Wish, as credentials: Credentials, loop: EventLoop,
        lookupMsMax: UInt64? = nil, done: @escaping (Outcome) -> Void
    ) {
        JoinClient(wish, credentials, done: done)
            .start(address, credentials.tls, loop, lookupMsMax: lookupMsMax)
    }

    /// Asks the node at `address` and waits for its answer.
    static func ask(
        _ address: SocketAddress, to wish: Wish, as credentials: Credentials, loop: EventLoop,
        lookupMsMax: UInt64? = nil
    ) -> Outcome {
        let answer = Mutex<Outcome?>(nil)
        let signal = Semaphore()
        let box = AnswerBox(answer)
        loop.post {
            begin(asking: address, to: wish, as: credentials, loop: loop, lookupMsMax: lookupMsMax)
            {
                outcome in
                box.value.withLock { $0 = outcome }
                signal.signal()
            }
        }
        signal.wait()
        return box.value.withLock { $0 } ?? .failed("no response")
    }

    private func start(
        _ address: SocketAddress, _ tls: NodeTLS, _ loop: EventLoop, lookupMsMax: UInt64?
    ) {
        let timeoutMs =
            switch wish {
            case .probe, .glance: Self.probeTimeoutMs
            case .join, .look, .witness: Self.timeoutMs
            }
        stream = tls.connect(
            loop: loop, to: address, timeoutMs: timeoutMs, lookupMsMax: lookupMsMax, handler: self)
        timer = Timer(loop: loop) { [self] in
            finish(.failed("no response in time (is this its 'peer-listen'?)"))
        }
        timer?.set(afterMs: timeoutMs)
    }

    private func finish(_ outcome: Outcome) {
        timer?.close()
        timer = nil
        done?(outcome)
        done = nil
        stream?.close()
    }

    /// A node that joins has no cluster, and nobody looks at its id. These bytes are the end of a
    /// request of HTTP, and of a line: so the admin port of a member, or some other server, answers
    /// at once, by which it is known. ` / HTTP/1.0`, two ends of a line, a space.
    private static let noCluster = UniqueID(high: 0x202F_2048_5454_502F, low: 0x312E_300D_0A0D_0A20)

    private var hello: PeerHandshake.Hello {
        if case .probe(let cluster, let number, let life, let previous) = wish {
            return PeerHandshake.Hello(
                purpose: .member, clusterID: cluster, nodeID: description.id, number: number,
                nonce: nonce, life: life, previousLife: previous)
        }
        return PeerHandshake.Hello(
            purpose: .join, clusterID: Self.noCluster, nodeID: description.id,
            number: NodeNumber(rawValue: 0), nonce: nonce)
    }

    // MARK: StreamHandler

    func streamConnected(_ stream: TCPStream) {
        stream.write(PeerHandshake.frame(.hello(hello)))
    }

    func streamReceived(_ stream: TCPStream, _ bytes: Span<UInt8>) {
        guard isProven || !Self.isOtherPort(bytes) else {
            return finish(
                .refused("this is not a peer port: use the member's 'peer-listen'"))
        }
        reader.append(bytes)
        while !stream.isClosed {
            switch reader.next() {
            case .needMore: return
            case .failed(let reason): return finish(.failed(reason))
            case .payload(let payload):
                if isProven { receiveFrame(payload) } else { greet(payload, stream) }
            }
        }
    }

    /// Whether it is an answer of the clients' port, or of the admin port. As the length of a frame
    /// these letters would be far beyond what a greeting may have.
    private static func isOtherPort(_ bytes: Span<UInt8>) -> Bool {
        guard bytes.count >= 4 else { return false }
        let first = [bytes[0], bytes[1], bytes[2], bytes[3]]
        return first == Array("-ERR".utf8) || first == Array("HTTP".utf8)
    }

    func streamClosed(_ stream: TCPStream, error: PlatformError?) {
        if case .connectionRefused = error { return finish(.down(error?.description ?? "")) }
        finish(.failed(error?.description ?? "the connection was closed"))
    }

    private func outcome(ofProbe payload: [UInt8]) -> Outcome {
        guard case .copy(let address, let life, let code)? = try? PeerHandshake.decode(payload)
        else { return .failed("no other instance of this node is known there") }
        let notice = PeerHandshake.notice(to: hello, life: life, address: address)
        return secrets.key(of: code, over: notice) != nil
            ? .copy(address) : .refused(ClusterSecrets.mismatch)
    }

    private func greet(_ payload: [UInt8], _ stream: TCPStream) {
        if case .probe = wish { return finish(outcome(ofProbe: payload)) }
        switch try? PeerHandshake.decode(payload) {
        case .reject(JoiningPort.refusal): finish(.new)
        case .reject(let reason): finish(.refused(reason))
        case .welcome(let welcome):
            guard let proof = secrets.proof(for: welcome, to: hello) else {
                return finish(.refused(ClusterSecrets.mismatch))
            }
            // Later releases refuse this node themselves.
            guard PeerLevels.named(in: welcome.nonce).upperBound > .initial else {
                return finish(.refused("it runs release 0.1.0"))
            }
            isProven = true
            reader.sizeMax = Self.topologySizeMax
            stream.write(PeerHandshake.frame(.proof(proof)))
            var writer = PeerFrameWriter()
            let request: ControlMessage =
                switch wish {
                case .join: .joinRequest(proposal, description)
                case .look, .glance, .probe: .fetch
                case .witness: .obstacles([])
                }
            writer.append(.control(request.encoded()))
            stream.write(writer.take(header: PeerFrameHeader(epoch: 0)))
        case .hello, .proof, .copy, .forgotten, nil:
            finish(.failed("it does not speak the peer protocol"))
        }
    }

    private func receiveFrame(_ payload: [UInt8]) {
        guard var messages = try? PeerPayloadReader(payload),
            let first = try? messages.next(), case .control(let bytes) = first
        else { return finish(.failed("its response cannot be decoded")) }
        let message: ControlMessage
        do {
            message = try ControlMessage(decoding: bytes)
        } catch {
            return finish(
                .failed(
                    "its response cannot be decoded (\(error.reason)): start this node with the "
                        + "release that the members run"))
        }
        switch message {
        case .accepted(_, let topology), .topology(let topology): finish(.told(topology))
        case .refused(_, let reason, let isFinal):
            finish(isFinal ? .refused(reason) : .deferred(reason))
        case .joinRequest, .propose, .prepare, .prepared, .release, .adopted, .fetch,
            .detector, .consensus, .addresses, .survey, .surveyed, .clock, .inquiry, .progress,
            .statistics, .levelRequest, .announcement, .obstacles:
            finish(.failed("it sent an unexpected response"))
        }
    }
}

private final class AnswerBox: Sendable {
    let value: Mutex<JoinClient.Outcome?>

    init(_ value: consuming Mutex<JoinClient.Outcome?>) { self.value = value }
}
