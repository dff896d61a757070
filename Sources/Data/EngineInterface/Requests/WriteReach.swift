/// How a write of one key depends on other regions.
public struct WriteReach: Sendable, Equatable {
    public var isGlobal = false
    /// Whether it needs certain regions, and not just a number of replicas.
    public var awaitsRegions = false
    /// Whether it must fail, since too few of the replicas in other regions can be reached.
    public var isCutOff = false

    public init() {}
}
