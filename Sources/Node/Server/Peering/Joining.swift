internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPlatform
internal import MartletSettings

/// The way of a new node into a cluster: asks the seeds in turn until one answers.
struct Joining {
    /// When a node stops asking, and founds the cluster itself.
    enum FoundingRule {
        case never
        /// Every seed refuses the connection, or answers that it has no cluster. If one refuses,
        /// the cluster is provisional: see `FoundingCheck`.
        case ifNoMemberRuns
        /// Every seed answers that it has no cluster. One that is down may be a member.
        case ifAllAreNew
    }

    /// Seeds may start at the same time as this node; after so long without an answer from any of
    /// them the operator should know.
    private static let patienceNs: UInt64 = 60_000_000_000
    private static let pauseMs: UInt32 = 250
    /// The pause after a temporary refusal doubles up to this, since members may hold writes during
    /// each attempt.
    private static let deferralMsMax: UInt32 = 8000
    /// A seed whose name takes longer to resolve is asked in a later round.
    private static let lookupMsMax: UInt64 = 1000

    private let wish: JoinClient.Wish
    private let configuration: Configuration
    private let seeds: JoinList
    private let peers: ListeningSocket
    private let tls: NodeTLS
    private let description: MemberDescription
    private let log: Log
    /// Gets the reason whenever a seed does not let the node in.
    var noteWait: (String) -> Void = { _ in }

    init(
        _ wish: JoinClient.Wish, _ configuration: Configuration, _ seeds: JoinList,
        at sockets: NodeSockets, _ description: MemberDescription, _ log: Log
    ) {
        self.wish = wish
        self.configuration = configuration
        self.seeds = seeds
        (peers, tls) = (sockets.peers, sockets.tls)
        self.description = description
        self.log = log
    }

    private var credentials: JoinClient.Credentials { .init(description, configuration, tls) }

    private func open() throws(StartFailure) -> EventLoop {
        do {
            let loop = try EventLoop(name: "joining")
            loop.start()
            try JoiningPort.open(on: peers, tls.acceptor(for: .peer), loop)
            return loop
        } catch {
            throw StartFailure(error.description)
        }
    }

    /// Asks one node once, which need not be a seed.
    func ask(_ address: SocketAddress) throws(StartFailure) -> JoinClient.Outcome {
        let loop = try open()
        defer { loop.stop() }
        return JoinClient.ask(address, to: wish, as: credentials, loop: loop)
    }

    /// Asks each seed once; nil if none sends a topology.
    func askOnce() throws(StartFailure) -> Topology? {
        let loop = try open()
        defer { loop.stop() }
        for seed in seeds.members {
            let outcome = JoinClient.ask(seed, to: wish, as: credentials, loop: loop)
            if case .told(let topology) = outcome { return topology }
        }
        return nil
    }

    /// Blocks until the cluster has decided. Returns nil when none of the others has one, and this
    /// node may make it.
    func run(founding rule: FoundingRule) throws(StartFailure) -> Topology? {
        let loop = try open()
        defer { loop.stop() }
        let deadlineNs = SystemClock.monotonicNs() + Self.patienceNs
        var reasons: [SocketAddress: String] = [:]
        var lastReason = ""
        var deferralMs = Self.pauseMs
        while SystemClock.monotonicNs() < deadlineNs {
            var mayFound = rule != .never
            for seed in seeds.members {
                guard !Lifecycle.shared.isStopRequested else { throw .interruption }
                let reason: String
                let outcome = JoinClient.ask(
                    seed, to: wish, as: credentials, loop: loop, lookupMsMax: Self.lookupMsMax)
                switch outcome {
                case .told(let topology): return topology
                case .refused(let words):
                    throw StartFailure("cannot join the cluster at \(seed): \(words)")
                case .deferred(let words):
                    (reason, mayFound) = (words, false)
                    Pause.milliseconds(deferralMs)
                    deferralMs = min(2 * deferralMs, Self.deferralMsMax)
                case .new: reason = "that node has not joined a cluster yet"
                case .down(let words):
                    reason = words
                    if rule == .ifAllAreNew { mayFound = false }
                case .failed(let words), .copy(let words):
                    reason = words
                    mayFound = false
                }
                lastReason = reason
                noteWait("\(seed): \(reason)")
                if reasons.updateValue(reason, forKey: seed) != reason {
                    log.warn(
                        "waiting to join the cluster",
                        ["address": .describing(seed), "reason": .text(reason)])
                }
            }
            if mayFound { return nil }
            Lifecycle.shared.noteWaitingForMembers()
            Pause.milliseconds(Self.pauseMs)
        }
        let places = seeds.members.map(\.description).joined(separator: ", ")
        let hint =
            seeds.hasOwn
            ? "; if there is no cluster yet, start all of its nodes together, or one of them once "
                + "with 'found yes'" : ""
        throw StartFailure("cannot join the cluster at \(places): \(lastReason)\(hint)")
    }
}
