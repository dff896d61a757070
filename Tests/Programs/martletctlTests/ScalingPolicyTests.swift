import MartletEssentials
import Testing

@testable import martletctl

@Suite struct ScalingPolicyTests {
    /// Three to five nodes, with a rest of a hundred seconds and a reading every ten.
    private static let rules = ScalingPolicy.Rules(
        nodes: 3...5, thresholds: [.cpu: 70], restSeconds: 100, patienceSeconds: 200)

    private static func reading(
        at step: Int, nodes: Int = 3, cpu: Double? = 50, epoch: Int = 1,
        obstacle: ClusterReading.Obstacle? = nil
    ) -> ClusterReading {
        let members = (1...nodes).map { ClusterReading.Member(id: "\($0)", number: $0) }
        var reading = ClusterReading(
            seconds: Double(step) * 10, epoch: epoch, n: 3, members: members)
        reading.figures[.cpu] = cpu
        reading.obstacle = obstacle
        return reading
    }

    /// Gives the policy the same reading again and again, and returns the last decision.
    @discardableResult
    private func decide(
        _ policy: inout ScalingPolicy, _ steps: Range<Int>,
        _ reading: (Int) -> ClusterReading
    ) -> ScalingPolicy.Decision? {
        var last: ScalingPolicy.Decision?
        for step in steps { last = policy.decide(reading(step)) }
        return last
    }

