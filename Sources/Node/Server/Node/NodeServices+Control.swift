internal import MartletEngine
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlatform
internal import MartletRESP
internal import MartletStorage
internal import Synchronization

extension NodeServices: ControlServices {
    func run(on loop: Int, _ work: @escaping @Sendable () -> Void) {
        mailboxes[loop].send(.call { _ in work() })
    }

    func answer(_ link: LinkID, control bytes: [UInt8]) {
        mailboxes[link.loop].send(.answer(link, .control(bytes)))
    }

    func tellShards(_ news: ControlNews) {
        for mailbox in mailboxes { mailbox.send(.news(news)) }
    }

    func adopt(_ topology: Topology, done: @escaping @Sendable () -> Void) {
        for mailbox in mailboxes { mailbox.send(.call { $0.shard?.adopt(topology, done: done) }) }
    }

    func gatherOccupancy(origin: Int, done: @escaping @Sendable (Occupancy) -> Void) {
        gather(origin: origin, { (shard: Shard) in shard.occupancy }) { _, occupancies in
            done(occupancies.max() ?? .idle)
        }
    }

    func gatherMoveProgress(origin: Int, done: @escaping @Sendable (MoveProgress) -> Void) {
        gather(origin: origin, { (shard: Shard) in shard.moveProgress }) { host, told in
            guard var progress = told.first, let topology = host.shard?.topology else { return }
            for other in told.dropFirst() { progress.join(other) }
            progress.join(MoveProgress(settledEpoch: self.soleCopies.settledEpoch(topology, self)))
            done(progress)
        }
    }

    func moveObstacles(_ topology: Topology, as node: NodeNumber) -> [MoveObstacle] {
        let isReceiving = topology.transfers.contains { $0.newcomer == node && $0.isCopying }
        var causes: [MoveObstacle.Cause] = []
        if storage.spaceState == .exhausted || storage.spaceState == .low {
            causes.append(.diskFloor)
        }
        if storage.spaceState == .exhausted { causes.append(.diskExhausted) }
        if isReceiving, reachability.current.clockDefect != nil { causes.append(.clock) }
        if let cause = soleCopies.obstacle { causes.append(cause) }
        if gaps.load(ordering: .relaxed) > 0 { causes.append(.unverified) }
        if reachability.current.isCatchingUp { causes.append(.catchingUp) }
        return causes.map { MoveObstacle($0, at: node) }
    }

    /// A shard goes on under new actors from `horizonMs` on.
    ///
    /// - Parameter hasForgotten: whether that is because the node does not know some of its writes.
    func noteHorizon(_ horizonMs: UInt64, hasForgotten: Bool) {
        epochCeiling.note(reachedMs: horizonMs)
        guard hasForgotten else { return }
        log.warn(
            "this node's disk may lack writes that it has coordinated; it uses new actor IDs",
            ["horizon_ms": .integer(Int(horizonMs))])
    }
}
