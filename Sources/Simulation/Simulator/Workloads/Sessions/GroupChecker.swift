internal import MartletEngine
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP

/// Holds the calls on a `KeyGroup` against what the manual promises for its mode.
struct GroupChecker {
    let scene: Scene
    let plan: Plan
    /// How often each rule could have been broken.
    var cases = Tally()
    /// The acknowledged calls, and those of them for which an order was found.
    private(set) var acknowledged = 0
    var ordered = 0

    init(_ scene: Scene, _ plan: Plan) { (self.scene, self.plan) = (scene, plan) }

    mutating func check(_ group: KeyGroup, backups: [ClusterBackups.Restored] = []) {
        let excuses = GroupExcuses(group, scene, plan)
        switch group.feature {
        case .leases: return checkLease(group, excuses)
        case .jobs: checkJobs(group)
        case .caches: checkCache(group)
        case .fieldTTLs: return checkFields(group, excuses)
        case .backlogs: return checkBacklog(group)
        // Its routine checks it.
        case .channels: return
        case .queues: checkElements(group)
        case .pairs: checkPairs(group, excuses)
        case .transfers: checkSums(group, excuses)
        case .counters: checkIncrements(group, excuses)
        default: break
        }
        acknowledged += group.calls.count { $0.isAcknowledged && $0.isModeled }
        checkReplies(group, excuses)
        guard ![.jobs, .caches, .searches].contains(group.feature) else { return }
        checkRefusals(group)
        if plan.workloads?.isRoomy == true { checkProgress(group) }
        for backup in backups { check(backup, group, excuses) }
    }

    func excuse(_ rule: Rule, _ excuse: Excuse, count: Int = 1) {
        scene.shares.noteExcuse(excuse, rule, count: count)
    }

    /// Counts the excuse if there is one. Otherwise the rule is broken unless it `holds`.
    mutating func check(
        _ rule: Rule, holds: Bool, unless reason: Excuse?, _ text: @autoclosure () -> String
    ) {
        if let reason { return excuse(rule, reason) }
        cases.add(rule.rawValue)
        if !holds { scene.fail(rule, text()) }
    }

    /// No two acknowledged increments return the same value.
    private mutating func checkIncrements(_ group: KeyGroup, _ excuses: GroupExcuses) {
        let increments = group.calls.filter { $0.isAcknowledged && $0.commands[0][0] == "INCR" }
        cases.add(Rule.incrementsDistinct.rawValue, increments.count)
        for (index, call) in increments.enumerated() {
            for earlier in increments[..<index] where earlier.end?.reply == call.end?.reply {
                check(
                    .incrementsDistinct, holds: false,
                    unless: excuses.conflict(of: earlier, and: call),
                    "\(call.text) repeats the reply of \(earlier.text)")
            }
        }
    }

    /// A read of all accounts finds their sum unchanged, and so does the final state.
    private mutating func checkSums(_ group: KeyGroup, _ excuses: GroupExcuses) {
        guard let first = group.calls.first else { return }
        let reason = group.mode == .available ? .availableMode : loss(of: first, in: group)
        func isBalanced(_ values: [String]) -> Bool {
            values.compactMap { Int($0) }.reduce(0, +) == 0
        }
        for call in group.calls where call.isAcknowledged && RedisModel.onlyReads(call) {
            guard let (endNs, reply) = call.end, case .array = reply else { continue }
            check(
                .transactionsAtomic, holds: isBalanced(reply.strings),
                unless: reason ?? excuses.tearing(atNs: endNs, read: call),
                "\(call.text) shows a part of a transaction")
        }
        let hasLostCopy =
            !plan.options.acknowledgesDurable
            && group.keys.indices.contains { excuses.lossNs(of: $0) != nil }
        check(
            .transactionsAtomic, holds: isBalanced(Array(group.contents.joined())),
            unless: reason ?? (hasLostCopy ? .copiesLost : excuses.tearing(atNs: .max)),
            "the final balances of \(group.keys.joined(separator: " ")) are \(group.contents)")
    }

    /// Why an acknowledged write may be gone; nil if it must not be.
    func loss(of call: Call, in group: KeyGroup) -> Excuse? {
        if call.startNs <= scene.flushes.lastNs { return .flushed }
        if group.mode == .linearizable {
            return hasLostMajority(group) ? .logMajorityLost : nil
        }
        let isDurable = scene.cluster.options.acknowledgesDurable
        let isLost = group.objectKeys.contains {
            2 * scene.damage.nodeCount($0, sinceNs: call.startNs, durableOnly: isDurable)
                > scene.health.replicasMin
        }
        return isLost ? .copiesLost : nil
    }

    func hasLostMajority(_ group: KeyGroup) -> Bool {
        let all = scene.cluster.nodes.map(\.index)
        guard scene.health.majorityLostNs(of: all, scene.damage) != nil else { return false }
        let topologies = scene.cluster.epochs.topologies(fromEpoch: 0)
        return group.objectKeys.contains { key in
            let holders = topologies.flatMap { $0.replicas(of: key).holders }.map {
                Int($0.rawValue)
            }
            return scene.health.majorityLostNs(of: holders, scene.damage) != nil
        }
    }

