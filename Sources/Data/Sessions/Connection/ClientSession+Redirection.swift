internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletPlacement
internal import MartletRESP

// Sentinel clients and load balancers choose a node only when they connect. So a node that they
// should leave closes their connections.

/// A period in which the node reaches too few members for the default quorums.
struct NetworkCut {
    /// A shorter one, such as a peer's restart, closes nothing.
    static let toleratedSeconds = 3
    /// Clients that have no other node reconnect no more often than this.
    static let connectionNsMin: UInt64 = 5_000_000_000

    /// What a connection's commands on keys have met during the cut.
    enum Outcome {
        case none, served, refused
        /// A command with quorums of its own has succeeded, so the client is prepared for cuts.
        case servedAtOwnQuorum
    }

    /// Counted in ticks, so that a stalled process does not take its pause for a cut.
    var seconds = 0
    /// When `seconds` reached `toleratedSeconds`.
    var confirmedNs: UInt64?
    /// Including this node.
    var reachableCount = 0
}

extension ClientDesk {
    /// Call every second.
    ///
    /// - Parameter reachableCount: of the members, including this node; nil if they are enough.
    public func noteCut(reachableCount: Int?) {
        guard let reachableCount else {
            if cut.take() != nil { for session in sessions.all { session.cutOutcome = .none } }
            return
        }
        var current = cut ?? NetworkCut()
        current.seconds += 1
        current.reachableCount = reachableCount
        if current.seconds == NetworkCut.toleratedSeconds {
            current.confirmedNs = loop.now.monotonicNs
        }
        cut = current
        for session in sessions.all where session.isStranded(by: current) {
            session.record(.closedDuringCut)
            session.closeWhenAnswered()
        }
    }

    /// After `SENTINEL FAILOVER`, on the former master. Clients with `RINGWATCH` use all nodes.
    public func closeForFailover() {
        for session in sessions.all where session.mayUseData && session.options.ringWatch == nil {
            session.closeWhenAnswered()
        }
    }
}

extension ClientSession {
    private static let codesOfCut = ["NOQUORUM", "CLUSTERDOWN", "TRYAGAIN", "CLOCK"]

    @inline(never)
    func noteDuringCut(_ reply: Reply, to command: CommandID?) {
        guard let command, cutOutcome != .servedAtOwnQuorum else { return }
        let spec = CommandTable.spec(command)
        let replies = if command == .exec, case .array(let all) = reply { all } else { [reply] }
        if replies.contains(where: { Self.codesOfCut.contains($0.errorLine?.code ?? "") }) {
            if !Self.isDiagnostic(spec) { cutOutcome = .refused }
        } else if !reply.isError, !spec.keys.isEmpty || command == .dynamoCall {
            if spec.group == .martlet {
                cutOutcome = .servedAtOwnQuorum
            } else if cutOutcome == .none {
                cutOutcome = .served
            }
        }
    }

    fileprivate func isStranded(by cut: NetworkCut) -> Bool {
        guard let confirmedNs = cut.confirmedNs, mayUseData,
            desk.loop.now.monotonicNs >= info.connectedNs + NetworkCut.connectionNsMin
        else { return false }
        if consistency.quorums != Quorums() {
            let own = desk.rules.resolve(consistency)
            if min(own.r, own.w) <= cut.reachableCount { return false }
        }
        switch cutOutcome {
        case .refused: return true
        case .served, .servedAtOwnQuorum: return false
        // Subscribers and blocked clients get no error. One that comes back has no other node.
        // A command that waits for the cut to end decides by its outcome.
        case .none:
            return info.connectedNs < confirmedNs
                && (pending.isEmpty || blocked != nil || changeRead != nil)
        }
    }

    /// False for the connections of Sentinel clients to their sentinels, of monitoring and of
    /// operators.
    fileprivate var mayUseData: Bool {
        guard state.isOpen, !isOnSentinelPort, mode == .normal else { return false }
        guard subscriptions.isEmpty else {
            return !subscriptions.all.allSatisfy(SentinelChannels.contains)
        }
        return !(info.lastCommand.map { Self.isDiagnostic(CommandTable.spec($0)) } ?? false)
    }

    private static func isDiagnostic(_ spec: CommandSpec) -> Bool {
        // A Sentinel client begins a data connection with `ROLE`.
        guard spec.keys.isEmpty, !spec.categories.contains(.keyspace), spec.id != .role else {
            return false
        }
        return spec.group == .server || spec.group == .cluster || spec.flags.contains(.admin)
    }
}
