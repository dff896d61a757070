internal import MartletEngine
internal import MartletInjection

/// What came of one seed.
public struct SimulationResult: Sendable {
    public var seed: UInt64
    /// A hash of everything that happened and when: the same for the same seed.
    public var fingerprint: UInt64
    /// What the seed had drawn, for people.
    public var plan: String
    /// Broken rules; empty for a clean run.
    public var findings: [Finding]
    /// Of the first finding.
    public var history: KeyHistory?
    /// Whether the run got to its final checks, which judge what happened long before.
    public var hasRecovered: Bool
    public var exercise: Exercise
    /// What clients have sent before the final reads.
    public var operationCount: Int
    /// How long the run took on the cluster's clock.
    public var virtualMs: UInt64
    /// The last things that happened, the oldest first; empty unless the run was traced.
    public var events: [TracedEvent]

    init(_ plan: Plan, eventsMax: Int = 0) throws {
        let simulation = try injecting(plan.spec.bug) {
            let simulation = try Simulation(plan)
            if eventsMax > 0 {
                let cluster = simulation.scene.cluster
                (cluster.trace.topics, cluster.trace.eventsMax) = (.everything, eventsMax)
                if plan.raftFaults != nil { cluster.trace.topics.insert(.consensus) }
            }
            simulation.run()
            return simulation
        }
        let (scene, cluster) = (simulation.scene, simulation.scene.cluster)
        (seed, self.plan, exercise) = (plan.options.seed, plan.text, simulation.exercise)
        fingerprint = cluster.fingerprint
        (findings, hasRecovered) = (scene.findings, scene.isSettled)
        history = findings.first.map { KeyHistory(of: $0, scene, groups: simulation.groups) }
        operationCount =
            cluster.clients.requests.count { $0.atNs < scene.settledNs ?? .max }
            + simulation.groups.flatMap(\.calls).count { !$0.isFinal }
        virtualMs = cluster.timeNs / 1_000_000
        events = cluster.trace.takeEvents().map {
            TracedEvent(timeUs: $0.timeNs / 1000, who: $0.who, what: $0.what)
        }
        cluster.observer = nil
    }
}

/// One thing that happened in a run.
public struct TracedEvent: Sendable {
    /// Virtual time since the beginning.
    public var timeUs: UInt64
    /// A node, or `A → B`.
    public var who: String
    public var what: String
}
