internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Adopting a topology.
///
/// A request is interrupted if its partition has moved or its key was flushed. A command that has
/// done nothing yet restarts with the time that it has left, and after a flush so does a write,
/// which the flush has dropped everywhere. Parts of a transaction do not.
extension DataPlane {
    mutating func adopt(_ topology: Topology) {
        guard topology.epoch > context.routing.epoch, !context.confirmation.isSuspended else {
            return
        }

        let split = context.routing.split(by: topology)
        if let split {
            store.split(split, &context)
            store.accounts.invalidateAll(split.finer)
            coordination.logs.split(split)
            maintenance.split(split, &store, &context)
        }
        let former = context.routing
        let change = context.routing.adopt(topology, inFlight: coordination.replicaSets)
        if context.routing.level >= .sixth, former.level < .sixth {
            store.trees.whole.recountKeys()
        }
        adoptBounds(topology, isReset: change.isFlush || split != nil)
        store.adoptIndexes(topology, &context)
        store.journals.adopt(topology, &context)
        blocking.noteRoutingChange()

        coordination.followLogs(&context)
        if change.isMove { coordination.followMove(change, &store, &context) }
        if context.routing.regions.coordinatesOthers(than: former.regions) {
            // What the change concerns must not run before the store has followed it.
            coordination.stopCoordinating(where: { !change.concerns($0) }, &store, &context)
        }
        if !change.isEmpty {
            interrupt(change)
            store.follow(change, &context)
            deliverReports()
            coordination.restart(&store, &context)
        }
        maintenance.follow(change, &store, &context)
        for one in early.take() {
            receiveOnce(
                one.late(nowNs: context.now.monotonicNs), from: one.node, link: one.link, one.header
            )
            deliverReports()
        }
        coordination.reviewConfirmation(&context)
    }

    /// Stops serving. Requests in flight are not acknowledged.
    mutating func suspend(_ reason: String) {
        context.confirmation.isSuspended = true
        coordination.suspend(reason)
        interrupt(context.routing.wholeChange)
        coordination.restart(&store, &context)
    }

    /// Ends what the change concerns. `Coordination.restart` must follow.
    mutating func interrupt(_ change: Routing.Change) {
        store.dots.endFallbackWrites()
        maintenance.interrupt(change, &store, &context)
        coordination.interrupt(change, &store, &context)
        cancel(store.loads.cancelRepairs(at: change.concerns), isFlush: false)
        cancel(store.loads.cancel(at: change.concerns), isFlush: change.isFlush)
        store.suspects.remove { change.concerns($0.position) }
        store.dropCopies(&context) { change.concerns($0.key.position) }
        cancel(store.cancelCellWaiters(at: change.concerns), isFlush: false)
    }

    private mutating func cancel(_ waiters: [LoadWaiter], isFlush: Bool) {
        for waiter in waiters {
            switch waiter.token.owner {
            case .coordination: coordination.cancel(waiter.token, isFlush: isFlush, &context)
            case .maintenance: maintenance.fail(waiter.token, nil, &store, &context)
            }
        }
    }
}
