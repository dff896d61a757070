internal import MartletCommands
internal import MartletEngineInterface
internal import MartletMembership
internal import MartletRESP
internal import MartletRecords

extension ClientDesk {
    func reach(ofWriteTo key: ObjectKey, _ wanted: ConsistencyOverride) -> WriteReach {
        guard planner.hasRegions else { return WriteReach() }
        return host.reach(ofWriteTo: key, rules.resolve(wanted, for: key.bytes))
    }
}

/// What a transaction needs of other regions.
extension Driver {
    func hasKey(where matches: (WriteReach) -> Bool) -> Bool {
        desk.planner.hasRegions
            && group.keys.keys.contains { matches(desk.reach(ofWriteTo: $0, sender.consistency)) }
    }

    /// Whether a cut of the WAN fails some of its writes. It then never gives up atomicity for
    /// want of a quorum, since its other writes would succeed at each retry.
    var needsOtherRegions: Bool { hasKey { $0.isGlobal || $0.awaitsRegions } }

    /// Waits until the regions have what the write commands have read and left unchanged. That may
    /// be the result of an earlier attempt which only this region has.
    func confirmUnchanged(then next: @escaping () -> Void) {
        guard desk.planner.hasRegions else { return next() }
        let step = Operation.step(TransactionStep(id, .prepare, confirms: true))
        let keys = heldKeys.filter { index in
            let (key, state) = (group.keys.keys[index], group.keys.values[index])
            // A log commits nothing that its regions lack.
            return state.isUsedByWriter && !state.isDirty
                && desk.planner.firstLinearizable(of: [key]) == nil
                && desk.reach(ofWriteTo: key, sender.consistency).awaitsRegions
        }
        guard !keys.isEmpty else { return next() }
        let items = keys.map { RequestBatches.Item(key: group.keys.keys[$0], operation: step) }
        desk.batches.send(items, for: sender) { [self] replies in
            let failure = replies.lazy.compactMap { StepResult.Prepare.decode($0).failure }.first
            if let failure { fail(failure) } else { next() }
        }
    }
}
