internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRecords

/// Decides which calls of one `KeyGroup` the faults of a run excuse.
///
/// An excuse depends on when the calls ran and on what the simulator did then, never on their
/// results. What the replicas have stored can only shorten it. An outage alone excuses nothing:
/// calls that do not race must still see each other.
struct GroupExcuses {
    /// What one call has met.
    private struct Exposure {
        let call: Call
        /// Indices of the group's keys.
        let keys: [Int]
        let writes: Bool
        let timeNs: ClosedRange<UInt64>
        /// Of the nodes that it can have used.
        var outages: [Outages.Part] = []
        /// Whether it may have gone on without a majority.
        var isSloppy = false

        func races(with other: Exposure) -> Bool {
            call !== other.call && keys.contains(where: other.keys.contains)
                && !call.precedes(other.call) && !other.call.precedes(call)
        }
    }

    /// How long a call can still run after its client has gone: a lease.
    private static let orphanNs: UInt64 = 3_000_000_000
    /// How long a node can keep using a former topology: the longest pause.
    private static let lagNs: UInt64 = 4_000_000_000

    private let scene: Scene
    private let plan: Plan
    private let group: KeyGroup
    private let keys: [ObjectKey]
    /// The nodes that have held each key while the group was in use.
    private var holders: [[Int]] = []
    /// When its last call ended. Only the final reads come later.
    private let lastNs: UInt64
    /// The fewest replicas that its keys have had meanwhile.
    private var replicasMin = 0
    /// Of the calls that may have run, ascending by their start.
    private var exposures: [Exposure] = []
    /// By key: from when on its value may be a merge that no order of the calls explains.
    private var limits: [(ns: UInt64, excuse: Excuse)?]
    /// By key: from when on it may lack acknowledged writes.
    private var losses: [(ns: UInt64, excuse: Excuse)?] = []

    init(_ group: KeyGroup, _ scene: Scene, _ plan: Plan) {
        (self.group, self.scene, self.plan, keys) = (group, scene, plan, group.objectKeys)
        limits = group.keys.map { _ in nil }
        let (cluster, keys) = (scene.cluster, group.objectKeys)
        lastNs =
            group.calls.last { !$0.isFinal }.map { $0.end?.ns ?? $0.startNs } ?? group.createdNs
        let topologies = cluster.epochs.topologies(
            during: group.createdNs...lastNs + Self.orphanNs, lagNs: Self.lagNs)
        let isLocal =
            group.mode != .linearizable && cluster.options.regions?.sessionWrites != .each
            && topologies.allSatisfy { $0.isLocal(keys[0]) }
        let nodes = cluster.nodes.map(\.index).filter { !isLocal || cluster.region(of: $0) == 0 }
        holders = keys.map { key in
            let all = topologies.flatMap { $0.replicas(of: key).holders }
            return nodes.filter { all.contains(cluster[$0].number) }
        }

        let counts = topologies.map { min($0.n, $0.placement.replicaCount) }
        replicasMin = cluster.options.regions == nil ? counts.min() ?? 1 : scene.health.replicasMin
        exposures = group.calls.filter { !$0.isNotDone && $0.isModeled }.map {
            exposure(of: $0, nodes: nodes)
        }
        findLimits()
    }

