internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement

/// One partition and one of its other replicas: when they were last found equal, and the results of
/// comparing them since.
///
/// Equality is as of the start of an exchange: both have whatever either had by then. Under writes
/// a whole partition is hardly ever equal, but an exchange sees each part equal at some moment.
struct ReplicaPair: Sendable {
    /// After this many fruitless exchanges, everything that differs is sent both ways.
    private static let guessesMax = 2
    /// The tree is suspected once in this many exchanges.
    private static let suspicionTries = 16
    private static let lagPauseNsMin: UInt64 = 50_000_000
    /// A key that is written to all the time differs whenever it is looked at.
    private static let pauseNsMax: UInt64 = 10_000_000_000
    /// A pair that was not found equal for this many periods is reported as late.
    private static let periodsMax: UInt64 = 2

    private(set) var partition: PartitionID
    let peer: NodeNumber
    /// The keys that both keep; nil for all.
    let share: KeyShare?
    /// Since when they are compared here.
    let sinceNs: UInt64
    /// When they are compared next.
    var dueNs: UInt64 = .max
    var isInFlight = false
    /// Whether a request about roots has found them to differ, which nobody has looked into yet.
    var isRootUnequal = false
    /// Whether the last request was refused, or not answered.
    var isUnanswered = false
    var work = RepairWork()
    /// How many anti-entropy periods may pass between two comparisons.
    var periods: UInt64 = 1
    /// 0 for never since the start.
    private var equalNs: UInt64 = 0
    /// When the other one was last away, or hints for it were dropped.
    private var invalidatedNs: UInt64 = 0
    /// 0 where the last exchange found no difference.
    private var differsNs: UInt64 = 0
    /// Exchanges in a row that have found one, and ended.
    private var tries = 0
    /// Consecutive transient refusals: see `noteFailure`.
    private var lags = 0

    init(partition: PartitionID, peer: NodeNumber, share: KeyShare? = nil, sinceNs: UInt64) {
        self.partition = partition
        self.peer = peer
        self.share = share
        self.sinceNs = sinceNs
    }

    /// The pairs of the partition's parts. The first keeps the statistics.
    func split(_ split: Split) -> [ReplicaPair] {
        split.parts(of: partition).enumerated().map { place, part in
            var pair = self
            (pair.partition, pair.isInFlight) = (part, false)
            if place > 0 { pair.work = RepairWork() }
            return pair
        }
    }

    /// Whether both hold all that either had at that time.
    func isVerified(sinceNs: UInt64) -> Bool {
        equalNs > 0 && equalNs >= max(sinceNs, invalidatedNs)
    }

    var isVerified: Bool { isVerified(sinceNs: 0) }

    /// Only what a replica seems to have missed is sent, and a wrong guess must not last.
    var insists: Bool { tries >= Self.guessesMax }

    /// Whether the last exchange has ended with a difference.
    var hasDiffered: Bool { tries > 0 }

    /// Whether so many exchanges have failed that this node's tree may be wrong and needs a scrub.
    var suspectsTree: Bool { tries % Self.suspicionTries == Self.guessesMax + 1 }

    mutating func noteEqual(asOf startNs: UInt64) {
        equalNs = max(equalNs, startNs)
        differsNs = 0
        tries = 0
        lags = 0
        isUnanswered = false
        isRootUnequal = false
    }

    /// Leaves of both differ, and not only because a write was on its way.
    mutating func noteDifference(segments: Int, _ nowNs: UInt64) {
        work.segments += UInt64(segments)
        if differsNs == 0 { differsNs = nowNs }
        isUnanswered = false
    }

    /// An exchange has sent what the other one seemed to have missed.
    mutating func noteTry() { tries += 1 }

    /// The pause after a fruitless exchange. It doubles once everything that differs was sent.
    func pauseNs(from leastNs: UInt64, to periodNs: UInt64) -> UInt64 {
        let doublings = UInt64(min(max(tries - Self.guessesMax, 0), 10))
        return min(leastNs << doublings, Self.pauseNsMax, max(periodNs, leastNs))
    }

    /// A request was refused, or not answered.
    ///
    /// - Parameter isTransient: the peer has another topology and will soon have the same, or it is
    ///   another replica's turn while a move or a verification waits. The retry then comes sooner.
    mutating func noteFailure(isTransient: Bool, _ nowNs: UInt64) {
        (isUnanswered, isInFlight) = (true, false)
        let lagPauseNs = Self.lagPauseNsMin << UInt64(min(lags, 10))
        if isTransient { lags += 1 }
        dueNs = nowNs + (isTransient ? min(lagPauseNs, AntiEntropy.retryNs) : AntiEntropy.retryNs)
    }

    mutating func schedule(byNs: UInt64) { dueNs = min(dueNs, byNs) }

    mutating func noteUnequalRoot(dueNs: UInt64) { (isRootUnequal, self.dueNs) = (true, dueNs) }

    /// 20 bits that spread pairs over time, so that a restart of all nodes causes no burst.
    var jitter: UInt64 {
        let name = UInt64(partition.rawValue) << 32 | UInt64(peer.rawValue)
        return ((name &+ 1) &* 0x9E37_79B9_7F4A_7C15) >> 44
    }

    mutating func begin() {
        isInFlight = true
        isRootUnequal = false
    }

    /// One of them may have missed something. An exchange of this pass may have begun before.
    mutating func invalidate(_ nowNs: UInt64) { invalidatedNs = nowNs + 1 }

    /// What admins are shown.
    ///
    /// - Parameter obstacle: what keeps both from being compared now.
    func shown(obstacle: RepairObstacle?, periodNs: UInt64, _ nowNs: UInt64) -> RepairPair {
        let isLate = !isVerified || equalNs + Self.periodsMax * periods * periodNs < nowNs
        let reason: RepairObstacle? =
            if let obstacle {
                obstacle
            } else if differsNs > 0 {
                .differs
            } else if isLate {
                isUnanswered ? .unanswered : .isDue
            } else {
                nil
            }
        return RepairPair(
            partition: partition, peer: peer, isUnderWay: isInFlight, isVerified: isVerified,
            equalNs: equalNs > 0 ? equalNs : nil, sinceNs: sinceNs,
            differsNs: differsNs > 0 ? differsNs : nil, obstacle: reason, work: work)
    }

    /// The tree that the pair is compared by; nil while it is not known.
    func tree(in trees: Forest) -> SumTree? { trees[partition, share] }
}
