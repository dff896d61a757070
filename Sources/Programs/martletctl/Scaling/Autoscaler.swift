internal import MartletEssentials
internal import MartletPlatform

/// Has a cluster follow its load: looks at it, asks the policy, and carries out what that says.
///
/// It keeps nothing that it could not see again: one that was ended may be started anew, also
/// elsewhere, and goes on with what the other has begun.
struct Autoscaler {
    struct Plan {
        var rules = ScalingPolicy.Rules()
        var program = ""
        var periodSeconds = 30.0
        /// Says what it would do, and does nothing.
        var isDry = false
        /// Ends as soon as there is nothing to do.
        var isOnce = false
    }

    /// A member that gives up what it holds, by our word or by an admin's.
    private struct Leaver {
        let id: String
        let number: Int
        let peerAddress: String
        /// The last topology in which it was a member: an earlier one may not know it yet.
        var epoch: Int
        var attempts = 0
    }

    /// Waiting for the same is told again after so long: somebody may look whether it lives.
    private static let silenceSeconds = 600.0
    /// Attempts to clean up after a member.
    private static let attemptsMax = 3

    private let plan: Plan
    private let provider: NodeProvider
    private var observer: ClusterObserver
    private var policy: ScalingPolicy
    private var leavers: [Leaver] = []
    private var waiting: (text: String, sinceSeconds: Double, saidSeconds: Double)?
    private let tell: (ScalingReport) -> Void

    init(_ plan: Plan, _ client: AdminClient, tell: @escaping (ScalingReport) -> Void) {
        self.plan = plan
        self.tell = tell
        provider = NodeProvider(
            program: plan.program, patienceSeconds: plan.rules.patienceSeconds)
        observer = ClusterObserver(client)
        policy = ScalingPolicy(plan.rules)
    }

    /// Goes on until the process is ended, or with `isOnce` until there is nothing to do.
    mutating func run() throws(Failure) {
        // Loads are differences: the first look alone tells none.
        if let first = try look() { remember(first) }
        while true {
            pause()
            if let reading = try look(), step(reading), plan.isOnce { return }
        }
    }

    private func pause() {
        let endNs = SystemClock.monotonicNs() + UInt64(plan.periodSeconds * 1e9)
        while true {
            let nowNs = SystemClock.monotonicNs()
            guard nowNs < endNs else { return }
            SystemClock.sleep(ms: UInt32(min(1000, (endNs - nowNs) / 1_000_000 + 1)))
        }
    }

    private var nowSeconds: Double { Double(SystemClock.monotonicNs()) / 1e9 }

    /// Nil when nobody answers: that may be over later.
    private mutating func look() throws(Failure) -> ClusterReading? {
        do throws(Failure) {
            return try observer.look(atSeconds: nowSeconds)
        } catch {
            guard !plan.isOnce, case .failed(let reason) = error else { throw error }
            wait(reason, .fail, nil)
            return nil
        }
    }

    /// Returns whether there is nothing more to do.
    private mutating func step(_ reading: ClusterReading) -> Bool {
        retire(reading)
        remember(reading)
        let decision = policy.decide(reading)
        switch decision {
        case .wait(let reason, let isFinal):
            wait("waiting: " + reason, .wait, reading)
            return isFinal && leavers.isEmpty
        case .add(let reason): add(reason, reading)
        case .remove(let node, let reason): remove(node, reason, reading)
        case .weigh(let node, let weight, let reason): weigh(node, weight, reason, reading)
        }
        waiting = nil
        policy.tried(atSeconds: nowSeconds)
        return plan.isDry
    }

    // MARK: Telling

    /// Tells what it waits for when that is another than before, or was told long ago.
    private mutating func wait(
        _ text: String, _ kind: ScalingReport.Kind, _ reading: ClusterReading?
    ) {
        let seconds = nowSeconds
        var duration = ""
        if let waiting, waiting.text == text {
            guard seconds - waiting.saidSeconds >= Self.silenceSeconds else { return }
            duration = ", for " + Figures.span(seconds: Int(seconds - waiting.sinceSeconds))
            self.waiting?.saidSeconds = seconds
        } else {
            waiting = (text, seconds, seconds)
        }
        tell(ScalingReport(kind: kind, text: text + duration, reading: reading))
    }