    private func exposure(of call: Call, nodes: [Int]) -> Exposure {
        let keys = group.keys.indices.filter { call.commands.joined().contains(group.keys[$0]) }
        let timeNs = call.startNs...(call.end?.ns ?? call.startNs + call.blockingNs + Self.orphanNs)
        var exposure = Exposure(
            call: call, keys: keys, writes: !RedisModel.onlyReads(call), timeNs: timeNs)
        // Any node can hold the decision of a transaction.
        let isTransaction = keys.count > 1
        let used = isTransaction ? nodes : keys.flatMap { holders[$0] } + [call.node]
        exposure.outages = scene.cluster.outages.parts(during: timeNs, among: used).filter {
            if case .retired = $0 { group.feature != .registers } else { true }
        }
        exposure.isSloppy =
            keys.contains { key in
                guard mayBeSloppy(exposure, on: key) else { return false }
                let numbers = Set(holders[key].map { scene.cluster[$0].number })
                // A sound replica coordinates its own clients' calls, so no other opinion counts.
                let isLocal =
                    isStrictlyOrdered && holders[key].count == replicasMin
                    && holders[key].contains(call.node)
                    && !exposure.outages.contains { $0.nodes == [call.node] }
                return 2
                    * scene.cluster.absences.mostGone(
                        of: numbers, by: isLocal ? [call.node] : used, during: timeNs)
                    >= replicasMin
            }
        return exposure
    }

    /// Whether the manual lets the call go on while the key's majority is gone.
    private func mayBeSloppy(_ one: Exposure, on key: Int) -> Bool {
        guard group.mode == .ordered else { return true }
        switch plan.atomicity {
        case .strict: return false
        case .majority: return one.call.ignoresValue
        case .available:
            // Replicas that have its intents may abort it, so it needs its decision. With replies,
            // it may have started over.
            if one.call.hasParts { return true }
            return !plan.usesBallots
                || scene.intents[one.call.node]?.contains(
                    keys[key], from: one.timeNs.lowerBound, to: one.timeNs.upperBound) != true
        }
    }

    // MARK: Order

    private mutating func findLimits() {
        let flushNs = scene.flushes.all.first { $0.lastNs >= group.createdNs }?.firstNs
        for key in group.keys.indices {
            limit(key, from: flushNs, .flushed)
            if let (ns, excuse) = group.limit { limit(key, from: ns, excuse) }
            limit(
                key, from: lossNs(of: key),
                group.mode == .linearizable ? .logMajorityLost : .copiesLost)
        }
        losses = limits
        // An eviction is a write of which no client is told.
        for key in group.evictableKeys.indices {
            limit(key, from: scene.forks.times.firstNs(of: keys[key], from: 0), .unknownOutcome)
        }
        let writes = exposures.filter(\.writes)
        for write in writes {
            guard let (ns, excuse) = ownLimit(of: write) else { continue }
            for key in write.keys { limit(key, from: ns, excuse) }
        }
        // A write carries an unexplained value to its other keys.
        let transactions = writes.filter { $0.keys.count > 1 }
        for write in repeatElement(transactions, count: group.keys.count).joined() {
            guard let (ns, excuse) = firstLimit(of: write) else { continue }
            for key in write.keys { limit(key, from: max(ns, write.call.startNs), excuse) }
        }
    }

    private mutating func limit(_ key: Int, from ns: UInt64?, _ excuse: Excuse) {
        if let ns, ns < limits[key]?.ns ?? .max { limits[key] = (ns, excuse) }
    }

    /// From when on the key may have lost an acknowledged write to failed disks.
    func lossNs(of key: Int) -> UInt64? {
        if group.mode == .linearizable {
            // The key can move before its final read.
            let later = scene.cluster.epochs.topologies(during: lastNs...UInt64.max, lagNs: 0)
                .flatMap { $0.replicas(of: keys[key]).holders }.map { Int($0.rawValue) }
            return [
                logLossNs(on: holders[key], sinceNs: group.createdNs),
                logLossNs(on: later, sinceNs: lastNs),
            ].compactMap(\.self).min()
        }
        let region = scene.damage.lostRegion.flatMap {
            $0.hadMajority && $0.timeNs >= group.createdNs ? $0.timeNs : nil
        }
        let disks = scene.damage.firstUnmaskedNs(
            keys[key], durableOnly: plan.options.acknowledgesDurable,
            tolerated: (scene.health.replicasMin - 1) / 2)
        return [region, disks].compactMap(\.self).min()
    }

