internal import MartletPlacement
internal import MartletRESP

/// How soon calls must end in a cluster with room, while at most one node is down.
extension GroupChecker {
    /// Less than a lease, and less than a request's timeout.
    private static let (crashNsMax, calmNsMax): (UInt64, UInt64) = (11_000_000_000, 3_500_000_000)
    /// How soon a push must wake its waiters, and what a waiter that is gone may add.
    private static let (wakeNsMax, goneNsMax): (UInt64, UInt64) = (900_000_000, 1_100_000_000)

    /// Whether nothing has happened to the cluster that could still delay the group's calls.
    private func isCalm(_ group: KeyGroup, untilNs: UInt64) -> Bool {
        let sinceNs = group.createdNs - min(group.createdNs, Self.crashNsMax)
        return !plan.changesTopology && plan.workloads?.changesModes != true
            && scene.isCalm(during: sinceNs...untilNs)
    }

    mutating func checkProgress(_ group: KeyGroup) {
        guard group.feature != .waiters else { return checkWaiters(group) }
        for call in group.calls {
            guard let end = call.end else { continue }
            cases.add(Rule.locksInTime.rawValue)
            let isCalm = isCalm(group, untilNs: end.ns)
            if end.ns - call.startNs > (isCalm ? Self.calmNsMax : Self.crashNsMax) {
                scene.fail(.locksInTime, "\(call.text) has waited too long")
            } else if isCalm, let code = end.reply.errorLine?.code,
                !["ERR", "WRONGTYPE", "EXECABORT"].contains(code)
            {
                scene.fail(.locksInTime, "\(call.text) has failed without a fault")
            }
        }
    }

    /// A push wakes clients well before their poll would, and the oldest first.
    private mutating func checkWaiters(_ group: KeyGroup) {
        let pops = group.calls.filter { $0.commands[0][0] == "BLPOP" }
        // One that has failed or is gone may have taken an element with it.
        let lost = pops.count(where: \.isUnknown)
        // A node can also crash after a waiter's reply, before the end of its turn has arrived.
        let gone = pops.count { pop in
            guard !pop.isUnknown, let endNs = pop.end?.ns else { return true }
            let inFlightNs = endNs...endNs + scene.cluster.slowestMessageNs
            return scene.endsNs.contains { inFlightNs.contains($0) }
        }
        var pushed = 0
        for push in group.calls where push.commands[0][0] == "RPUSH" && push.isAcknowledged {
            pushed += push.commands[0].count - 2
            var dueNs = (push.end?.ns ?? 0) + Self.wakeNsMax
            let isCalm = isCalm(group, untilNs: dueNs)
            if !isCalm { dueNs += UInt64(gone) * Self.goneNsMax }
            // A log serves nobody while it elects a leader.
            guard isCalm || group.mode != .linearizable
            else {
                return excuse(.waitersServed, .nodeStalled)
            }
            cases.add(Rule.waitersServed.rawValue)
            let served = pops.count { !$0.isUnknown && $0.end?.ns ?? .max <= dueNs }
            if served < pushed - lost {
                return scene.fail(.waitersServed, "a client still waits after \(push.text)")
            }
            guard isCalm, lost == 0, pops.count <= Waiters.orderedMax else { continue }
            for (index, pop) in pops.prefix(pushed).enumerated()
            where pop.end?.reply.strings.last != "e\(index)" {
                return scene.fail(.waitersServed, "\(pop.text) was served out of turn")
            }
        }
    }
}
