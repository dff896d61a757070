internal import MartletEngine
internal import MartletEssentials
internal import MartletObjects
internal import MartletRecords

/// What checkers look at, and where they say what they have found.
final class Scene {
    let cluster: Cluster
    var random = SeededRandom(seed: 0)
    var history = History()
    var damage = Damage()
    var losses: LossGuard
    /// When fallback nodes have taken part in a request, and when they have coordinated one.
    var fallbacks = KeyTimes()
    var standIns = KeyTimes()
    /// When intents were sent, by their driver. Looked up and never iterated.
    var intents: [Int: KeyTimes] = [:]
    var forks = Forks()
    var flushes = Flushes()
    var health = Health()
    /// How much of what clients were told was judged, and why the rest was not.
    var shares = CheckerCoverage()
    /// When a node last went on after a pause, or a disk at its usual pace.
    var lastResumeNs: UInt64 = 0
    /// When processes have ended, ascending.
    var endsNs: [UInt64] = []
    /// Since when the cluster has recovered and no client writes.
    var settledNs: UInt64?
    var isSettled: Bool { settledNs != nil }
    /// Keys of one client whose state it cannot know any more.
    private var spoilt: Set<[UInt8]> = []
    private(set) var findings: [Finding] = []
    /// More say nothing new.
    private static let findingsMax = 20

    init(_ cluster: Cluster) {
        self.cluster = cluster
        losses = LossGuard(cluster)
    }

    /// Updates what all checkers share. Call it before they observe.
    func record(_ observation: Observation) {
        switch observation {
        case .submitted(let number): history.note(number, cluster.clients[number])
        case .answered(let number, let reply):
            history.settle(number, reply, atNs: cluster.timeNs)
        case .stored(_, let key, let object), .hinted(_, let key, let object):
            forks.noteStored(object.context, of: key, atNs: cluster.timeNs)
        case .damaged(let node, let key, let cause):
            noteDamage(of: key, on: node, cause)
        case .prepared(let key, let driver):
            intents[driver, default: KeyTimes()].note(key, atNs: cluster.timeNs)
        case .usedFallback(let key, let hasCoordinated):
            fallbacks.note(key, atNs: cluster.timeNs)
            if hasCoordinated { standIns.note(key, atNs: cluster.timeNs) }
        case .flushed(let node, _, let stamp, let servedNs):
            flushes.note(stamp, by: node, servedNs: servedNs, atNs: cluster.timeNs)
        case .ended(let node):
            endsNs.append(cluster.timeNs)
            flushes.noteEnd(of: node, atNs: cluster.timeNs)
        case .resumed: lastResumeNs = cluster.timeNs
        default: break
        }
    }

    func fail(_ checker: any Checker, _ text: @autoclosure () -> String) {
        fail(checker.rule, text())
    }

    func fail(_ rule: Rule, _ text: String) {
        add(Finding(checker: rule.rawValue, text: text, timeMs: cluster.timeNs / 1_000_000))
    }

    func add(_ finding: Finding) {
        // The trace ends at the first finding, although the current phase may run on.
        cluster.trace.topics = []
        if findings.count < Self.findingsMax { findings.append(finding) }
    }

    /// Whether a rule is broken, including those that the cluster checks itself.
    var isBroken: Bool {
        for text in exchange(&cluster.violations, with: []) { fail(.wellFormedProtocol, text) }
        for (promise, text) in cluster.agreement.takeViolations() { fail(promise.rule, text) }
        return !findings.isEmpty
    }

    /// Waits until `obstacle` returns nil. Otherwise the rule is broken, and this returns false.
    @discardableResult
    func wait(_ rule: Rule, msMax: UInt64, while obstacle: () -> String?) -> Bool {
        if cluster.wait(msMax: msMax, stepMs: 50, until: { obstacle() == nil }) { return true }
        if !cluster.isBroken, let text = obstacle() { fail(rule, text) }
        return false
    }

    /// Repeats an operator's request until it has taken effect, and returns whether it has in time.
    func retry(
        _ name: String, msMax: UInt64, everyMs: UInt64 = 1000, request: () -> Void,
        until isDone: () -> Bool
    ) -> Bool {
        for _ in 0..<msMax / everyMs where !cluster.isBroken {
            request()
            if cluster.wait(msMax: everyMs, stepMs: 50, until: isDone) { return true }
        }
        if !cluster.isBroken { fail(.availability, "\(name) does not complete") }
        return false
    }

    /// Whether no node or link was out in that time.
    func isCalm(during timeNs: ClosedRange<UInt64>, among nodes: [Int]? = nil) -> Bool {
        cluster.outages.parts(during: timeNs, among: nodes).isEmpty
    }

    func isSpoilt(_ key: [UInt8]) -> Bool { spoilt.contains(key) }

    func spoil(_ key: [UInt8]) { spoilt.insert(key) }

    /// Counts results that a checker does not judge.
    func excuse(_ checker: any Checker, _ excuse: Excuse, count: Int = 1) {
        shares.noteExcuse(excuse, checker.rule, count: count)
    }

    /// Counts the excuse if it applies, and returns whether it does.
    func excuses(_ checker: any Checker, _ reason: Excuse, if applies: Bool) -> Bool {
        if applies { excuse(checker, reason) }
        return applies
    }

    /// The nodes that should hold a key.
    func replicas(of key: ObjectKey) -> [Int] { cluster.replicas(of: key) }
}