    /// Nobody ever sees a write that was not done, or one that was known to lack its quorum.
    private mutating func checkRefusals(_ group: KeyGroup) {
        let seen = Set(group.calls.flatMap { $0.end?.reply.strings ?? [] })
        for call in group.calls {
            let wasHopeless =
                call.lackedSpace && ["RPUSH", "SADD", "ZADD"].contains(call.commands[0][0])
                && call.form == .plain && call.isUnknown
            guard let token = call.token, call.isNotDone || wasHopeless else { continue }
            cases.add(Rule.refusalsHold.rawValue)
            if seen.contains(token) { scene.fail(.refusalsHold, "\(call.text) took effect") }
        }
    }

    /// Each acknowledged element was delivered or is still there, unless a pop's reply was lost.
    private mutating func checkElements(_ group: KeyGroup) {
        let pops = group.calls.filter { $0.commands[0][0].hasSuffix("POP") }
        let found = Set(pops.flatMap { $0.end?.reply.strings ?? [] } + group.contents.joined())
        var missing: [Call] = []
        for push in group.calls where push.isAcknowledged {
            guard let token = push.token else { continue }
            if let reason = loss(of: push, in: group) {
                excuse(.nothingLost, reason)
                continue
            }
            cases.add(Rule.nothingLost.rawValue)
            if !found.contains(token) { missing.append(push) }
        }
        // A worker that stays connected must get the job that it has taken.
        let mustDeliver =
            group.mode != .available && plan.usesBallots
        let unknown = group.calls.count {
            $0.isUnknown && $0.token == nil && !RedisModel.onlyReads($0)
                && !(mustDeliver && $0.end != nil && $0.commands[0][0] == "BLPOP")
        }
        excuse(.nothingLost, .unknownOutcome, count: min(missing.count, unknown))
        if missing.count > unknown { scene.fail(.nothingLost, "\(missing[0].text) is lost") }
    }

    /// Nobody sees a part of a transaction, and in the end all of each acknowledged one is stored.
    private mutating func checkPairs(_ group: KeyGroup, _ excuses: GroupExcuses) {
        for call in group.calls where call.form == .script && !call.isNotDone {
            let isWhole: Bool
            if let token = call.token {
                let count = group.contents.count { $0.contains(token) }
                isWhole = count == 2 || count == 0 && call.isUnknown
            } else {
                guard case .array(let sizes) = call.end?.reply else { continue }
                isWhole = sizes.first == sizes.last
            }
            let reason =
                call.token == nil
                ? loss(of: group.calls[0], in: group)
                    ?? excuses.tearing(atNs: call.end?.ns ?? .max, read: call)
                : loss(of: call, in: group) ?? excuses.tearing(of: call)
            check(
                .transactionsAtomic, holds: isWhole, unless: reason,
                "\(call.text) shows a part of a transaction")
        }
    }

    /// A key whose TTL was removed in time stays, and nobody is told that it has expired.
    private mutating func checkLease(_ group: KeyGroup, _ excuses: GroupExcuses) {
        guard group.calls.count > 2, case let renewal = group.calls[1], let end = renewal.end,
            end.reply == .array([.integer(1), .ok])
        else { return }
        if let reason = loss(of: group.calls[0], in: group) {
            return excuse(.renewedKeysStay, reason)
        }
        let elapsedMs = (end.ns - group.createdNs) / 1_000_000
        let isEarly = elapsedMs + UInt64(scene.cluster.clockErrors.spreadMs) < Leases.lifeMs
        // No key expires while a transaction holds it, but a fault can take an ordered key's lock.
        let isHeld =
            excuses.order(of: renewal) == nil
            && (group.mode == .linearizable
                || group.mode == .ordered && scene.isCalm(during: group.createdNs...end.ns))
        guard isEarly || isHeld else {
            return excuse(.renewedKeysStay, .nearDeadline)
        }
        cases.add(Rule.renewedKeysStay.rawValue)
        for call in group.calls { call.isChecked = true }
        if group.contents != [["a", "b", "c"]] {
            scene.fail(.renewedKeysStay, "\(renewal.text) has left \(group.contents)")
        } else if isHeld, scene.cluster.graves[group.objectKeys[0]] != nil {
            scene.fail(.renewedKeysStay, "the key was purged during \(renewal.text)")
        } else if isEarly, group.hasExpiredEvent {
            // With a fallback in its quorum, a majority of the primaries may lack the renewal.
            if group.mode != .linearizable,
                scene.fallbacks.contains(group.objectKeys[0], from: renewal.startNs, to: end.ns)
            {
                return excuse(.renewedKeysStay, .weakQuorum)
            }
            scene.fail(.renewedKeysStay, "'expired' was published after \(renewal.text)")
        }
    }
}
