internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement

/// Decides which node runs which part of a job next.
///
/// Each range is one partition of the ring as it was at the start. It is in the queue of every
/// replica that has all the job's keys, and goes to the first with a free slot. So a busy or slow
/// node takes fewer ranges.
///
/// Invariant: a range has at most one attempt, and only that attempt's response advances it. So
/// each position is counted once.
struct RangeSchedule: Sendable {
    struct Attempt: Sendable, Equatable {
        let range: Int
        let node: NodeNumber
        let positions: ClosedRange<Position>
        let serial: Int
    }

    private struct Runner: Sendable {
        let node: NodeNumber
        /// It may hold ranges that another node has taken.
        var queue = FIFO<Int>()
        /// It gets nothing until then, after a failure.
        var restsUntilNs: UInt64 = 0
    }

    /// One page is read while another waits for its check.
    private static let attemptsPerNode = 2

    /// What is left of each range; nil once it is done.
    private var ranges: [ClosedRange<Position>?]
    private var isWaiting: [Bool]
    private(set) var attempts: [Attempt] = []
    private(set) var doneCount = 0
    /// Ascending by node.
    private var runners: [Runner] = []
    /// Failed ranges, until `retry`.
    private var resting: [Int] = []
    private var epoch: UInt64?
    private var samples: [[UInt8]] = []
    private var lastSerial = 0
    private let coordinator: NodeNumber?

    /// - Parameter coordinator: only replicas of its home region run the job; nil for all.
    init(_ partitioning: Partitioning, coordinator: NodeNumber? = nil) {
        self.coordinator = coordinator
        ranges = partitioning.all.map(partitioning.positions(of:))
        isWaiting = Array(repeating: true, count: ranges.count)
    }

    var count: Int { ranges.count }
    var isComplete: Bool { doneCount == count }

    /// The slots that are not done, in runs.
    var missingSlots: [ClosedRange<Int>] {
        ranges.compactMap(\.self).reduce(into: []) { runs, range in
            let (first, last) = (Int(range.lowerBound.slot), Int(range.upperBound.slot))
            let start = runs.last?.upperBound == first - 1 ? runs.removeLast().lowerBound : first
            runs.append(start...last)
        }
    }

    /// Fills the free slots of the nodes that can be reached.
    ///
    /// - Parameter samples: a key of each keyspace that the job may read.
    mutating func start(
        _ topology: Topology, nowNs: UInt64, samples: () -> [[UInt8]],
        canReach: (NodeNumber) -> Bool
    )
        -> [Attempt]
    {
        if epoch != topology.epoch {
            self.samples = samples()
            follow(topology)
        }
        let count = attempts.count
        var busy = runners.map { _ in 0 }
        for attempt in attempts { if let index = index(of: attempt.node) { busy[index] += 1 } }
        for slot in 0..<Self.attemptsPerNode {
            for index in runners.indices
            where busy[index] <= slot && runners[index].restsUntilNs <= nowNs
                && canReach(runners[index].node)
            {
                while let range = runners[index].queue.popFirst() {
                    guard isWaiting[range], let positions = ranges[range] else { continue }
                    (isWaiting[range], lastSerial) = (false, lastSerial + 1)
                    attempts.append(
                        Attempt(
                            range: range, node: runners[index].node, positions: positions,
                            serial: lastSerial))
                    busy[index] += 1
                    break
                }
            }
        }
        return Array(attempts[count...])
    }

    /// - Parameter next: the first position that the attempt has left.
    mutating func finish(_ attempt: Attempt, before next: Position?, _ topology: Topology) {
        remove(attempt)
        ranges[attempt.range] = next.map { $0...attempt.positions.upperBound }
        if next == nil { doneCount += 1 } else { enqueue(attempt.range, topology) }
    }

    mutating func fail(_ attempt: Attempt, restingUntilNs ns: UInt64) {
        remove(attempt)
        resting.append(attempt.range)
        if let index = index(of: attempt.node) { runners[index].restsUntilNs = ns }
    }

    /// Queues the ranges that have failed.
    mutating func retry(_ topology: Topology) {
        for range in exchange(&resting, with: []) { enqueue(range, topology) }
    }

    private mutating func remove(_ attempt: Attempt) {
        guard let index = attempts.firstIndex(of: attempt) else {
            fatalError("an attempt has ended twice")
        }
        attempts.remove(at: index)
    }

    private mutating func follow(_ topology: Topology) {
        epoch = topology.epoch
        runners = topology.members.map(\.number).sorted().map { node in
            Runner(node: node, restsUntilNs: index(of: node).map { runners[$0].restsUntilNs } ?? 0)
        }
        for range in ranges.indices where isWaiting[range] { enqueue(range, topology) }
    }

    private mutating func enqueue(_ range: Int, _ topology: Topology) {
        guard let start = ranges[range]?.lowerBound else { fatalError("the range is done") }
        isWaiting[range] = true
        let partition = topology.partitioning.partition(of: start)
        let holding = topology.holding(of: partition)
        let local = coordinator.map { topology.localReplicas(of: partition, for: $0) }
        for node in local ?? Array(holding.row)
        where holding.share(readAt: node).map({ samples.allSatisfy($0.contains) }) ?? true {
            if let index = index(of: node) { runners[index].queue.append(range) }
        }
    }

    private func index(of node: NodeNumber) -> Int? {
        var (low, high) = (0, runners.count)
        while low < high {
            let middle = (low + high) / 2
            if runners[middle].node < node { low = middle + 1 } else { high = middle }
        }
        return low < runners.count && runners[low].node == node ? low : nil
    }
}
