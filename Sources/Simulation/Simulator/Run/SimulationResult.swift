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
    public var exercise: Exercise
    /// How long the run took on the cluster's clock.
    public var virtualMs: UInt64
    /// The last things that happened, the oldest first; empty unless the run was traced.
    public var events: [TracedEvent]

    /// Runs a seed to its end, or to its first broken rule.
    ///
    /// - Parameter eventsMax: how many of the last events to keep, in words; 0 is much faster.
    public init(running seed: UInt64, eventsMax: Int = 0) throws {
        try self.init(running: seed, with: Self.emphasis(of: seed), eventsMax: eventsMax)
    }

    /// The same with two or three regions, whatever the seed would draw.
    public init(acrossRegions seed: UInt64, eventsMax: Int = 0) throws {
        self.init(
            try Simulation(seed: seed, Self.emphasis(of: seed), forcesRegions: true), seed: seed,
            eventsMax: eventsMax)
    }

    private static func emphasis(of seed: UInt64) -> Mistake {
        // In the full mix few calls meet on one key, and time limits cannot be checked.
        let emphasis: Mistake.Needs? =
            RunKind(of: seed) == .data
            ? [.races, .logs, .atomicity, nil, nil, nil, nil][Int(seed % 7)] : nil
        return emphasis.map(Mistake.emphasis) ?? .none
    }

    /// Runs only sessions that race on ordered keys.
    public init(racing seed: UInt64, eventsMax: Int = 0) throws {
        try self.init(running: seed, with: .emphasis(.races), eventsMax: eventsMax)
    }

    /// Runs only sessions on linearizable keys.
    public init(logging seed: UInt64, eventsMax: Int = 0) throws {
        try self.init(running: seed, with: .emphasis(.logs), eventsMax: eventsMax)
    }

    /// Runs only transactions on strict keys.
    public init(transacting seed: UInt64, eventsMax: Int = 0) throws {
        try self.init(running: seed, with: .emphasis(.atomicity), eventsMax: eventsMax)
    }

    /// Runs only cluster-wide jobs.
    public init(querying seed: UInt64, eventsMax: Int = 0) throws {
        try self.init(running: seed, with: .emphasis(.jobs), eventsMax: eventsMax)
    }

    /// Runs a seed on engines that make a mistake.
    init(running seed: UInt64, with mistake: Mistake, eventsMax: Int = 0) throws {
        self = try injecting(mistake.injectedBug) {
            try Self(Simulation(seed: seed, mistake), seed: seed, eventsMax: eventsMax)
        }
    }

    private init(_ simulation: Simulation, seed: UInt64, eventsMax: Int) {
        let cluster = simulation.scene.cluster
        if eventsMax > 0 {
            cluster.trace.topics = .everything
            if simulation.plan.storm ?? simulation.plan.aimedFaults != nil {
                cluster.trace.topics.insert(.consensus)
            }
            cluster.trace.eventsMax = eventsMax
        }
        simulation.run()
        self.init(simulation.scene, seed: seed, plan: simulation.plan.text, simulation.exercise)
    }

    private init(_ scene: Scene, seed: UInt64, plan: String, _ exercise: Exercise) {
        let cluster = scene.cluster
        (self.seed, self.plan, self.exercise) = (seed, plan, exercise)
        fingerprint = cluster.fingerprint
        findings = scene.findings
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
