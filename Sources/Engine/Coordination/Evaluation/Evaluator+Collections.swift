internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletRESP

extension Evaluator {
    /// What a command gets to see of `object`.
    @inline(__always)
    static func makeInput(_ object: borrowing Object, _ context: inout ShardContext)
        -> EvaluationInput
    {
        // The counters tell apart the commands of one pass, which share the time.
        let count = context.counters.reads &+ context.counters.writes
        return EvaluationInput(
            object, nowMs: context.now.wallMs, valueSizeMax: context.settings.valueSizeMax,
            randomSeed: context.now.monotonicNs ^ count << 40)
    }

    /// The error for storing a collection; nil if the feature level allows it. Sessions refuse the
    /// types' own commands, but `RESTORE` and `DIMPORT` get this far.
    static func refusalOfCollections(_ context: ShardContext) -> Reply? {
        let level = context.routing.featureLevel
        guard level < .collections else { return nil }
        return .error(
            "ERR " + FeatureLevel.collections.refusal(of: "a value other than a string", at: level))
    }
}
