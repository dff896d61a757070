internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// One client keeps a queue long enough that a replica which misses a few calls has to copy it. It
/// makes one call at a time, each through another node, so no two calls race: what a majority has
/// acknowledged must be seen by the next, whatever the faults.
final class Backlog: Routine {
    private static let length = 96
    private static let batch = 8

    private let client: SessionClient
    private var group: KeyGroup?
    private var hasCalled = false
    private var serial = 0
    /// By the last push's reply, less the pops since.
    private var knownLength = 0

    init(_ scene: Scene) { client = SessionClient(scene) }

    var isBusy: Bool { client.isBusy }

    func step(
        nowNs: UInt64, _ random: inout SeededRandom, addGroup: (inout SeededRandom) -> KeyGroup
    ) {
        let group = group ?? addGroup(&random)
        self.group = group
        if !client.isBusy, exchange(&hasCalled, with: false) { client.disconnect() }
        guard client.connect(&random) else { return }
        hasCalled = true
        let call = drawCall(on: group.keys[0], nowNs: nowNs, &random)
        client.make(call, in: group) { [unowned self, unowned call] in
            guard let reply = call.end?.reply else { return }
            knownLength -= reply.strings.count
            if case .integer(let length) = reply { knownLength = Int(length) }
        }
    }

    private func drawCall(on key: String, nowNs: UInt64, _ random: inout SeededRandom) -> Call {
        guard knownLength < Self.length else {
            let pop = ["LPOP", key, "\(random.oneIn(2) ? 1 : Self.batch)"]
            return Call(random.oneIn(2) ? .script : .plain, [pop], startNs: nowNs)
        }
        let first = serial
        serial += knownLength <= 0 ? Self.length : Self.batch
        return Call(.plain, [["RPUSH", key] + (first..<serial).map { "j\($0)" }], startNs: nowNs)
    }
}

extension GroupChecker {
    /// No job is delivered twice, and none is lost except to a pop that a fault has interrupted.
    mutating func checkBacklog(_ group: KeyGroup) {
        for call in group.calls { call.isChecked = mayMiss(call, call, in: group) == nil }
        // Looked up and never iterated.
        var deliveries: [String: Call] = [:]
        for pop in group.calls where pop.commands[0][0] == "LPOP" && pop.isAcknowledged {
            for job in pop.end?.reply.strings ?? [] {
                cases.add(Rule.jobsDeliveredOnce.rawValue)
                guard let earlier = deliveries.updateValue(pop, forKey: job) else { continue }
                if let reason = mayMiss(earlier, pop, in: group) {
                    excuse(.jobsDeliveredOnce, reason)
                } else {
                    scene.fail(.jobsDeliveredOnce, "\(pop.text) repeats \(earlier.text)")
                }
            }
        }
        let left = Set(group.contents.joined())
        var lost = 0
        for push in group.calls where push.commands[0][0] == "RPUSH" && push.isAcknowledged {
            let count = push.commands[0].dropFirst(2).count {
                deliveries[$0] == nil && !left.contains($0)
            }
            guard count > 0 else { continue }
            if let reason = lossOfCopy(since: push, in: group) {
                excuse(.jobsDeliveredOnce, reason, count: count)
            } else {
                lost += count
            }
        }
        let unknown = group.calls.filter { $0.commands[0][0] == "LPOP" && $0.isUnknown }
        let allowed = unknown.filter(mayBeInterrupted).reduce(0) {
            $0 + (Int($1.commands[0][2]) ?? 0)
        }
        excuse(.jobsDeliveredOnce, .unknownOutcome, count: min(lost, allowed))
        guard lost > allowed else { return }
        let pops = unknown.filter { !mayBeInterrupted($0) }.prefix(3).map(\.text)
        scene.fail(
            .jobsDeliveredOnce, "\(lost - allowed) jobs of \(group.keys[0]) are lost: \(pops)")
    }

    /// Why a call may not see an earlier one that was acknowledged.
    private func mayMiss(_ earlier: Call, _ later: Call, in group: KeyGroup) -> Excuse? {
        if group.mode == .available { return .availableMode }
        if let reason = lossOfCopy(since: earlier, in: group) { return reason }
        let isGlobal =
            plan.regions?.changesTopology == false && plan.options.regions?.defaultScope == .global
        guard group.mode == .ordered, !isGlobal else { return nil }
        let position = group.objectKeys[0].position
        let holders = Set(
            scene.cluster.epochs.topologies(fromEpoch: 0).flatMap {
                $0.holders(of: $0.partitioning.partition(of: position))
            })
        let hasLackedMajority = [earlier, later].contains { call in
            let gone = scene.cluster.absences.mostGone(
                of: holders, by: scene.cluster.nodes.map(\.index),
                during: call.startNs...(call.end?.ns ?? .max))
            return 2 * gone >= scene.health.replicasMin
        }
        return hasLackedMajority ? .sloppyQuorum : nil
    }

    private func lossOfCopy(since call: Call, in group: KeyGroup) -> Excuse? {
        if let reason = loss(of: call, in: group) { return reason }
        let count = scene.damage.nodeCount(
            group.objectKeys[0], sinceNs: call.startNs,
            durableOnly: scene.cluster.options.acknowledgesDurable)
        return count > 0 || hasLostMajority(group) ? .copyLost : nil
    }

    /// Beside replicas that only stop in order and catch up, a pop that cannot be replicated must
    /// fail before it takes anything.
    private func mayBeInterrupted(_ pop: Call) -> Bool {
        guard let endNs = pop.end?.ns, case let timeNs = pop.startNs...endNs else { return true }
        // Load shedding, the WAN and topology changes can also fail a pop that was stored.
        let topologies = scene.cluster.epochs.topologies(during: timeNs, lagNs: Outages.aftermathNs)
        if plan.isTight || plan.regions != nil || topologies.count > 1 { return true }
        let onlyStops =
            plan.faults.allSatisfy { $0 == .catchingUp } && plan.raftFaults == nil
            && !plan.changesTopology && plan.options.builds == nil
        return onlyStops ? scene.endsNs.contains { timeNs ~= $0 } : !scene.isCalm(during: timeNs)
    }
}
