internal import MartletEngine
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP

extension Exercise {
    /// The kinds of faults and actions so far. A topology change counts once a node has adopted it.
    func happened(in cluster: Cluster, sinceEpoch epoch: UInt64) -> Set<String> {
        let requested =
            Reshaping.Wish.allCases.filter { $0 != .lose }.map(\.rawValue) + [Fault.flush.name]
        var happened = Set(faults.rows.map(\.name)).subtracting(requested)
        let topologies = cluster.epochs.topologies(fromEpoch: epoch)
        for (earlier, later) in zip(topologies, topologies.dropFirst()) {
            happened.formUnion(later.actions(since: earlier))
        }
        let counts: [(Activity, Int)] = [
            (.purge, cluster.allCounters.count { $0.tombstonesPurged > 0 }),
            (.expiry, cluster.allCounters.count { $0.expirations > 0 }),
            (.scan, requests["SCAN"] + requests["KEYS"]), (.export, requests["export"]),
            (.pipelines, requests["in pipelines"]),
            (.rollingUpgrade, Upgrades.Action.allCases.count { faults[$0.rawValue] > 0 }),
        ]
        for (activity, count) in counts where count > 0 { happened.insert(activity.rawValue) }
        return happened
    }

    /// Adds what the cluster and the checkers have counted in a finished run.
    mutating func count(_ scene: Scene) {
        let cluster = scene.cluster
        for request in cluster.clients.requests {
            requests.add(String(decoding: request.words[0], as: UTF8.self))
            if request.isUnderKeyspace { requests.add("under a keyspace") }
            switch request.reply {
            case nil: requests.add("of unknown outcome")
            case .error(let text): requests.add("answered \(text.prefix { $0 != " " })")
            default: requests.add("answered")
            }
        }
        for child in cluster.allCounters.flatMap({ Mirror(reflecting: $0).children }) {
            guard let name = child.label, let count = child.value as? UInt64 else { continue }
            engine.add(name, Int(count))
        }
        engine.add("elections", cluster.electionCount)
        for promise in Agreement.Promise.allCases {
            checks.add(promise.rule.rawValue, cluster.agreement.cases(of: promise))
        }
        agreement = cluster.agreement.occasions.tally
        excuses = scene.shares.excuses
        guard scene.findings.isEmpty else { return }
        judged = scene.shares.judgements
        for operation in scene.history.operations where operation.isAcknowledged {
            acknowledged += 1
            count(operation, scene)
            if scene.shares.isJudged(operation.number) {
                acknowledgedAndJudged += 1
            } else {
                excuses.add("unchecked: \(operation.name)")
            }
        }
    }

    /// The reads after the recovery are the checkers' own, and do not count.
    mutating func count(_ groups: [KeyGroup]) {
        for group in groups {
            let calls = group.calls.filter { $0.isAcknowledged && !$0.isFinal }
            operations.add("sessions, \(group.mode.rawValue)", calls.count)
            fullyChecked.add("sessions, \(group.mode.rawValue)", calls.count(where: \.isChecked))
        }
    }

    private mutating func count(_ operation: History.Operation, _ scene: Scene) {
        guard operation.startedNs < scene.settledNs ?? .max else { return }
        let (options, n) = (scene.cluster.options, scene.quorumSize(of: operation.key))
        let quorums = operation.consistency.bounded(by: n)
        let promisesOrder =
            options.mode == .ordered
            && 2 * min(quorums.r, quorums.w) > n
            && !["DGET", "DPUT", "DDEL", "DEXPORT"].contains(operation.name)
            && !scene.hasSeparateQuorums(operation.key)
        let isChecked =
            scene.shares.hasFullCheck(operation.number)
            || !promisesOrder && scene.shares.isJudged(operation.number)
                && scene.flushes.fate(of: operation) != .open && !scene.hasLostQuorum(of: operation)
                && !scene.mayBePruned(operation.key, sinceNs: operation.startedNs)
        let name = promisesOrder ? "single keys, ordered" : "single keys, causal"
        operations.add(name)
        fullyChecked.add(name, isChecked ? 1 : 0)
    }
}
