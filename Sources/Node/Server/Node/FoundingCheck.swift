internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPlatform
internal import MartletRESP
internal import MartletSessions
internal import MartletStorage

/// Ends the provisional state of a cluster that was bootstrapped while some node of the `join` list
/// was down. That node may be a member of the cluster that the founder's lost directory was in.
///
/// The founder asks each listed node until it has answered or joined. A node that has joined asks
/// the members until one is no longer provisional. Confined to the first loop.
final class FoundingCheck {
    enum Role: UInt64 {
        case founder = 1
        case joiner = 2
    }

    /// What a provisional member answers to `JoinClient.Wish.witness`. On the wire.
    static let refusal = "the cluster's bootstrap is not confirmed yet"

    private static let periodMs: UInt64 = 100
    private static let startWaitNs: UInt64 = 500_000_000
    /// A node logs each connection that it refuses.
    private static let refusedPauseMs: UInt64 = 5000

    private let role: Role
    private let credentials: JoinClient.Credentials
    private let services: NodeServices
    private let loop: EventLoop
    /// The listed nodes that have yet to answer.
    private var awaited: [SocketAddress]
    private var beingAsked: Set<SocketAddress> = []
    private var timer: Timer?

    /// Call before the node serves.
    static func start(
        as role: Role, _ seeds: [SocketAddress], _ credentials: JoinClient.Credentials,
        _ services: NodeServices
    ) {
        let loop = services.hosts[0].loop
        loop.perform {
            let check = FoundingCheck(role, seeds, credentials, services, loop)
            check.timer = Timer(loop: loop) { check.ask() }
            check.timer?.set(afterMs: 0, repeatingEveryMs: periodMs)
            check.publish()
        }
    }

    /// Blocks for a moment, so that the clients of an ordinary first start get no error.
    static func awaitUsualAnswers(_ services: NodeServices) {
        let endNs = SystemClock.monotonicNs() + startWaitNs
        while let doubt = services.founding.doubt {
            guard SystemClock.monotonicNs() < endNs else {
                return services.log.warn("the cluster is provisional", ["reason": .text(doubt)])
            }
            Pause.milliseconds(5)
        }
    }

    private init(
        _ role: Role, _ seeds: [SocketAddress], _ credentials: JoinClient.Credentials,
        _ services: NodeServices, _ loop: EventLoop
    ) {
        (self.role, awaited, self.credentials) = (role, seeds, credentials)
        (self.services, self.loop) = (services, loop)
    }

    private var topology: Topology { services.reachability.current.topology }

    private func ask() {
        if services.founding.isGivenUp, let reason = services.founding.obstacle {
            services.refuseData(with: .error("CLUSTERDOWN", .notDone, reason))
            return stop()
        }
        let members = topology.members.filter { $0.id != services.nodeID }.compactMap {
            SocketAddress($0.peerAddress)
        }
        if role == .founder { noteAnswers(of: members) }
        for address in role == .founder ? awaited : members
        where timer != nil && beingAsked.insert(address).inserted {
            JoinClient.begin(
                asking: address, to: role == .founder ? .look : .witness, as: credentials,
                loop: loop
            ) { [self] in note($0, from: address) }
        }
    }

    private func note(_ outcome: JoinClient.Outcome, from address: SocketAddress) {
        guard timer != nil else { return }
        switch outcome {
        case .told(let told) where told.clusterID != topology.clusterID:
            if role == .founder { services.giveUpFounding(for: told.clusterID, heard: address) }
        case .told: if role == .founder { noteAnswers(of: [address]) } else { confirm() }
        case .new: if role == .founder { noteAnswers(of: [address]) }
        case .deferred(let reason): if role == .joiner, reason != Self.refusal { confirm() }
        case .refused:
            return loop.after(ms: Self.refusedPauseMs) { [self] in beingAsked.remove(address) }
        case .down, .failed, .copy: break
        }
        beingAsked.remove(address)
    }

    private func noteAnswers(of addresses: [SocketAddress]) {
        // A founder that has restarted without its list cannot know who is missing.
        guard case let count = awaited.count, count > 0 else { return }
        awaited.removeAll(where: addresses.contains)
        if awaited.isEmpty { confirm() } else if awaited.count < count { publish() }
    }

    private func publish() {
        let places = awaited.isEmpty ? "nodes" : awaited.map(\.description).joined(separator: ", ")
        let reason =
            role == .founder
            ? "this node has bootstrapped a cluster, but \(places) of its 'join' list may belong "
                + "to an existing one: no key is served until each has answered or joined. If they "
                + "are new, start them, or restart this node once with 'found yes'"
            : "this node has joined a cluster whose founder still waits for nodes of its 'join' "
                + "list: no key is served until they have answered"
        services.setProvisional(reason)
    }

    private func confirm() {
        stop()
        _ = services.workers.submit { [services] in
            do throws(StorageError) {
                try NodeFacts(storage: services.storage).store(provisionalRole: nil)
            } catch {
                services.fail("failed to record that the cluster is confirmed: \(error)")
            }
            services.setProvisional(nil)
            services.log.info("the cluster is confirmed as the only one", [:])
        }
    }

    private func stop() { timer.take()?.close() }
}

extension NodeServices {
    /// - Parameter reason: nil once the cluster is confirmed.
    fileprivate func setProvisional(_ reason: String?) {
        // The code with which Redis refuses commands until it knows its data.
        refuseData(with: reason.map { .error("LOADING", .notDone, $0) })
        founding.doubt = reason
    }

    fileprivate func refuseData(with refusal: Reply?) {
        for loop in 0..<shardCount { onDesk(loop) { $0.dataRefusal = refusal } }
    }
}
