internal import MartletEssentials

/// Decides when a cluster gets one more member, one less, or other weights.
///
/// It gets a reading now and then, and says what to do; it does nothing itself, and reads no clock.
/// Whoever carries it out says so: `tried` and `provided`.
///
/// Invariant: members, and nodes that were provided and have not joined, are never more than the
/// most that there may be: a command whose nodes do not find the cluster makes no more of them.
struct ScalingPolicy {
    struct Rules {
        var nodes = 1...Int.max
        /// At least one of them, or no member is ever removed.
        var thresholds: [Measure: Double] = [:]
        /// How long nothing is changed after the last change.
        var restSeconds = 300.0
        /// How long a node that was provided may take to join.
        var patienceSeconds = 600.0
        /// Whether weights follow how busy members are.
        var weighs = false
    }

    enum Decision: Equatable {
        case add(because: String)
        case remove(node: Int, because: String)
        case weigh(node: Int, weight: Int, because: String)
        /// - Parameter isFinal: whether another look is not expected to say more.
        case wait(String, isFinal: Bool)
    }

    /// Readings in a row in which a threshold is passed before a node is added: a peak is over by
    /// then.
    static let passedMin = 3
    /// Readings in a row that have to be calm before one is removed. Too few nodes hurt clients,
    /// one too many costs some money.
    static let calmMin = 10

    let rules: Rules
    private var passed = 0
    private var calm = 0
    private var balance = WeightBalance()
    /// Of the reading before.
    private var epoch: Int?
    private var members: Set<String> = []
    /// When anything was changed last, by whomever.
    private var changedSeconds = -Double.infinity
    /// Nodes that were provided and have not joined yet, and since when the last of them.
    private var missing = 0
    private var providedSeconds = -Double.infinity
    private var isMissingTold = false

    init(_ rules: Rules) { self.rules = rules }

    // MARK: What was done

    /// Something was to be changed, whether that has worked or not.
    mutating func tried(atSeconds seconds: Double) {
        changedSeconds = seconds
        (passed, calm) = (0, 0)
        balance = WeightBalance()
    }

    /// A node was started that is to join.
    mutating func provided(atSeconds seconds: Double) {
        missing += 1
        (providedSeconds, isMissingTold) = (seconds, false)
    }

    // MARK: What to do

    mutating func decide(_ reading: ClusterReading) -> Decision {
        notice(reading)
        let excess = excess(in: reading)
        // Copying is work, too: what it does to the figures is over soon. Members that lose sight
        // of each other may do so since they have too much to do, so that still counts.
        passed = excess == nil || reading.obstacle == .moving ? 0 : passed + 1
        calm = reading.obstacle == nil && isCalm(reading) ? calm + 1 : 0
        if let obstacle = reading.obstacle {
            balance = WeightBalance()
            let isPassing =
                obstacle == .moving || missing > 0 || reading.members.contains(where: \.isLeaving)
            return .wait(obstacle.text, isFinal: !isPassing)
        }
        if rules.weighs { balance.note(reading) }
        if let waiting = missingNode(at: reading.seconds) { return waiting }
        guard reading.seconds - changedSeconds >= rules.restSeconds else {
            let rest = Figures.span(seconds: Int(rules.restSeconds))
            return .wait("the last change was less than \(rest) ago", isFinal: true)
        }
        return change(reading, excess)
    }

    private func change(_ reading: ClusterReading, _ excess: String?) -> Decision {
        let count = reading.members.count
        if count < rules.nodes.lowerBound {
            return add("below the minimum of \(rules.nodes.lowerBound) nodes", "", reading)
        }
        if let excess {
            guard passed >= Self.passedMin else {
                return .wait(
                    "\(excess), in \(passed) of \(Self.passedMin) samples", isFinal: false)
            }
            return add(excess, ", in \(passed) samples", reading)
        }
        if calm > 0, let leaver = reading.leaver {
            guard calm >= Self.calmMin else {
                let reason = "node \(leaver.number) may not be needed: "
                return .wait(reason + "\(calm) of \(Self.calmMin) samples", isFinal: false)
            }
            return .remove(
                node: leaver.number,
                because: "load would stay well below all thresholds without it, in \(calm) samples")
        }
        if let change = balance.change(in: reading) {
            return .weigh(node: change.node, weight: change.weight, because: change.reason)
        }
        if let run = balance.unfinishedRun {
            return .wait(
                "weights may need adjusting: \(run) of \(WeightBalance.readingsMin) samples",
                isFinal: false)
        }
        let unknown = measures.filter { reading.figures[$0] == nil }.map(\.rawValue)
        guard unknown.isEmpty else {
            return .wait("metrics unavailable: \(unknown.joined(separator: ", "))", isFinal: true)
        }
        return .wait("no change needed", isFinal: true)
    }

    private func add(
        _ reason: String, _ duration: String, _ reading: ClusterReading
    ) -> Decision {
        guard reading.members.count + missing < rules.nodes.upperBound else {
            let strays =
                missing > 0 ? ", counting \(missing) started by this run that never joined" : ""
            return .wait(
                "\(reason), but the node limit is \(rules.nodes.upperBound)\(strays)",
                isFinal: true)
        }
        return .add(because: reason + duration)
    }

    /// Those that have a threshold.
    private var measures: [Measure] { Measure.allCases.filter { rules.thresholds[$0] != nil } }

    /// The first threshold that is passed, in words.
    private func excess(in reading: ClusterReading) -> String? {
        for measure in measures {
            guard let threshold = rules.thresholds[measure], let figure = reading.figures[measure],
                figure > threshold
            else { continue }
            return "\(measure.rawValue) above \(measure.text(threshold))"
        }
        return nil
    }

    /// Whether one member could go. What is unknown may be too much.
    private func isCalm(_ reading: ClusterReading) -> Bool {
        // Each key is to have its n replicas, whatever is asked for.
        let least = max(rules.nodes.lowerBound, reading.n)
        guard !measures.isEmpty, reading.members.count > least, let leaver = reading.leaver,
            reading.members.allSatisfy(\.isReady)
        else { return false }
        let weight = reading.members.reduce(0) { $0 + $1.weight }
        // The others take over what it does.
        let growth = Double(weight) / Double(max(1, weight - leaver.weight))
        return measures.allSatisfy { measure in
            guard let threshold = rules.thresholds[measure], let figure = reading.figures[measure]
            else { return false }
            return figure * growth <= threshold * measure.calmShare
        }
    }

    // MARK: What has changed

    private mutating func notice(_ reading: ClusterReading) {
        let present = Set(reading.members.map(\.id))
        if let epoch {
            if epoch != reading.epoch { changedSeconds = reading.seconds }
            missing = max(0, missing - present.subtracting(members).count)
        }
        (epoch, members) = (reading.epoch, present)
        // One that has just started has cold caches, and catches up. It also tells of a change
        // that was made before this policy began.
        for uptime in reading.members.compactMap(\.uptimeSeconds) {
            changedSeconds = max(changedSeconds, reading.seconds - uptime)
        }
    }

    private mutating func missingNode(at seconds: Double) -> Decision? {
        guard missing > 0, !isMissingTold else { return nil }
        guard seconds - providedSeconds >= rules.patienceSeconds else {
            return .wait("the new node has not joined yet", isFinal: false)
        }
        isMissingTold = true
        let patience = Figures.span(seconds: Int(rules.patienceSeconds))
        return .wait(
            "the new node has not joined within \(patience): see its log",
            isFinal: true)
    }
}
