internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Keeping a node that has just started from spreading values whose tombstones were purged.
///
/// Not every rollback of a directory can be detected, and after a purge nothing records that a
/// value was deleted. So a shard exchanges no data of a partition with another replica before it
/// has heard that replica's purge watermark, however long after the start they first meet.
/// Replicas that are unreachable do not hold up the others.
///
/// If a replica has a later watermark, the partition becomes unverified, drops what was purged
/// (`PurgeCatchUp`), and is then compared as usual.
extension Verification {
    private static let graceNs: UInt64 = 1_000_000_000
    private static let retryPauseNs: UInt64 = 500_000_000

    /// Whether every replica of every partition has been heard.
    @inline(__always) var isSettled: Bool { checks.isEmpty }

    /// The shard has started with these partitions, or has found that they are unverified.
    ///
    /// - Parameter empty: further partitions, which have neither records nor a watermark.
    mutating func beginChecks(
        _ partitions: [PartitionID], empty: [PartitionID] = [], _ trees: Forest,
        _ context: inout ShardContext
    ) {
        if injected(.mergesThePast) { return }
        // Waiting for watermarks would also bring the current topology.
        if injected(.servesUnconfirmed) { return }
        guard context.settings.confirmsEpoch else { return }
        for partition in partitions
        where !context.routing.isAlone || context.routing.unverified.contains(partition) {
            let former = checks[partition]
            checks[partition] = WatermarkCheck(
                lag: former?.lag, isBlocking: former?.isBlocking ?? false)
        }
        for partition in empty where !context.routing.isAlone && checks[partition] == nil {
            checks[partition] = WatermarkCheck(wasEmpty: true)
        }
        graceEndNs = context.now.monotonicNs + Self.graceNs
        reviewChecks(trees, &context)
    }

    mutating func tickChecks(_ trees: Forest, _ context: inout ShardContext) {
        let (nowNs, isConfirmed) = (context.now.monotonicNs, context.confirmation.isConfirmed)
        let isGraceOver = nowNs >= graceEndNs
        guard isGraceOver || nowNs >= retryNs || isConfirmed != isTopologyConfirmed else { return }
        isTopologyConfirmed = isConfirmed
        if isGraceOver { graceEndNs = .max }
        if injected(.stopsAskingForCuts), isGraceOver { assumeAllHeard(context.routing) }
        reviewChecks(trees, &context)
    }

    mutating func noteReachable(_ node: NodeNumber, _ trees: Forest, _ context: inout ShardContext)
    {
        reviewChecks(asking: node, trees, &context)
    }

    /// The node may come back on another directory, so it is no longer a source.
    mutating func noteLost(_ node: NodeNumber, _: inout ReplicaStore, _ context: inout ShardContext)
    {
        for partition in checks.keys.sorted() {
            checks[partition]?.forgetSource(node)
            review(partition, &context)
        }
    }

    // MARK: Deciding

    /// Decides about every partition again, and asks the reachable replicas that are not heard yet.
    ///
    /// - Parameter node: the only one to ask; nil for all.
    mutating func reviewChecks(
        asking node: NodeNumber? = nil, _ trees: Forest, _ context: inout ShardContext
    ) {
        if node == nil { retryNs = .max }
        for partition in checks.keys.sorted() {
            for other in review(partition, &context) where other == node ?? other {
                Self.requestWatermark(of: partition, from: other, trees, &context)
                retryNs = min(retryNs, context.now.monotonicNs + Self.retryPauseNs)
            }
        }
    }

    /// Publishes the partition's lag. Returns the replicas to ask.
    @discardableResult
    mutating func review(_ partition: PartitionID, _ context: inout ShardContext) -> [NodeNumber] {
        // The check may be over.
        guard let former = checks[partition] else { return [] }
        var check = former
        let unheard = check.decide(partition, isStarting: graceEndNs < .max, context.routing)
        if check.lag != former.lag {
            outbox.post(.antiEntropy(.lagChanged(partition, check.lag)), &context)
            if check.lag != nil {
                context.confirmation.maybeBehindPurge.insert(partition)
            } else {
                context.confirmation.maybeBehindPurge.remove(partition)
                if context.routing.unverified.contains(partition) { released.append(partition) }
            }
        }
        blockingCount += (check.isBlocking ? 1 : 0) - (former.isBlocking ? 1 : 0)
        invariant(blockingCount >= 0, "more partitions were unblocked than blocked")
        context.confirmation.isFresh = blockingCount == 0
        let isOver = check.lag == nil && unheard.isEmpty && isTopologyConfirmed
        checks[partition] = isOver ? nil : check
        return unheard.filter(context.routing.canReach)
    }

    /// The ID of a request that would exchange data with a replica whose watermark is not known
    /// yet; nil for any other message.
    func blockedRequest(_ message: PeerMessage, from node: NodeNumber, _ routing: Routing)
        -> UInt64?
    {
        func isBlocked(_ position: UInt64) -> Bool {
            awaits(node, routing.partitioning.partition(of: Position(rawValue: position)), routing)
        }
        guard let (id, position) = message.exchangedData else { return nil }
        return isBlocked(position) ? id : nil
    }

    private func awaits(_ node: NodeNumber, _ partition: PartitionID, _ routing: Routing) -> Bool {
        guard let check = checks[partition], !check.wasEmpty else { return false }
        return check.isBlocking
            || !check.heard.contains(node) && !routing.unverified.contains(partition)
                && routing.others(of: partition).contains(node)
    }

