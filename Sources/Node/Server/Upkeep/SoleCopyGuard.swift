internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletRecords
internal import MartletStorage
internal import Synchronization

/// Holds up a move that would lose keys which `--recover yes` can still save.
///
/// A move copies what can be read. A corrupt block also hides records in older SST files, since it
/// may hold their newer versions or their deletions, and a corrupt index hides a whole file. Other
/// replicas make up for that. Where there is none, only an operator may accept the older versions.
///
/// So the only source of some keys reads their partition before it reports the stages `announced`
/// and `filling` as settled. Nothing is stored: a restart reads the partition again.
final class SoleCopyGuard: Sendable {
    private struct Move: Hashable {
        let positions: ClosedRange<Position>
        let newcomer: NodeNumber?
        let leaver: NodeNumber?
    }

    private enum Check: Equatable {
        case queued
        case reading
        case passed
        case failed(retryNs: UInt64)
    }

    private struct State {
        var checks: [Move: Check] = [:]
        var queue: [Move] = []
        /// What the queued moves are part of.
        var topology: Topology?
        var isWorking = false
        var loggedNs: UInt64?
        /// The latest failed check, until that move passes or ends.
        var failure: (move: Move, cause: MoveObstacle.Cause)?
    }

    private static let retryNs: UInt64 = 2_000_000_000
    private static let logPeriodNs: UInt64 = 60_000_000_000

    private let state = Mutex(State())

    /// Why a move is held up; nil if none is.
    var obstacle: MoveObstacle.Cause? {
        state.withLock { state in
            guard let failure = state.failure, let check = state.checks[failure.move] else {
                return nil
            }
            return check == .passed ? nil : failure.cause
        }
    }

    /// The latest epoch that the node may report as settled. Starts the checks that are due, and
    /// does not wait for them.
    func settledEpoch(_ topology: Topology, _ services: any UpkeepServices) -> UInt64 {
        guard let node = topology.member(id: services.nodeID)?.number else { return .max }
        let transfers = Transfer.wanted(in: topology).filter { transfer in
            (transfer.stage == .announced || transfer.stage == .filling)
                && topology.replicaSets(of: transfer.partition).contains {
                    Self.isCopied($0, onlyFrom: node, topology)
                }
        }
        let nowNs = SystemClock.monotonicNs()
        var settled = UInt64.max
        state.withLock { state in
            var checks: [Move: Check] = [:]
            state.queue = []
            for transfer in transfers {
                let move = Move(
                    positions: topology.partitioning.positions(of: transfer.partition),
                    newcomer: transfer.newcomer, leaver: transfer.leaver)
                var check = state.checks[move] ?? .queued
                if case .failed(let retryNs) = check, retryNs <= nowNs { check = .queued }
                if check == .queued { state.queue.append(move) }
                if check != .passed { settled = min(settled, transfer.since - 1) }
                checks[move] = check
            }
            (state.checks, state.topology) = (checks, topology)
        }
        checkNext(as: node, services)
        return settled
    }

    /// A scan is about to skip unreadable records at these positions. Earlier checks may not have
    /// met them.
    func invalidate(_ positions: ClosedRange<Position>) {
        state.withLock { state in
            for (move, check) in state.checks
            where move.positions.overlaps(positions) && (check == .passed || check == .reading) {
                state.checks[move] = nil
            }
        }
    }

    private static func isCopied(
        _ replicas: Holding.Replicas, onlyFrom node: NodeNumber, _ topology: Topology
    ) -> Bool {
        replicas.transfer?.newcomer != nil && topology.isSole(node, of: replicas)
    }

    /// One partition at a time, each as a job of its own.
    private func checkNext(as node: NodeNumber, _ services: any UpkeepServices) {
        let next = state.withLock { state -> (Move, Topology)? in
            guard !state.isWorking, let topology = state.topology, let move = state.queue.popLast()
            else { return nil }
            (state.isWorking, state.checks[move]) = (true, .reading)
            return (move, topology)
        }
        guard let (move, topology) = next else { return }
        let isAccepted = services.backgroundWorkers.submit { [self] in
            finish(move, hasPassed: check(move, as: node, topology, services))
            checkNext(as: node, services)
        }
        if !isAccepted { finish(move, hasPassed: false) }
    }

    private func finish(_ move: Move, hasPassed: Bool) {
        let retryNs = SystemClock.monotonicNs() + Self.retryNs
        state.withLock { state in
            state.isWorking = false
            guard state.checks[move] == .reading else { return }
            state.checks[move] = hasPassed ? .passed : .failed(retryNs: retryNs)
        }
    }

    /// Whether the move may go on. Blocks.
    private func check(
        _ move: Move, as node: NodeNumber, _ topology: Topology, _ services: any UpkeepServices
    ) -> Bool {
        let partition = topology.partitioning.partition(of: move.positions.lowerBound)
        do throws(StorageError) {
            let key = try services.storage.salvageableKey(
                from: RecordKey.first(at: move.positions.lowerBound),
                to: RecordKey.end(of: move.positions.upperBound)
            ) { name in
                topology.replicas(ofRecord: name).map {
                    Self.isCopied($0, onlyFrom: node, topology)
                }
                    ?? false
            }
            guard key != nil else { return true }
            state.withLock { $0.failure = (move, .corruption) }
            guard isLogDue() else { return false }
            services.log.error(
                "rebalancing is blocked: a corrupt SST file affects keys with no other replica; "
                    + "restart this node once with '--recover yes', or run 'martletctl abort'",
                ["partition": .integer(partition.index)])
        } catch {
            state.withLock { $0.failure = (move, .unreadable) }
            guard isLogDue() else { return false }
            services.log.error(
                "rebalancing is blocked: a partition cannot be read; check the disk",
                ["partition": .integer(partition.index), "reason": .describing(error)])
        }
        return false
    }

    private func isLogDue() -> Bool {
        let nowNs = SystemClock.monotonicNs()
        return state.withLock { state in
            if let loggedNs = state.loggedNs, nowNs < loggedNs + Self.logPeriodNs { return false }
            state.loggedNs = nowNs
            return true
        }
    }
}
