internal import MartletHistories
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
    private(set) var ordered = 0

    init(_ scene: Scene, _ plan: Plan) { (self.scene, self.plan) = (scene, plan) }

    mutating func check(_ group: KeyGroup) {
        guard group.feature != .leases else { return checkLease(group) }
        guard group.feature != .jobs else { return checkJobs(group) }
        guard group.feature != .caches else { return checkCache(group) }
        guard group.feature != .fieldTTLs else { return checkFields(group) }
        guard group.feature != .backlogs else { return checkBacklog(group) }
        guard group.feature != .channels else { return }
        acknowledged += group.calls.count(where: \.isAcknowledged)
        checkOrder(group)
        checkRefusals(group)
        if group.feature == .queues { checkElements(group) }
        if group.feature == .pairs { checkPairs(group) }
        if group.feature == .transfers { checkSums(group) }
        if plan.workloads?.isRoomy == true { checkProgress(group) }
    }

    func excuse(_ rule: Rule, _ excuse: Excuse, count: Int = 1) {
        scene.shares.noteExcuse(excuse, rule, count: count)
    }

    /// From when on the group's calls need not be strictly serializable.
    func horizon(of group: KeyGroup) -> (ns: UInt64, excuse: Excuse) {
        let flushNs = scene.flushes.all.first { $0.lastNs >= group.createdNs }?.firstNs ?? .max
        let own: (ns: UInt64, excuse: Excuse) =
            switch group.mode {
            case .available: (0, .availableMode)
            // No transaction loses its driver when a member that has left exits.
            case .ordered where group.feature == .registers && plan.crashSteps == 0:
                (scene.health.isolatedUntilNs, .orderedUnderFaults)
            case .ordered: (scene.health.healthyUntilNs, .orderedUnderFaults)
            case .linearizable: (scene.health.majoritiesUntilNs, .logMajorityLost)
            }
        let limits = [own, (flushNs, .flushed), (firstBulkWriteNs(in: group), .bulk)]
        return limits.min { $0.ns < $1.ns } ?? own
    }

    /// Whether the call has more keys than this run's bulk commands keep atomic.
    private func isBulk(_ call: Call, in group: KeyGroup) -> Bool {
        guard let keysMax = plan.options.bounds.bulkKeys, group.mode != .linearizable,
            plan.workloads?.isStrict != true,
            call.form == .multi || ["MSET", "MGET", "DEL"].contains(call.commands[0][0])
        else { return false }
        return group.keys.count(where: call.commands.joined().contains) > keysMax
    }

    func firstBulkWriteNs(in group: KeyGroup) -> UInt64 {
        group.calls.first { isBulk($0, in: group) && !RedisModel.onlyReads($0) }?.startNs ?? .max
    }

    /// Why a call may show, or leave, a part of a transaction.
    func tearing(at call: Call, in group: KeyGroup) -> Excuse? {
        let endNs = call.end?.ns ?? .max
        guard group.mode != .linearizable, endNs >= scene.health.isolatedUntilNs,
            scene.health.isolatedUntilNs < .max
        else { return nil }
        guard plan.options.featureLevel >= .intents else { return .tornBeforeIntents }
        guard plan.workloads?.isStrict == true, group.mode == .ordered else { return .tornByFaults }
        // The only copy of an intent or a decision leaves no `Damage` of the group's keys.
        let mayHaveLostDecision =
            scene.health.replicasMin == 1 && scene.cluster.nodes.contains(where: \.wasRestored)
        return mayHaveLostDecision ? .onlyReplicaRestored : nil
    }

    /// Whoever reads all accounts at once finds their sum unchanged, and so it is in the end.
    private mutating func checkSums(_ group: KeyGroup) {
        for call in group.calls where call.isAcknowledged && RedisModel.onlyReads(call) {
            guard let reply = call.end?.reply, case .array = reply else { continue }
            checkSum(of: reply.strings, call.text, at: call, in: group)
        }
        // Intents that a power loss has taken leave no `Damage`, which would excuse the result.
        let mayHaveLostIntents =
            !scene.cluster.options.acknowledgesDurable && scene.health.isolatedUntilNs < .max
        guard let last = group.calls.last else { return }
        checkSum(
            of: Array(group.contents.joined()), "the end state \(group.contents) of \(group.keys)",
            at: last, in: group, otherwise: mayHaveLostIntents ? .copiesLost : nil)
    }

    private mutating func checkSum(
        of values: [String], _ source: @autoclosure () -> String, at call: Call, in group: KeyGroup,
        otherwise lastReason: Excuse? = nil
    ) {
        cases.add(Rule.transactionsAtomic.rawValue)
        guard values.compactMap({ Int($0) }).reduce(0, +) != 0 else { return }
        if group.mode == .available {
            excuse(.transactionsAtomic, .availableMode)
        } else if call.end?.ns ?? 0 >= firstBulkWriteNs(in: group) || isBulk(call, in: group) {
            excuse(.transactionsAtomic, .bulk)
        } else if let reason = loss(of: group.calls[0], in: group) ?? tearing(at: call, in: group)
            ?? lastReason
        {
            excuse(.transactionsAtomic, reason)
        } else {
            scene.fail(.transactionsAtomic, "\(source()) shows a part of a transaction")
        }
    }

    /// Why an acknowledged write may be gone; nil if it must not be.
    func loss(of call: Call, in group: KeyGroup) -> Excuse? {
        if call.startNs <= scene.flushes.lastNs { return .flushed }
        if group.mode == .linearizable {
            return scene.health.majoritiesUntilNs < .max ? .logMajorityLost : nil
        }
        let isDurable = scene.cluster.options.acknowledgesDurable
        let isLost = group.objectKeys.contains {
            2 * scene.damage.nodeCount($0, sinceNs: call.startNs, durableOnly: isDurable)
                > scene.health.replicasMin
        }
        return isLost ? .copiesLost : nil
    }

    /// One order, consistent with real time, explains all replies.
    private mutating func checkOrder(_ group: KeyGroup) {
        let (endNs, reason) = horizon(of: group)
        func isJudged(_ call: Call) -> Bool {
            call.isAcknowledged(beforeNs: endNs) && !isBulk(call, in: group)
        }
        let calls = group.calls.filter {
            isJudged($0) || $0.startNs < endNs && !RedisModel.onlyReads($0) && !$0.isNotDone
        }
        var operations = calls.map { call in
            let end = isJudged(call) ? call.end : nil
            return Linearizability<RedisModel>.Operation(
                startNs: call.ticks.start, endNs: end == nil ? nil : call.ticks.end
            ) {
                var model = $0
                return model.run(call, reply: end?.reply) ? model : nil
            }
        }
        for call in calls where call.end == nil && call.commands[0][0] == "BLPOP" {
            operations.append(.init(startNs: call.ticks.start, endNs: nil) { $0.reinserting() })
        }
        let count = calls.count(where: isJudged)
        excuse(
            .strictlySerializable, reason, count: group.calls.count(where: \.isAcknowledged) - count
        )
        switch Linearizability(operations).check(from: RedisModel()) {
        case .linearizable:
            cases.add(Rule.strictlySerializable.rawValue, count)
            ordered += count
        case .undecided: excuse(.strictlySerializable, .searchTooLong, count: count)
        case .impossible(let index):
            scene.fail(.strictlySerializable, "no order explains \(calls[index].text)")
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
        let unknown = group.calls.count {
            $0.isUnknown && $0.token == nil && !RedisModel.onlyReads($0)
        }
        if missing.count > unknown { scene.fail(.nothingLost, "\(missing[0].text) is lost") }
    }

    /// Nobody sees a part of a transaction, and in the end all of each acknowledged one is stored.
    private mutating func checkPairs(_ group: KeyGroup) {
        for call in group.calls where call.form == .script && !call.isNotDone {
            let isWhole: Bool
            if let token = call.token {
                let count = group.contents.count { $0.contains(token) }
                isWhole = count == 2 || count == 0 && call.isUnknown
            } else {
                guard case .array(let sizes) = call.end?.reply else { continue }
                isWhole = sizes.first == sizes.last
            }
            cases.add(Rule.transactionsAtomic.rawValue)
            guard !isWhole else { continue }
            if let reason = loss(of: call.token == nil ? group.calls[0] : call, in: group) {
                excuse(.transactionsAtomic, reason)
            } else if call.token == nil || call.isUnknown, let reason = tearing(at: call, in: group)
            {
                excuse(.transactionsAtomic, reason)
            } else {
                scene.fail(.transactionsAtomic, "\(call.text) shows a part of a transaction")
            }
        }
    }

    /// A key whose TTL was removed in time stays, and nobody is told that it has expired.
    private mutating func checkLease(_ group: KeyGroup) {
        guard group.calls.count > 2, case let renewal = group.calls[1], let end = renewal.end,
            end.reply == .array([.integer(1), .ok])
        else { return }
        if let reason = loss(of: group.calls[0], in: group) {
            return excuse(.renewedKeysStay, reason)
        }
        let elapsedMs = (end.ns - group.createdNs) / 1_000_000
        let isEarly = elapsedMs + UInt64(scene.cluster.clockErrors.spreadMs) < Leases.lifeMs
        // No key expires while a transaction holds it, but a fault can take an ordered key's lock.
        guard isEarly || end.ns < horizon(of: group).ns else {
            return excuse(.renewedKeysStay, .nearDeadline)
        }
        cases.add(Rule.renewedKeysStay.rawValue)
        if group.contents != [["a", "b", "c"]] {
            scene.fail(.renewedKeysStay, "\(renewal.text) has left \(group.contents)")
        } else if end.ns < horizon(of: group).ns, scene.cluster.graves[group.objectKeys[0]] != nil {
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
