internal import MartletMembership
internal import MartletPlacement

/// The table of workload × mode × fault or action: which have happened in the same run.
public struct Coverage: Sendable, Equatable {
    /// The names of all cells.
    public static let cells = Feature.allCases.flatMap { feature in
        ConsistencyMode.allCases.flatMap { mode in Pairs.kinds.map { name(feature, mode, $0) } }
    }

    private var covered: Set<String> = []

    init(_ groups: [KeyGroup] = [], happened: Set<String> = []) {
        covered = Set(
            groups.flatMap { group in happened.map { Self.name(group.feature, group.mode, $0) } })
    }

    private static func name(_ feature: Feature, _ mode: ConsistencyMode, _ kind: String) -> String
    {
        "\(feature.rawValue), \(mode.rawValue): \(kind)"
    }

    public var emptyCells: [String] { Self.cells.filter { !covered.contains($0) } }

    mutating func add(_ other: Coverage) { covered.formUnion(other.covered) }
}
