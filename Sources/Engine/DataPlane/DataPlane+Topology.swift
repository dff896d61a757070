internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Another topology: who goes on, who begins anew, and what goes.
///
/// A request ends where others hold its partition from now on, or where its key was flushed. No
/// client need know of that: a command that has done nothing yet begins anew, with the time that it
/// has left. After a flush that is so of writes, too, since it drops them everywhere. Not of one of
/// a transaction, of which the rest is not carried out.
extension DataPlane {
    mutating func adopt(_ topology: Topology) {
        guard topology.epoch > scope.routing.epoch, intake.suspension == nil else { return }
        let split = scope.split(by: topology)
        if let split {
            intake.coordinator.objects.split(split, scope)
            keeper.split(split, &scope)
            deliverer.split()
            healer.split(split, &scope)
        }
        let former = scope.routing
        let change = scope.routing.adopt(topology, givesEarly: scope.bug == .dropsWhileRead)
        if change.isMove { intake.followMove(change, former: former, &keeper, &scope) }
        if !change.isEmpty {
            let interrupted = interrupt(change)
            if change.isFlush {
                intake.coordinator.objects.dropFlushed(&scope)
                keeper.dropAll(&scope)
            }
            intake.coordinator.objects.leave(change.given, &scope)
            if !change.isMove { intake.coordinator.objects.noteOtherHolders() }
            intake.resume(interrupted, &keeper, &scope)
        }
        mover.follow(change, isSplit: split != nil, &intake.coordinator.objects, &scope)
        healer.follow(change, &scope)
        healer.verify(after: change, intake.coordinator.objects.trees, &scope)
        for one in early.take() {
            receive(
                one.late(nowNs: scope.now.monotonicNs), from: one.node, link: one.link, one.header)
        }
        intake.settleStanding(&scope)
    }

    /// This node must not serve. What is under way is not acknowledged either.
    mutating func suspend(_ reason: String) {
        let refusal = Reply.error("CLUSTERDOWN", .notDone, "\(reason)")
        intake.suspend(refusal)
        for arrival in interrupt(scope.routing.wholeChange) {
            scope.refuse(arrival.request, refusal, .epoch)
        }
    }

    /// Ends what the change concerns, and returns the commands that have done nothing, in an order
    /// that keeps those of a connection on a key. Those that others coordinate go on: nobody but
    /// they knows what becomes of them.
    mutating func interrupt(_ change: Routing.Change) -> [Arrival] {
        scope.dots.endStandIns()
        if change.isFlush { receiver.refuseAll(&scope) }
        deliverer.interrupt(change)
        intake.abandon(change)
        var interrupted = sendAway(rescues.takeWaiting(change), isFlush: false)
        if change.isFlush || scope.bug != .keepsOldReplicas {
            interrupted += intake.interrupt(change, &scope)
        }
        let waiting = intake.coordinator.objects.takeWaiting(change)
        interrupted += sendAway(waiting, isFlush: change.isFlush)
        interrupted += intake.takeHeavy(change)
        intake.finishInterrupting(&scope)
        return interrupted
    }

    /// Sends away what peers have asked this replica for, who ask again, and returns the commands.
    private mutating func sendAway(
        _ waiters: [ParkedEvents.Waiter], isFlush: Bool
    ) -> [Arrival] {
        waiters.flatMap { waiter in
            switch waiter.event {
            case .request(let request): return [Arrival(request: request, atNs: waiter.sinceNs)]
            case .cover(let covering):
                return intake.coordinator.writes.undo(covering.flight, isDropped: isFlush, &scope)
            case .write, .check, .describe, .expiry, .shedding, .restoration, .handoff, .tombstone,
                .past:
                turnAway(waiter.event, ClientError.abandoned, .epoch)
                return []
            }
        }
    }
}
