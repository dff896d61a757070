internal import MartletAdmin
internal import MartletMembership

extension Metric {
    /// What the failure detector sees and does.
    static func detector(_ report: DetectorReport) -> [Metric] {
        let totals = counters.map { name, counter, help in
            Metric.total("martlet_detector_\(name)_total", help, report.counters[keyPath: counter])
        }
        return totals + [
            .gauge(
                "martlet_detector_health_score",
                "Lifeguard local health score of this node: 0 is healthy, 8 is the worst.",
                Double(report.healthScore)),
            Metric(
                "martlet_peer_liveness", .gauge,
                "The failure detector's state for the member: 0 alive, 1 suspect, 2 dead.",
                report.peers.map {
                    MetricSample(Double($0.liveness.rawValue), ["node": "\($0.node)"])
                }),
        ]
    }

    private static var counters: [(String, KeyPath<DetectorReport.Counters, UInt64>, String)] {
        [
            ("messages", \.messages, "Messages sent by the failure detector."),
            ("probes", \.probes, "Failure detector probes started."),
            (
                "acks", \.acks,
                "Failure detector probes that the member answered directly and in time."
            ),
            (
                "indirect_probes", \.indirectProbes,
                "Failure detector probes repeated through other members."
            ),
            (
                "indirect_acks", \.indirectAcks,
                "Indirect probes that reached the member."
            ),
            ("nacks", \.nacks, "Reports from other members that an indirect probe got no answer."),
            ("accusations", \.accusations, "Suspicions of a member that this node started."),
            (
                "suspicions", \.suspicions,
                "Times that a member became suspect, whichever node started the suspicion."
            ),
            ("deaths", \.deaths, "Times that a member was declared dead."),
            ("returns", \.returns, "Times that a dead member became alive again."),
            ("refutations", \.refutations, "Suspicions of this node that it refuted."),
            (
                "pauses", \.pauses,
                "Times that this node stalled for longer than 'probe-period-ms'."
            ),
        ]
    }
}
