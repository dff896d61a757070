internal import MartletEssentials
internal import MartletPlacement

/// Looks for a smaller run that breaks the same rule as a failing one.
///
/// It removes one part of the plan at a time. That changes the timing of everything after it, so
/// each removal is tried with several schedules. The search is deterministic.
public struct Shrinker {
    public static let runsMax = 300
    private static let schedulesMax: UInt64 = 3

    private var plan: Plan
    private var smallest: SimulationResult
    private var runsLeft: Int
    private let progress: (SimulationResult) -> Void

    /// The smallest failing run that was found, or the seed's own if that passes. `progress` gets
    /// the seed's own run, and each smaller one.
    public static func shrink(
        _ seed: UInt64, _ spec: RunSpec, runsMax: Int = runsMax, eventsMax: Int = 0,
        progress: @escaping (SimulationResult) -> Void = { _ in }
    ) throws -> SimulationResult {
        let plan = Plan(seed: seed, spec)
        var shrinker = Shrinker(
            plan: plan, smallest: try SimulationResult(plan), runsLeft: runsMax, progress: progress)
        progress(shrinker.smallest)
        var size = Int.max
        while !shrinker.smallest.findings.isEmpty, shrinker.smallest.size < size {
            size = shrinker.smallest.size
            try shrinker.removeSteps()
            try shrinker.removeClients()
            try shrinker.removeFaults()
        }
        return try SimulationResult(shrinker.plan, eventsMax: eventsMax)
    }

    private mutating func removeSteps() throws {
        try attempt(if: !plan.lulls.isEmpty) { $0.lulls = [] }
        for steps in [\Plan.steps, \.healthySteps, \.crashSteps] {
            while try attempt(if: plan[keyPath: steps] > 1, { $0[keyPath: steps] /= 2 }) {}
            try attempt(if: plan[keyPath: steps] > 4) {
                $0[keyPath: steps] -= $0[keyPath: steps] / 4
            }
        }
    }

    private mutating func removeClients() throws {
        try attempt(if: plan.pipelines != nil) { $0.pipelines = nil }
        try attempt(if: plan.workloads != nil) { $0.workloads = nil }
        try attempt(if: plan.stringClients > 0) { $0.stringClients = 0 }
        try attempt(if: plan.movesPartitions) { $0.removeMoves() }
        for part in [\Plan.hasCollections, \.hasScans] {
            try attempt(if: plan[keyPath: part]) { $0[keyPath: part] = false }
        }
        try attempt(if: plan.keyspaces.changeOneIn > 0) { $0.keyspaces.removeAll() }
        for feature in plan.workloads?.features ?? [] {
            try attempt(if: plan.workloads?.features.count != 1) {
                $0.workloads?.features = [feature]
            }
        }
        for mode in plan.workloads?.modes ?? [] {
            try attempt(if: plan.workloads?.modes.count != 1) { $0.workloads?.modes = [mode] }
        }
        try attempt(if: plan.workloads?.clients ?? 0 > 2) { $0.workloads?.clients -= 2 }
        try attempt(if: plan.pipelines?.commandsMax ?? 0 > 1) { $0.pipelines?.commandsMax /= 2 }
        try attempt(if: plan.stringClients > 1) { $0.stringClients /= 2 }
        try attempt(if: plan.keysPerKind > 1) { $0.keysPerKind = 1 }
    }

    private mutating func removeFaults() throws {
        try attempt(if: plan.raftFaults?.faults.isEmpty == false) { $0.raftFaults?.faults = [] }
        for parts in [1, 2, 4, 8] where parts <= plan.steps {
            for part in (0..<parts).reversed() {
                let steps = plan.steps * part / parts..<plan.steps * (part + 1) / parts
                try attempt(if: !plan.quietSteps.contains { steps.clamped(to: $0) == steps }) {
                    $0.quietSteps.append(steps)
                }
            }
        }
        for fault in Fault.allCases where smallest.exercise.faults[fault.name] > 0 {
            try attempt(if: plan.faults.contains(fault)) { $0.faults.removeAll { $0 == fault } }
        }
    }

    /// Keeps the change if the run still breaks the rule and is no larger. Returns whether it does.
    @discardableResult
    private mutating func attempt(if applies: Bool, _ change: (inout Plan) -> Void) throws -> Bool {
        guard applies else { return false }
        var candidate = plan
        change(&candidate)
        for _ in 0..<Self.schedulesMax where runsLeft > 0 {
            runsLeft -= 1
            let result = try SimulationResult(candidate)
            if result.findings.first?.checker == smallest.findings.first?.checker,
                result.size <= smallest.size
            {
                if result.size < smallest.size { progress(result) }
                (plan, smallest) = (candidate, result)
                return true
            }
            candidate.random = SeededRandom(seed: candidate.random.next())
        }
        return false
    }
}

extension SimulationResult {
    /// A fault takes longer to understand than an operation.
    fileprivate var size: Int { 10 * exercise.faults.total + operationCount }
}
