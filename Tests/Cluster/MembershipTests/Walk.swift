import MartletEssentials
import MartletPlacement
import Testing

@testable import MartletMembership

/// A cluster on its way. Each step is held against what must be so at any time.
struct Walk {
    private enum Failure: Error { case neverRests }

    /// A partition takes up to five steps for each replica that is another one.
    private static let stepsMax = 150

    private(set) var topology: Topology
    /// The fewest replicas that any plan has asked for since the last rest.
    private var replicasMin: Int

    init(_ topology: Topology) {
        self.topology = topology
        let held = topology.partitioning.all.map { topology.holders(of: $0).count }
        replicasMin = min(held.min() ?? 0, Self.replicasAsked(by: topology))
    }

    private static func replicasAsked(by topology: Topology) -> Int {
        min(topology.nMax, topology.capacities.count)
    }

    /// What comes next where everybody is as far as can be, but for one.
    func next(behind: NodeNumber? = nil, hasVerified: Bool = true) -> Topology? {
        let partitions = hasVerified ? Array(topology.partitioning.all) : []
        return topology.movingOn { node in
            MoveProgress(
                settledEpoch: node == behind ? 0 : topology.epoch, verified: partitions)
        }
    }

    mutating func take(_ later: Topology) throws {
        // A change that is made already is none.
        guard later != topology else { return }
        replicasMin = min(replicasMin, Self.replicasAsked(by: later))
        let defect = try defect(of: later)
        #expect(defect == nil, "epoch \(later.epoch)")
        if !later.isMoving { replicasMin = later.placement.replicaCount }
        topology = later
    }

    mutating func stage(_ change: TopologyChange) throws {
        try take(try topology.applying(change, clusterIsEmpty: false, isStaged: true))
    }

    mutating func steer(_ order: MovePlan.Order) throws {
        try stage(.steer(order, plan: topology.plan?.number ?? 0))
    }

    /// Takes so many steps, or fewer where there are no more.
    mutating func take(steps: Int) throws {
        for _ in 0..<steps {
            guard let next = next() else { return }
            try take(next)
        }
    }

    /// Takes all steps that can be taken.
    mutating func settle(behind: NodeNumber? = nil, hasVerified: Bool = true) throws {
        for _ in 0..<Self.stepsMax {
            guard let next = next(behind: behind, hasVerified: hasVerified) else { return }
            try take(next)
        }
        throw Failure.neverRests
    }

    /// What is wrong with a step from here, in words.
    private func defect(of later: Topology) throws -> String? {
        if let defect = later.defect { return defect }
        var bytes: [UInt8] = []
        later.encode(into: &bytes)
        var reader = ByteReader(bytes)
        guard try Topology(from: &reader) == later else { return "written as another one" }
        bytes = []
        TopologyStep(from: topology, to: later).encode(into: &bytes)
        reader = ByteReader(bytes)
        let step = try TopologyStep(from: &reader)
        guard topology.taking(step) == later else { return "the step leads elsewhere" }
        var parts = self
        parts.topology.split(into: later.partitioning, since: later.epoch)
        parts.topology.fences = topology.fences.flatMap {
            repeatElement($0, count: later.partitioning.count / topology.partitioning.count)
        }
        for partition in later.partitioning.all {
            if let defect = parts.defect(of: partition, in: later) {
                return "partition \(partition): \(defect)"
            }
        }
        return nil
    }

    private func defect(of partition: PartitionID, in later: Topology) -> String? {
        for key in [[]] + topology.keyspaces.prefixes + later.keyspaces.prefixes {
            let (now, then) = (topology.holding(of: partition), later.holding(of: partition))
            if let defect = Self.defect(from: now.replicas(of: key), to: then.replicas(of: key)) {
                return "\(defect), for keys that begin with \(key)"
            }
        }
        let after = later.holders(of: partition)
        guard after.count >= replicasMin else { return "\(after.count) of \(replicasMin) replicas" }
        let fence = later.fences[partition.index]
        guard fence == topology.fences[partition.index] || fence <= topology.epoch else {
            return "refused by a topology that nobody knows yet"
        }
        let wasKept = isKept(partition, by: topology, knowing: later)
        guard isKept(partition, by: later, knowing: later) || !wasKept else {
            return "the last copy is dropped"
        }
        return nil
    }

    /// Some members go by one topology while others go by the next.
    private static func defect(from now: Holding.Replicas, to then: Holding.Replicas) -> String? {
        let (read, readLater) = (now.primaries, then.primaries)
        guard readLater.allSatisfy(now.holders.contains) else { return "read, not written to" }
        guard read.allSatisfy(then.holders.contains) else { return "written to no more" }
        let changes = [
            read.filter { !readLater.contains($0) }, readLater.filter { !read.contains($0) },
        ]
        return changes.allSatisfy { $0.count <= 1 } ? nil : "two exchanged at once"
    }

    /// Whether somebody has the whole partition who is not lost, as `later` knows. Whoever is still
    /// filled does not count.
    private func isKept(
        _ partition: PartitionID, by topology: Topology, knowing later: Topology
    ) -> Bool {
        var nodes = Array(topology.placement.replicas(of: partition))
        if let transfer = topology.transfer(of: partition), transfer.stage == .serving,
            let leaver = transfer.leaver
        {
            nodes.append(leaver)
        }
        return nodes.contains { later.standing(of: $0) == .member }
    }
}
