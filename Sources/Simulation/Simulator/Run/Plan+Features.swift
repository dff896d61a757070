internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement

/// The feature level, the modes and the workloads of a run.
extension Plan {
    /// One run in eleven upgrades from an earlier level, and one in twelve has `available` as its
    /// default mode. The others run what a new cluster does.
    mutating func drawFeatures(_ random: inout SeededRandom) {
        let old: FeatureLevel = random.oneIn(3) ? .initial : .collections
        options.builds = Upgrades.firstBuilds(of: options.seed, nodes: options.nodes, old: old)
        options.featureLevel = options.builds == nil ? .highest : old
        guard storm == nil else { return }
        if random.oneIn(12) { options.mode = .available }
        options.announcesSpace = !random.oneIn(3)
        hasRaces = random.oneIn(5)
        hasCollections = options.builds == nil && random.oneIn(3)
        guard options.featureLevel >= .collections, !random.oneIn(3) else { return }
        addWorkloads(&random)
    }

    private mutating func addWorkloads(_ random: inout SeededRandom) {
        workloads = SessionPlan(&random)
        options.keyEventClasses = [.keyeventChannel, .expired]
        // A transaction takes several round trips, and waits for others.
        options.consistency.timeoutMs = 1000
        options.weather.messageMs = min(options.weather.messageMs, 10)
        options.weather.keepsOrder = true
        healthySteps = Int.random(in: 0...200, using: &random)
    }

    /// The same workloads in a small cluster without other clients, to find an injected bug sooner.
    mutating func keepToSessions(_ random: inout SeededRandom) {
        (options.featureLevel, options.announcesSpace) = (.highest, true)
        addWorkloads(&random)
        (sessions, pipelines, hasScans) = (0, nil, false)
    }
}