    /// Does what was told, unless it is to be told only, and tells when that fails.
    private func carryOut(
        _ report: ScalingReport, _ work: () throws(Failure) -> Void
    ) -> Bool {
        tell(report)
        guard !plan.isDry else { return false }
        do throws(Failure) {
            try work()
            return true
        } catch {
            let reason =
                switch error {
                case .usage(let reason), .failed(let reason): reason
                }
            tell(
                ScalingReport(
                    kind: .fail, text: reason, node: report.node, reading: report.reading))
            return false
        }
    }

    // MARK: Changes

    private mutating func add(_ reason: String, _ reading: ClusterReading) {
        let verb = plan.isDry ? "would add" : "adding"
        let report = ScalingReport(
            kind: .add, text: "\(verb) a node: \(reason)", reading: reading)
        let peers = reading.members.map(\.peerAddress)
        let isDone = carryOut(report) { () throws(Failure) in
            try provider.run(["add"] + peers, zone: reading.scarcestZone)
        }
        if isDone { policy.provided(atSeconds: nowSeconds) }
    }

    private mutating func remove(_ node: Int, _ reason: String, _ reading: ClusterReading) {
        let verb = plan.isDry ? "would decommission" : "decommissioning"
        let report = ScalingReport(
            kind: .remove, text: "\(verb) node \(node): \(reason)", node: node,
            reading: reading)
        let isDone = carryOut(report) { () throws(Failure) in
            try observer.send("/v1/leave", ["nodes": [.integer(node)]])
        }
        guard isDone, let member = reading.members.first(where: { $0.number == node }) else {
            return
        }
        remember(member, epoch: reading.epoch)
    }

    private func weigh(
        _ node: Int, _ weight: Int, _ reason: String, _ reading: ClusterReading
    ) {
        let before = reading.members.first { $0.number == node }?.weight ?? 0
        let verb = plan.isDry ? "would set" : "setting"
        let report = ScalingReport(
            kind: .weigh,
            text: "\(verb) the weight of node \(node) to \(weight) (was \(before)): \(reason)",
            node: node, weight: weight, reading: reading)
        _ = carryOut(report) { () throws(Failure) in
            try observer.send("/v1/weigh", ["node": .integer(node), "weight": .integer(weight)])
        }
    }

    // MARK: Those who leave

    private mutating func remember(_ reading: ClusterReading) {
        for member in reading.members where member.isLeaving {
            remember(member, epoch: reading.epoch)
        }
    }

    private mutating func remember(_ member: ClusterReading.Member, epoch: Int) {
        guard !plan.isDry, !plan.program.isEmpty else { return }
        leavers.removeAll { $0.id == member.id }
        leavers.append(
            Leaver(
                id: member.id, number: member.number, peerAddress: member.peerAddress,
                epoch: epoch))
    }

    /// Has the machines of those cleaned up who have gone since the last look.
    private mutating func retire(_ reading: ClusterReading) {
        for var leaver in leavers
        where reading.epoch > leaver.epoch
            && !reading.members.contains(where: { $0.id == leaver.id })
        {
            leavers.removeAll { $0.id == leaver.id }
            leaver.attempts += 1
            let attempt =
                leaver.attempts > 1 ? ", attempt \(leaver.attempts) of \(Self.attemptsMax)" : ""
            let report = ScalingReport(
                kind: .retire,
                text: "node \(leaver.number) has left, running cleanup" + attempt,
                node: leaver.number, reading: reading)
            let isDone = carryOut(report) { () throws(Failure) in
                try provider.run(["remove", leaver.peerAddress, leaver.id])
            }
            if !isDone, leaver.attempts < Self.attemptsMax { leavers.append(leaver) }
        }
    }
}
