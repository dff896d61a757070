internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPlatform
internal import MartletSettings

/// How a node with an empty data directory enters the cluster of `join`: as a new member, or as the
/// member that has lost this directory. `Readmission` decides; this asks the members.
struct Admittance {
    enum Outcome {
        /// No seed has a cluster, and this node may found it.
        case noCluster
        case joined(Topology)
        case recognized(Member, Topology)
    }

    /// Members that restart together with this node answer within this time.
    private static let patienceNs: UInt64 = 12_000_000_000
    private static let pauseMs: UInt32 = 500
    /// Every member is connected to one that runs, so a few witnesses are enough.
    private static let probesMax = 4

    let configuration: Configuration
    let sockets: NodeSockets
    let seeds: JoinList
    let description: MemberDescription
    /// The number of this run.
    let life: UInt64
    let log: Log
    /// Gets what the node is waiting for.
    let noteWait: (String) -> Void

    /// Blocks until the node is a member, or may found the cluster.
    ///
    /// - Parameter isRestored: whether it has the data of another cluster's backup, with which it
    ///   must not join.
    func run(founding rule: Joining.FoundingRule, isRestored: Bool) throws(StartFailure) -> Outcome
    {
        if isRestored {
            guard let running = try joining(.look).run(founding: rule) else { return .noCluster }
            throw StartFailure(
                "'restore' creates a new cluster, but cluster \(running.clusterID) is running at the "
                    + "addresses in 'join': stop its nodes and empty their data directories, or use "
                    + "'martletctl restore'")
        }
        if configuration.joinsAsNew, description.site == Site() { return try join(founding: rule) }
        guard var topology = try joining(.look).run(founding: rule) else { return .noCluster }

        guard !configuration.joinsAsNew else { return try join(founding: .never) }
        let deadlineNs = SystemClock.monotonicNs() + Self.patienceNs
        var lastReason = ""
        // An earlier start with this directory may have been admitted without hearing of it.
        while topology.member(id: description.id) == nil {
            switch try verdict(&topology) {
            case .new: return try join(founding: .never)
            case .member(let member): return .recognized(member, topology)
            case .refused(let reason, let mayPass):
                guard mayPass, SystemClock.monotonicNs() < deadlineNs else {
                    throw StartFailure("\(configuration.dataDirectory): \(reason)")
                }
                if reason != lastReason {
                    log.warn("cannot identify this member yet", ["reason": .text(reason)])
                }
                lastReason = reason
                noteWait(reason)
                Pause.milliseconds(Self.pauseMs)
                if let told = try joining(.look).askOnce() { topology.update(to: told) }
            }
        }
        return try join(founding: .never)
    }

    private func join(founding rule: Joining.FoundingRule) throws(StartFailure) -> Outcome {
        try joining(.join).run(founding: rule).map(Outcome.joined) ?? .noCluster
    }

    private func joining(
        _ wish: JoinClient.Wish, as other: MemberDescription? = nil
    ) -> Joining {
        var joining = Joining(
            wish, configuration, seeds, at: sockets, other ?? description, log)
        joining.noteWait = noteWait
        return joining
    }

    /// Asks the witnesses, and leaves the newest topology that any of them has.
    private func verdict(_ topology: inout Topology) throws(StartFailure) -> Readmission.Verdict {
        let asked = readmission(topology)
        var silent: NodeNumber?
        var answering: [SocketAddress] = []
        // Another member that is being rebuilt may have shared the only copies with the candidate.
        let isStrict = asked.candidate != nil
        for witness in asked.witnesses {
            guard let address = SocketAddress(witness.peerAddress),
                case .told(let told) = try joining(isStrict ? .witness : .look).ask(address),
                told.clusterID == topology.clusterID
            else {
                silent = witness.number
                break
            }
            answering.append(address)
            topology.update(to: told)
        }
        let newest = readmission(topology)
        guard newest.candidate == asked.candidate, newest.witnesses == asked.witnesses else {
            return .refused("the cluster's membership keeps changing: try again", mayPass: true)
        }
        var runningAt: String?
        if let member = newest.candidate {
            let probe = joining(
                .probe(cluster: topology.clusterID, member.number, life: life, previous: 0),
                as: member.description)
            for address in answering.prefix(Self.probesMax) where runningAt == nil {
                if case .copy(let place) = try probe.ask(address) { runningAt = place }
            }
        }
        return newest.verdict(silent: silent, runningAt: runningAt)
    }

    private func readmission(_ topology: Topology) -> Readmission {
        Readmission(
            topology, isOwn: isOwn, listedCount: seeds.hasOwn ? configuration.join.count : nil)
    }

    /// Host names are compared as they are written: resolving each member's would take too long.
    private func isOwn(_ peerAddress: String) -> Bool {
        if peerAddress == description.addresses.peer { return true }
        guard let address = SocketAddress(peerAddress),
            address.isNumeric || address.host == "localhost"
        else { return false }
        return JoinList.isOwn(address, configuration, sockets)
    }
}

extension Topology {
    fileprivate mutating func update(to told: Topology) {
        if told.clusterID == clusterID, told.epoch > epoch { self = told }
    }
}
