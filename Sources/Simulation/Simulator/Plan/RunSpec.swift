internal import MartletInjection

/// What a run must have. Its seed draws the rest.
public struct RunSpec: Sendable {
    /// Limits runs to one area. The raw value is the flag of `martlet-sim`.
    public enum Emphasis: String, CaseIterable, Sendable {
        case races, stalls, rounds, linearizable, atomicity, queries, indexes, regions
    }

    /// Whether every run is a long one. Otherwise the seed decides.
    public var isLong = false
    var needs: [Need] = []
    /// These happen more often than others.
    var faults: [Fault] = []
    /// The workloads of sessions; nil for any.
    var features: [Feature]?
    var forcesRegions = false
    /// Whether it has only what one bug needs. The control run of a search has no `bug`.
    var isBugSearch = false
    var bug: InjectedBug?

    public init(_ emphasis: Emphasis? = nil, isLong: Bool = false) {
        self.isLong = isLong
        switch emphasis {
        case .races: needs = [.races]
        case .stalls: needs = [.stalls]
        case .rounds: needs = [.rounds]
        case .linearizable: needs = [.logs]
        case .atomicity: needs = [.atomicity]
        case .queries: needs = [.jobs]
        case .indexes: needs = [.searches]
        case .regions: forcesRegions = true
        case nil: break
        }
    }

    /// Whether the run draws from all faults, operator actions and clients.
    var isFullMix: Bool { !isBugSearch && needs.isEmpty }

    var hasEmphasis: Bool {
        [.races, .stalls, .rounds, .logs, .jobs, .searches, .atomicity].contains(
            where: needs.contains)
    }

    /// One seed in so many gives a long run.
    private static let longOneIn: UInt64 = 19

    /// With the length and the emphasis that the seed draws. In the full mix few calls meet on one
    /// key and time limits cannot be checked, so some of its seeds get an emphasis.
    func resolved(seed: UInt64) -> RunSpec {
        var spec = self
        if seed.isMultiple(of: Self.longOneIn), !isBugSearch { spec.isLong = true }
        guard isFullMix, RunKind(of: seed) == .data else { return spec }
        switch seed % 7 {
        case 0: spec.needs = [.races]
        case 1: spec.needs = [.logs]
        case 2: spec.needs = [.atomicity]
        case 3 where seed % 3 == 0: spec.needs = [.jobs]
        case 3 where seed % 3 == 1: spec.needs = [.searches]
        case 4 where !spec.isLong, 5 where !spec.isLong && seed % 2 == 0: spec.needs = [.stalls]
        default: break
        }
        return spec
    }

    /// Runs a seed to its end, or to its first broken rule. Keeping the last `eventsMax` events
    /// makes it much slower.
    public func run(_ seed: UInt64, eventsMax: Int = 0) throws -> SimulationResult {
        try SimulationResult(Plan(seed: seed, self), eventsMax: eventsMax)
    }
}
