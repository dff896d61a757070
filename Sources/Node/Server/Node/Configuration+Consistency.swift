internal import MartletAdmin
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletSettings

extension Configuration {
    /// `stall-wait-ms`, with `auto` resolved.
    var stallMs: Int { stallWaitMs ?? (hasChosenTimeout ? 0 : Int(Consistency.usualStallMs)) }

    /// What requests run under in a cluster with `n` replicas where nobody says anything else.
    func consistency(n: Int) -> Consistency {
        var words = Quorums()
        (words.r, words.w) = (r == .default ? .quorum : r, w == .default ? .quorum : w)
        let timeoutMs = UInt32(clamping: requestTimeoutMs)
        var usual = Consistency(r: 0, w: 0, pr: pr, pw: pw, dw: dw, timeoutMs: timeoutMs)
        usual.stallMs = UInt32(clamping: stallMs)
        return usual.replaced(by: words).among(n)
    }

    /// Those of keys whose keyspace sets none.
    var quorums: Quorums { consistency(n: n).quorums }

    func rules(_ topology: Topology) -> ConsistencyRules {
        ConsistencyRules(settings: consistency(n: topology.n), topology: topology)
    }

    /// What an operator of this node may not have meant: settings that promise less than most
    /// expect, and such as the cluster does not go by.
    func doubts(_ topology: Topology, as own: NodeNumber) -> [String] {
        var doubts: [String] = []
        let n = topology.n
        let quorums = consistency(n: n)
        if let doubt = QuorumReport(quorums).doubt(n: n) { doubts.append(doubt) }
        if self.n != n {
            doubts.append(
                "'n' is \(self.n) here, but the cluster has \(n), which takes precedence: change "
                    + "it with 'martletctl replicas'")
        }
        let count = topology.partitioning.count
        if partitions != count {
            doubts.append(
                "'partitions' is \(partitions) here, but the cluster has \(count), which takes "
                    + "precedence: "
                    + (partitions > count
                        ? "split them with 'martletctl partitions'" : "set it to \(count)"))
        }
        if let known = topology.member(own), known.zone != zone || known.weight != weight {
            doubts.append(
                "the cluster has this node with zone '\(known.zone)' and weight \(known.weight), "
                    + "which take precedence over the configured '\(zone)' and \(weight)")
        }
        return doubts + (topology.member(own).map { siteWarnings(topology, as: $0) } ?? [])
    }
}

extension QuorumReport {
    init(_ consistency: Consistency) {
        self.init(
            r: consistency.r, w: consistency.w, pr: consistency.pr, pw: consistency.pw,
            dw: consistency.dw)
    }
}
