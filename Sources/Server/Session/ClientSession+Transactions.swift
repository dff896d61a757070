internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletRESP
internal import MartletSettings

/// Which commands run as a `Transaction`, and how.
extension ClientSession {
    /// A command or `MULTI` block with more keys or bytes is applied in parts.
    static let atomicKeysMax = 1024
    static let atomicBytesMax = TransactionStep.recordsSizeMax
    /// The skew between members' clocks that an optimistic read allows for.
    private static let skewMsMax: UInt64 = 250
    private static let leaseMsMin = 3000

    /// Whether a command on these keys is atomic: one of them is in `ordered` mode.
    func areOrdered(_ keys: [TransactionKey]) -> Bool {
        let (topology, mode) = (host.topology, desk.configuration.consistencyMode)
        return keys.contains {
            topology.mode(of: $0.bytes, in: $0.database, otherwise: mode) != .available
        }
    }

    /// - Parameter runningMs: how long the body may compute.
    func transactionOptions(for keys: [TransactionKey], runningMs: Int = 0) -> Transaction.Options {
        let timeoutMs = options.quorums.wanted.timeoutMs ?? desk.configuration.requestTimeoutMs
        let leaseMs = max(Self.leaseMsMin, 3 * timeoutMs) + runningMs
        return Transaction.Options(
            id: host.nextTransactionID(), leaseMs: UInt32(clamping: leaseMs), keys: keys)
    }

    /// The plan of the command in the parser as a transaction, if it needs and allows one.
    func atomic(_ plan: MultiKeyPlan) -> MultiKeyPlan? {
        guard desk.hasCollections, input.parser.argumentCount <= 2 * Self.atomicKeysMax + 16,
            input.parser.commandSize <= Self.atomicBytesMax,
            let use = CommandUse.all(in: input.parser).last,
            !CommandUse.readsUnnamedKeys(input.parser)
        else { return nil }
        let keys = use.keys(in: input.parser).map { input.parser.argument($0.index) }
        guard keys.count <= Self.atomicKeysMax,
            plan.namedDatabase != nil || keys.contains(where: { $0 != keys[0] })
        else { return nil }
        return atomic(plan, use.spec, keys: keys)
    }

    func atomic(_ plan: MultiKeyPlan, _ spec: CommandSpec, keys: [[UInt8]]) -> MultiKeyPlan? {
        let keys = keys.map { TransactionKey($0, in: options.database) }
        guard areOrdered(keys),
            let body = CommandRun(.plan(plan), named: spec.name, in: options.database)
        else { return nil }
        // Of COPY's two keys only one is in this database.
        var settings = transactionOptions(for: plan.namedDatabase == nil ? keys : [])
        (settings.mayRunUnprotected, settings.consistency) = (true, plan.consistency)
        if spec.flags.contains(.readonly) {
            settings.mayWrite = false
            settings.optimisticSinceMs = host.now.wallMs - min(host.now.wallMs, Self.skewMsMax)
        }
        return MultiKeyPlan(transaction: body, settings)
    }

    /// Starts a plan as the next command.
    func start(_ plan: MultiKeyPlan, _ words: PendingReplies.Words, bytes: Int) {
        let progress = PendingReplies.PlanProgress(plan)
        let command = pending.append(
            .plan(progress), words, bytes: bytes, startedNs: desk.loop.now.monotonicNs)
        let runsAlone = plan.runsAlone
        advance(progress, command, [])
        if runsAlone || progress.hasUnbegun { holdBack() }
    }
}