    /// A failure cannot take what is written after it, so one must be no earlier than `sinceNs`.
    private func logLossNs(on nodes: [Int], sinceNs: UInt64) -> UInt64? {
        let failureNs = nodes.compactMap {
            scene.damage.firstFailureNs(of: scene.cluster[$0], sinceNs: sinceNs)
        }.min()
        guard let failureNs else { return nil }
        return scene.health.majorityLostNs(of: nodes, scene.damage).map { max($0, failureNs) }
    }

    private func firstLimit(of one: Exposure) -> (ns: UInt64, excuse: Excuse)? {
        let endNs = one.call.isUnknown ? .max : one.timeNs.upperBound
        return one.keys.compactMap { limits[$0] }.filter { $0.ns <= endNs }.min { $0.ns < $1.ns }
    }

    private func rivals(of one: Exposure) -> [Exposure] {
        exposures.filter { $0.writes && $0.races(with: one) }
    }

    /// From when on the call's own excuse applies. Most calls can only break the order by a merge,
    /// so their excuse waits for a fork of one of their keys.
    private func ownLimit(of one: Exposure) -> (ns: UInt64, excuse: Excuse)? {
        guard let excuse = ownExcuse(of: one) else { return nil }
        let racers = rivals(of: one) + [one]
        let suspects = group.mode == .available ? racers : [one]
        guard !suspects.contains(where: breaksOrderWithoutFork) else {
            return (one.call.startNs, excuse)
        }
        let startNs = racers.map(\.call.startNs).min() ?? 0
        return one.keys.compactMap { scene.forks.times.firstNs(of: keys[$0], from: startNs) }.min()
            .map { (max($0, one.call.startNs), excuse) }
    }

    /// A sloppy quorum can miss a version. A transaction can run step by step, or commit long after
    /// the keys that it has only read were unlocked.
    private func breaksOrderWithoutFork(_ one: Exposure) -> Bool {
        guard !usesFallbacks(one) else { return true }
        let isAtomic = group.mode == .ordered && !one.isSloppy
        guard isAtomic, !isBulk(one) else { return !one.call.isOneStep }
        guard one.keys.count > 1, one.call.isUnknown else { return false }
        return tearing(of: one) != nil
            || !one.keys.allSatisfy { one.call.alwaysWrites(group.keys[$0]) }
    }

    private func usesFallbacks(_ one: Exposure) -> Bool {
        one.keys.contains {
            scene.fallbacks.contains(
                keys[$0], from: one.timeNs.lowerBound, to: one.timeNs.upperBound)
        }
    }

    private func ownExcuse(of one: Exposure) -> Excuse? {
        guard group.mode != .linearizable else { return nil }
        if isBulk(one) { return .bulk }
        if one.isSloppy { return .sloppyQuorum }
        if isStrictlyOrdered { return nil }
        // A write that has reached a minority can be merged at any later time.
        if one.writes, one.call.isUnknown, !one.outages.isEmpty || group.hasShortTimeouts {
            return .unknownOutcome
        }
        return group.mode == .available && !rivals(of: one).isEmpty ? .availableMode : nil
    }

    private var isStrictlyOrdered: Bool { group.mode == .ordered && plan.usesBallots }

    /// Whether the call has more keys than this run's bulk commands keep atomic.
    private func isBulk(_ one: Exposure) -> Bool {
        one.keys.count > plan.options.bounds.bulkKeys ?? .max && plan.workloads?.isStrict != true
            && (one.call.form == .multi
                || ["MSET", "MGET", "DEL"].contains(one.call.commands[0][0]))
    }

    private subscript(call: Call) -> Exposure? { exposures.first { $0.call === call } }

    /// Why the call's reply need not fit one order with the others; nil if it must.
    func order(of call: Call) -> Excuse? {
        guard let one = self[call] else { return nil }
        if let limit = firstLimit(of: one) { return limit.excuse }
        return ownLimit(of: one).flatMap { $0.ns <= one.timeNs.upperBound ? $0.excuse : nil }
    }