    @Test func `a node is added when a threshold is passed for long enough, not for a peak`() {
        var policy = ScalingPolicy(Self.rules)
        for (step, cpu) in [90.0, 90, 50, 90, 90].enumerated() {
            guard case .wait = policy.decide(Self.reading(at: step, cpu: cpu)) else {
                Issue.record("a peak was enough")
                return
            }
        }
        #expect(
            policy.decide(Self.reading(at: 5, cpu: 90))
                == .add(because: "cpu above 70 %, in 3 samples"))
    }

    @Test func `a node goes when the others would stay well below, for longer`() {
        var policy = ScalingPolicy(Self.rules)
        // 70 % · 0.75 is 52.5 %, which three have when four have 39.4 %.
        let busy = decide(&policy, 0..<20) { Self.reading(at: $0, nodes: 4, cpu: 40) }
        #expect(busy == .wait("no change needed", isFinal: true))
        let early = decide(&policy, 20..<29) { Self.reading(at: $0, nodes: 4, cpu: 39) }
        #expect(
            early == .wait("node 4 may not be needed: 9 of 10 samples", isFinal: false))
        guard case .remove(node: 4, _) = policy.decide(Self.reading(at: 29, nodes: 4, cpu: 39))
        else {
            Issue.record("it stays")
            return
        }
    }

    @Test func `the bounds hold, and so do the replicas`() {
        var full = ScalingPolicy(Self.rules)
        #expect(
            decide(&full, 0..<9) { Self.reading(at: $0, nodes: 5, cpu: 99) }
                == .wait("cpu above 70 %, but the node limit is 5", isFinal: true))
        var few = ScalingPolicy(Self.rules)
        #expect(
            few.decide(Self.reading(at: 0, nodes: 2, cpu: nil))
                == .add(because: "below the minimum of 3 nodes"))
        var rules = Self.rules
        rules.nodes = 1...5
        for rules in [Self.rules, rules] {
            var idle = ScalingPolicy(rules)
            #expect(
                decide(&idle, 0..<50) { Self.reading(at: $0, cpu: 0) }
                    == .wait("no change needed", isFinal: true))
        }
    }

    @Test func `what is not known removes nobody`() {
        var policy = ScalingPolicy(Self.rules)
        #expect(
            decide(&policy, 0..<50) { Self.reading(at: $0, nodes: 4, cpu: nil) }
                == .wait("metrics unavailable: cpu", isFinal: true))
        // Nor does a policy without a threshold.
        var blind = ScalingPolicy(ScalingPolicy.Rules(nodes: 1...9, weighs: true))
        #expect(
            decide(&blind, 0..<50) { Self.reading(at: $0, nodes: 4) }
                == .wait("no change needed", isFinal: true))
    }

    @Test(arguments: [
        (ClusterReading.Obstacle.moving, "rebalancing is in progress", false),
        (.leaderless, "the cluster has no leader", true),
        (.away([2]), "node 2 cannot be reached", true),
        (.away([2, 3]), "nodes 2, 3 cannot be reached", true),
    ]) func `nothing changes while something is in the way, and copying is not taken for load`(
        obstacle: ClusterReading.Obstacle, reason: String, isFinal: Bool
    ) {
        var policy = ScalingPolicy(Self.rules)
        decide(&policy, 0..<2) { Self.reading(at: $0, cpu: 90) }
        for step in 2..<9 {
            #expect(
                policy.decide(Self.reading(at: step, cpu: 90, obstacle: obstacle))
                    == .wait(reason, isFinal: isFinal))
        }
        #expect(
            policy.decide(Self.reading(at: 9, cpu: 90))
                == (obstacle == .moving
                    ? .wait("cpu above 70 %, in 1 of 3 samples", isFinal: false)
                    : .add(because: "cpu above 70 %, in 10 samples")))
    }

    @Test func `there is a rest after each change, whoever made it, and after a start`() {
        let rest = ScalingPolicy.Decision.wait(
            "the last change was less than 1 min 40 s ago", isFinal: true)
        var policy = ScalingPolicy(Self.rules)
        decide(&policy, 0..<9) { Self.reading(at: $0, cpu: 90) }
        policy.tried(atSeconds: 90)
        #expect(decide(&policy, 10..<19) { Self.reading(at: $0, cpu: 90) } == rest)
        #expect(
            policy.decide(Self.reading(at: 19, cpu: 90))
                == .add(because: "cpu above 70 %, in 10 samples"))
        #expect(policy.decide(Self.reading(at: 20, cpu: 90, epoch: 2)) == rest)

        var young = Self.reading(at: 0, cpu: 90)
        young.members[1].uptimeSeconds = 5
        var other = ScalingPolicy(Self.rules)
        #expect(other.decide(young) == rest)
    }

    @Test func `a node that does not join is told once, and counts`() {
        var policy = ScalingPolicy(Self.rules)
        var nodes = 0
        var told: [String] = []
        for step in 0..<400 {
            switch policy.decide(Self.reading(at: step, cpu: 90)) {
            case .add:
                nodes += 1
                policy.tried(atSeconds: Double(step) * 10)
                policy.provided(atSeconds: Double(step) * 10)
            case .wait(let reason, _): if told.last != reason { told.append(reason) }
            case .remove, .weigh: Issue.record("that helps nobody")
            }
        }
        #expect(nodes == 2)
        let late = "the new node has not joined within 3 min 20 s: see its log"
        #expect(told.count { $0 == late } == 2)
        #expect(told.last?.hasSuffix("counting 2 started by this run that never joined") == true)
        // When one comes after all, there is room for none but the other.
        for step in 400..<420 {
            let decision = policy.decide(Self.reading(at: step, nodes: 4, cpu: 90, epoch: 2))
            guard case .wait = decision else {
                Issue.record("\(decision)")
                return
            }
        }
    }

    @Test func `zones keep their last member, and the newest of the largest goes`() {
        func leaver(_ zones: String..., n: Int = 3) -> Int? {
            let members = zones.enumerated().map { index, zone in
                ClusterReading.Member(id: "\(index)", number: index + 1, zone: zone)
            }
            return ClusterReading(seconds: 0, epoch: 1, n: n, members: members).leaver?.number
        }
        #expect(leaver("", "", "", "") == 4)
        #expect(leaver("a", "b", "b", "c") == 3)
        #expect(leaver("a", "b", "c") == nil)
        #expect(leaver("a", "b", "c", "d") == 4)
        #expect(leaver("a", "a", "b", "b", "c") == 4)
    }

    /// A cluster whose load is divided by its members, and that does what it is told.
    @Test(arguments: 0..<200) func `with the same load, members come to rest`(seed: Int) {
        var random = SeededRandom(seed: UInt64(seed))
        let threshold = Double.random(in: 1...100, using: &random)
        let load = Double.random(in: 0...threshold * 12, using: &random)
        let least = Int.random(in: 1...5, using: &random)
        let most = Int.random(in: least...10, using: &random)
        let start = Int.random(in: 1...12, using: &random)
        var policy = ScalingPolicy(
            ScalingPolicy.Rules(
                nodes: least...most, thresholds: [.cpu: threshold],
                restSeconds: Double.random(in: 1...200, using: &random)))
        var nodes = start
        var changedStep = 0
        for step in 0..<1000 {
            let reading = Self.reading(
                at: step, nodes: nodes, cpu: load / Double(nodes), epoch: nodes)
            switch policy.decide(reading) {
            case .add: nodes += 1
            case .remove: nodes -= 1
            case .wait: continue
            case .weigh: Issue.record("that was not asked for")
            }
            changedStep = step
            policy.tried(atSeconds: reading.seconds)
        }
        #expect(changedStep < 900, "it goes on")
        #expect(nodes >= least && (nodes <= most || nodes <= start))
        #expect(nodes == most || nodes == start || load / Double(nodes) <= threshold)
    }
}
