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
            maintenance.split(split, &store, &context)
        }
        let former = context.routing
        let change = context.routing.adopt(topology)
        if change.isMove { coordination.followMove(change, former: former, &store, &context) }
        if !change.isEmpty {
            let interrupted = interrupt(change)
            store.follow(change, &context)
            deliverReports()
            coordination.restart(interrupted, &store, &context)
        }
        maintenance.follow(change, &store, &context)
        for one in early.take() {
            receive(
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
        coordination.refuseSuspended(interrupt(context.routing.wholeChange), &context)
    }

    /// Interrupts the affected requests and returns the commands that had no effect, in connection
    /// order. Forwarded commands continue: only their coordinators know their outcome.
    mutating func interrupt(_ change: Routing.Change) -> [Arrival] {
        store.dots.endFallbackWrites()
        maintenance.interrupt(change, &store, &context)
        coordination.beginInterrupt(change)
        var interrupted = cancel(store.loads.cancelRepairs(at: change.concerns), isFlush: false)
        interrupted += coordination.interruptRounds(change, &store, &context)
        let waiters = store.loads.cancel(at: change.concerns) { _ in true }
        interrupted += cancel(waiters, isFlush: change.isFlush)
        return interrupted + coordination.finishInterrupt(change, &store, &context)
    }

    private mutating func cancel(_ waiters: [LoadWaiter], isFlush: Bool) -> [Arrival] {
        var commands: [Arrival] = []
        for waiter in waiters {
            switch waiter.token.owner {
            case .coordination:
                commands += coordination.cancel(waiter.token, isFlush: isFlush, &context)
            case .maintenance: maintenance.fail(waiter.token, nil, &store, &context)
            }
        }
        return commands
    }
}
