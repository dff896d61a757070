internal import MartletCommands
internal import MartletEngineInterface

/// The numbers that a client has asked for its connection, and those that its requests run under:
/// see `ConsistencyRules`.
struct SessionQuorums {
    /// What the connection asks for from now on.
    var wanted = ConsistencyOverride() {
        didSet { (generation, checkedGeneration) = (-1, -1) }
    }
    /// The generation of the rules under which a write has shown that commands without quorums of
    /// their own need no checks.
    var checkedGeneration = -1
    /// The fewest replicas that a write of the connection has waited for.
    var replicasMin: Int?
    /// What that comes to where it depends neither on the command nor on the key.
    private var resolved: Consistency
    /// The rules that this is by.
    private var generation: Int

    init(_ desk: ClientDesk) {
        resolved = desk.rules.resolve(wanted)
        generation = desk.rulesGeneration
    }

    mutating func resolve(_ request: KeyRequest, _ desk: ClientDesk) -> Consistency {
        if request.consistency != nil || desk.hasKeyspaces {
            let all = request.consistency.map { wanted.overridden(by: $0) } ?? wanted
            return desk.rules.resolve(all, for: request.key)
        }
        if generation != desk.rulesGeneration {
            resolved = desk.rules.resolve(wanted)
            generation = desk.rulesGeneration
        }
        return resolved
    }
}
