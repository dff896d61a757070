internal import MartletAdmin
internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletHashSlots
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletRecords
internal import MartletSettings

extension NodeAdmin {
    func repair(listsPartitions: Bool) throws(AdminError) -> RepairReport {
        try report(showing: listsPartitions ? RepairChoice() : nil)
    }

    /// Compares what is chosen before what is due.
    func compareNow(_ order: RepairOrder) throws(AdminError) -> RepairReport {
        let choice = RepairChoice(
            node: try peer(order.node), partitions: try partitions(order.part))
        _ = try services.collect(timeoutMs: Self.loopTimeoutMs) { $0.apply(.compareNow(choice)) }
        var report = try report(showing: choice)
        let pairs = report.pairs ?? []
        let later = pairs.count { $0.obstacle?.isInTheWay ?? false }
        report.begun = RepairReport.Begun(
            now: pairs.count - later, later: later, nodes: Set(pairs.map(\.node)).sorted())
        // Who has asked for all does not want to read them.
        if choice.partitions == nil { report.pairs = nil }
        return report
    }

    private func peer(_ number: Int?) throws(AdminError) -> NodeNumber? {
        guard let number else { return nil }
        guard let known = UInt16(exactly: number).map(NodeNumber.init(rawValue:)),
            known != self.number, services.currentState.topology.member(known) != nil
        else { throw .refused("there is no other member with the number \(number)") }
        return known
    }

    private func partitions(
        _ part: RepairOrder.Part
    ) throws(AdminError) -> ClosedRange<UInt16>? {
        let partitioning = services.currentState.topology.partitioning
        switch part {
        case .all: return nil
        case .partitions(let range):
            guard range.lowerBound >= 0, range.upperBound < partitioning.count else {
                throw .refused("partitions must be 0 to \(partitioning.count - 1)")
            }
            return UInt16(range.lowerBound)...UInt16(range.upperBound)
        case .slots(let range):
            guard range.lowerBound >= 0, range.upperBound < slotCount else {
                throw .refused("slots must be 0 to \(slotCount - 1)")
            }
            let ends = [range.lowerBound, range.upperBound].map {
                partitioning.partition(ofSlot: UInt16($0)).rawValue
            }
            return ends[0]...ends[1]
        case .key(let key):
            guard key.count <= KeyRequest.keySizeMax else {
                throw .refused("the key exceeds \(KeyRequest.keySizeMax) bytes")
            }
            let partition = partitioning.partition(of: ObjectKey(key).position).rawValue
            return partition...partition
        }
    }

    /// - Parameter choice: the partitions to be shown one by one.
    private func report(showing choice: RepairChoice?) throws(AdminError) -> RepairReport {
        let parts = try services.collect(timeoutMs: Self.loopTimeoutMs) { shard in
            (
                shard.dataPlane.maintenanceStatus.repairPairs, shard.dataPlane.counters,
                shard.dataPlane.maintenanceStatus.purgeStatistics
            )
        }
        let pairs = parts.flatMap(\.0)
        let state = services.currentState
        let nowNs = SystemClock.monotonicNs()
        func seconds(since ns: UInt64) -> Int { Int((nowNs - min(nowNs, ns)) / 1_000_000_000) }
        let figures = RepairStatistics.sum(pairs)
        let peers = figures.map { figures in
            RepairReport.Peer(
                number: Int(figures.peer.rawValue),
                clientAddress: state.topology.member(figures.peer)?.clientAddress ?? "",
                isReachable: state.reachable.contains(figures.peer),
                partitions: figures.partitions, underWay: figures.underWay,
                verified: figures.verified, oldestSeconds: figures.oldestNs.map(seconds),
                staleSeconds: seconds(since: figures.staleNs), work: .init(figures.work),
                heldBack: RepairObstacle.allCases.compactMap { obstacle in
                    let count = figures.partitions(behind: obstacle)
                    return count > 0 ? (.init(obstacle), count) : nil
                })
        }
        let shown = choice.map { choice in
            pairs.filter { choice.contains($0.partition, $0.peer) }
                .sorted { ($0.partition, $0.peer) < ($1.partition, $1.peer) }
                .map { pair in
                    RepairReport.Pair(
                        partition: pair.partition.index, node: Int(pair.peer.rawValue),
                        isUnderWay: pair.isUnderWay, verifiedSeconds: pair.equalNs.map(seconds),
                        differsSeconds: pair.differsNs.map(seconds),
                        obstacle: pair.obstacle.map(RepairReport.Obstacle.init),
                        work: .init(pair.work))
                }
        }
        return RepairReport(
            number: Int(number.rawValue),
            periodSeconds: services.configuration.current.antiEntropySeconds,
            keysRepaired: parts.reduce(0) { $0 + $1.1.keysRepaired },
            bytesRepaired: parts.reduce(0) { $0 + $1.1.bytesRepaired }, peers: peers,
            tombstones: RepairReport.Tombstones(
                .sum(parts.map(\.2)), purged: parts.reduce(0) { $0 + $1.1.tombstonesPurged }),
            pairs: shown)
    }
}

extension RepairReport.Tombstones {
    fileprivate init(_ figures: PurgeStatistics, purged: UInt64) {
        self.init(
            count: figures.tombstones, purged: purged,
            heldBack: figures.heldBack.map {
                Held(
                    node: Int($0.node.rawValue), obstacle: Obstacle($0.obstacle),
                    partitions: $0.partitions)
            })
    }
}

extension RepairReport.Tombstones.Obstacle {
    fileprivate init(_ obstacle: PurgeObstacle) {
        self =
            switch obstacle {
            case .unreachable: .unreachable
            case .unanswered: .unanswered
            case .differs: .differs
            case .keepsHints: .hints
            case .holdsOthers: .missing
            case .unverified: .unverified
            case .clock: .clock
            }
    }
}

extension RepairReport.Obstacle {
    fileprivate init(_ obstacle: RepairObstacle) {
        self =
            switch obstacle {
            case .unreachable: .unreachable
            case .knowsNoTrees: .release
            case .isOfThePast: .past
            case .hints: .hints
            case .uncounted: .counting
            case .unanswered: .unanswered
            case .differs: .differs
            case .isDue: .due
            case .paused: .paused
            }
    }
}

extension RepairReport.Work {
    fileprivate init(_ work: RepairWork) {
        self.init(segments: work.segments, keys: work.keys, bytes: work.bytes)
    }
}
