internal import MartletEssentials
internal import MartletPlacement
internal import MartletRecords

/// Chooses one cache's victims among the partitions whose home this shard is: CLOCK over the
/// `EvictionIndex`.
struct ClockHand: Sendable {
    private static let chunk = ScanLimits(entriesMax: 1024, bytesMax: 256 << 10)
    /// The least chance of a key that is larger than the debt, so that every excess ends.
    private static let chanceOneIn = 16

    var recent = RecencyFilter()
    /// The partitions to walk, ascending.
    var partitions: [PartitionID] = []
    /// The bytes that are left to evict until the next total arrives.
    var debt = 0
    /// Whether keys are evicted although they are in use: see `UsageTable.recency`.
    var isStarved = false
    /// The scan in flight.
    private(set) var token: UInt64?
    private var partition = PartitionID(rawValue: 0)
    /// Nil at the end of `partition`.
    private var next: [UInt8]?
    private var candidates = FIFO<EvictionIndex.Candidate>()
    private var hasFoundInRound = true

    var needsScan: Bool { debt > 0 && token == nil && candidates.isEmpty && !partitions.isEmpty }

    mutating func scan(_ index: EvictionIndex, token: UInt64, _ context: inout ShardContext) {
        if next == nil || !partitions.contains(partition) {
            let later = partitions.first { $0 > partition }
            if later == nil, !exchange(&hasFoundInRound, with: false) {
                (recent.isExhausted, hasFoundInRound) = (true, true)
                return skipPartition()
            }
            (partition, next) = (later ?? partitions[0], nil)
        }
        let range = index.range(context.routing.partitioning.positions(of: partition))
        self.token = token
        context.effects.append(
            .scan(
                from: next ?? range.from, to: range.to, Self.chunk, ReadToken(.trees, token),
                after: context.batches.holdForStores))
    }

    mutating func finishScan(_ outcome: ScanOutcome, of index: EvictionIndex) {
        token = nil
        guard case .chunk(let records, let rest) = outcome else { return skipPartition() }
        next = rest
        candidates.append(contentsOf: records.compactMap(index.candidate))
    }

    /// After a failure, waits for the next total and continues elsewhere.
    mutating func skipPartition() { (debt, next, candidates) = (0, nil, FIFO()) }

    mutating func takeVictim(nowNs: UInt64) -> EvictionIndex.Candidate? {
        while debt > 0, var candidate = candidates.popFirst() {
            guard isStarved || !recent.contains(candidate.key.position) else { continue }
            hasFoundInRound = true
            // Otherwise the smallest excess would cost a large key on every shard.
            var random = SeededRandom(seed: nowNs ^ candidate.key.position.rawValue)
            let chance = max(debt, candidate.size / Self.chanceOneIn)
            debt -= candidate.size
            guard Int.random(in: 0...candidate.size, using: &random) <= chance else {
                candidates.prepend(candidate)
                continue
            }
            if isStarved { candidate.version = nil }
            return candidate
        }
        return nil
    }
}