    /// Whether a write that is excused or unacknowledged can still explain the replies of others.
    func mayBeSeen(_ call: Call) -> Bool {
        guard let one = self[call], one.writes else { return false }
        return firstLimit(of: one).map { call.startNs < $0.ns } ?? true
    }

    /// Why two acknowledged writes of one key may both have read the same value.
    func conflict(of first: Call, and second: Call) -> Excuse? {
        guard let one = self[first], let other = self[second] else { return nil }
        let endNs = max(one.timeNs.upperBound, other.timeNs.upperBound)
        if scene.flushes.all.contains(where: { $0.firstNs <= endNs && group.createdNs <= $0.lastNs }
        ) {
            return .flushed
        }
        if lossNs(of: one.keys[0]) ?? .max <= endNs { return .copiesLost }
        guard group.mode != .linearizable else { return nil }
        if exposures.contains(where: { $0.isSloppy && $0.writes && $0.call.startNs <= endNs }) {
            return .sloppyQuorum
        }
        guard one.races(with: other) else { return nil }
        return ownExcuse(of: one) ?? ownExcuse(of: other)
    }

    // MARK: Merges

    /// Why the call's reply need not be a merge of the writes either; nil if it must.
    func merge(of call: Call) -> Excuse? {
        guard let one = self[call] else { return nil }
        let excuse = one.keys.compactMap { losses[$0] }.first { $0.ns <= one.timeNs.upperBound }
        return excuse?.excuse
            ?? (one.keys.contains { scene.mayBePruned(keys[$0]) } ? .contextPruned : nil)
    }

    /// Whether the call's quorums were majorities of its keys' primaries.
    func usesMajority(_ call: Call) -> Bool {
        self[call].map { !usesFallbacks($0) } ?? false
    }

    /// Whether the call's mode promises it more than a merge.
    func promisesOrder(_ call: Call) -> Bool {
        group.mode != .available && self[call]?.isSloppy != true
    }

    // MARK: Atomicity

    /// Why a read that ends at `endNs` may show a part of a transaction; nil if it must not.
    ///
    /// - Parameter read: nil for a backup or the final state.
    func tearing(atNs endNs: UInt64, read: Call? = nil) -> Excuse? {
        guard group.mode != .linearizable else { return nil }
        return exposures.lazy.filter { $0.call.startNs <= endNs && ($0.writes || $0.call === read) }
            .compactMap(tearing).first
    }

    /// Why this transaction may stay incomplete.
    func tearing(of write: Call) -> Excuse? {
        group.mode == .linearizable || !write.isUnknown ? nil : self[write].flatMap(tearing)
    }

    private func tearing(of one: Exposure) -> Excuse? {
        if isBulk(one) { return .bulk }
        let (cluster, health) = (scene.cluster, scene.health)
        // The only copy of a decision leaves no `Damage` on the group's keys.
        if health.replicasMin == 1, one.writes,
            cluster.nodes.contains(where: { $0.restoredNs ?? 0 >= one.call.startNs })
        {
            return .onlyReplicaRestored
        }
        // Runs in which one node at a time crashes have no excuse.
        guard plan.steps > 0, plan.workloads?.isStrict != true || group.mode != .ordered else {
            return nil
        }
        if one.isSloppy { return .sloppyQuorum }
        let rivals = rivals(of: one)
        if group.mode == .available, !rivals.isEmpty,
            (rivals + [one]).contains(where: { !$0.outages.allSatisfy(\.isCrash) })
        {
            return .availableMode
        }
        guard !isStrictlyOrdered, one.writes, one.call.isUnknown, !one.outages.isEmpty else {
            return nil
        }
        let recoveryNs = one.call.startNs...one.timeNs.upperBound + Self.orphanNs
        let failed = Set(cluster.outages.parts(during: recoveryNs).flatMap(\.nodes))
        return 2 * failed.count >= replicasMin ? .tornByFaults : nil
    }
}