    // MARK: Messages

    /// Asks another replica for its watermark. The request is repeated until any response arrives,
    /// so it needs no `RequestTable`: its ID only names the partition.
    static func requestWatermark(
        of partition: PartitionID, from node: NodeNumber, _ trees: Forest,
        _ context: inout ShardContext
    ) {
        let partitioning = context.routing.partitioning
        let message = MaintenanceRequest.watermark(ownMs: trees.whole.watermarkMs(of: partition))
            .message(
                id: BackgroundRequestKind.watermark.id(
                    UInt32(partitioning.name(of: partition).rawValue)),
                position: partitioning.positions(of: partition).lowerBound.rawValue)
        // A move needs the watermark as of its fence. Otherwise a replica whose topology lags can
        // respond too, and must, since commands wait for it.
        let isMoving = context.routing.transfer(of: partition)?.verifier == context.routing.node
        let view =
            isMoving
            ? context.routing.replicas(of: partition).view
            : PlacementView(epoch: context.routing.epoch, fence: 0)
        context.effects.append(.send(node, message, by: view, after: .none))
    }

    /// The request also reports the requester's watermark.
    mutating func serve(
        watermarkMs: UInt64, of partition: PartitionID, _ requester: PeerRequester, _ trees: Forest,
        _ context: inout ShardContext
    ) {
        // Whoever asks a node without other members has a newer topology.
        guard !context.routing.isAlone else { return requester.refuse(.epoch, &context) }
        let ownMs = trees.whole.watermarkMs(of: partition)
        // An unverified replica must not be followed: what it lacks was not purged.
        let isLater = ownMs > watermarkMs && !context.routing.unverified.contains(partition)
        requester.respond(isLater ? WatermarkResponse.later(ms: ownMs) : .notLater, &context)
        // Under another topology it may have asked about a part of this partition only.
        if requester.header.epoch == context.routing.epoch, watermarkMs <= ownMs {
            note(.notLater, of: partition, by: requester.node, &context)
        }
    }

    mutating func receive(
        _ response: PeerResponse, _: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let name = PartitionName(rawValue: UInt16(truncatingIfNeeded: response.id >> 32))
        // After a refusal or a split, the request is repeated.
        guard let watermark = WatermarkResponse(response.message),
            let (partition, partitioning) = context.routing.partitioning.meaning(of: name),
            partitioning == context.routing.partitioning
        else { return }
        // The response to a request from the start may be older than a move's fence.
        let isFromStart = checks[partition].map { $0.wasEmpty && !$0.heard.contains(response.node) }
        if isFromStart != true, !context.confirmation.mayBeBehindPurge(partition),
            !awaits(response.node, partition, context.routing)
        {
            outbox.post(
                .rebalance(.watermarkReported(partition, watermark, by: response.node)), &context)
        }
        note(watermark, of: partition, by: response.node, &context)
        verifyReleased(&context)
    }

    private mutating func note(
        _ watermark: WatermarkResponse, of partition: PartitionID, by node: NodeNumber,
        _ context: inout ShardContext
    ) {
        // The check is over, or the node has reported before.
        guard checks[partition]?.heard.contains(node) == false else { return }
        let isUnverified = context.routing.unverified.contains(partition)
        if case .later(let ms) = watermark {
            if ms > context.clock.stampLimit(context.now).wallMs {
                // Following a watermark from the future would drop current writes.
                guard context.clock.isSound, !isUnverified else { return }
            } else if WatermarkCheck.mayBeSource(node, partition, context.routing) {
                if !isUnverified {
                    context.routing.open([partition], source: node)
                    outbox.post(.partitionsUnverified([partition]), &context)
                    UnverifiedRecords.set(partition, isUnverified: true, &context)
                }
                context.routing.unverified.noteWatermark(ms, of: partition)
                checks[partition]?.sources.append(WatermarkSource(peer: node, watermarkMs: ms))
            }
        }
        checks[partition]?.heard.append(node)
        review(partition, &context)
    }
}

extension PeerMessage {
    /// The ID and ring position of a request that reads or changes a replica's data.
    fileprivate var exchangedData: (id: UInt64, position: UInt64)? {
        switch self {
        case .write(let id, let key, _, _, _, _, _, _, _), .check(let id, let key, _, _, _),
            .lock(let id, let key, _, _, _), .cellsWanted(let id, let key, _),
            .propose(let id, let key, _), .inquiry(let id, let key):
            (id, key.position)
        // They are all of one partition.
        case .handoff(let id, let entries): (id, entries.first?.key.position ?? 0)
        case .tree(let id, .tombstones(let position, _)), .tree(let id, .purge(let position, _, _)),
            .tree(let id, .keys(let position, _, _, _, _, _)),
            .tree(let id, .records(let position, _)):
            (id, position)
        // A forwarded command is refused later, once it is known whether it is a duplicate.
        case .forward, .unlock, .chosen, .intent, .probe, .shown, .outbid, .tree, .hint,
            .hintsWanted, .epochWanted,
            .control, .batch, .batchServed, .execute, .executed, .wait, .bound, .log,
            .wrote, .wroteBeside, .handedOver, .hintsKept, .treeTold, .epochTold, .same, .differs,
            .forwarded, .refused:
            nil
        }
    }
}

// MARK: Injected bugs

extension Verification {
    private mutating func assumeAllHeard(_ routing: Routing) {
        for partition in checks.keys.sorted() where !routing.unverified.contains(partition) {
            checks[partition]?.heard = routing.members
        }
    }
}
