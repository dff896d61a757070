import MartletEssentials
import Testing

@testable import MartletClient

extension Balancing {
    static let all: [Balancing] = [
        .powerOfTwoChoices, .leastOutstanding, .lowestLatency, .roundRobin, .random, .weighted,
        .dynamicWeights, .hash, .boundedHash, .zoneFirst("here"),
    ]
}

@Suite struct BalancerTests {
    private typealias Load = Balancer.Load

    /// How often each place is chosen.
    private func shares(
        _ strategy: Balancing, _ loads: [Balancer.Load], of count: Int = 6000
    ) -> [Int] {
        var balancer = Balancer(strategy, seed: 7)
        var shares = loads.map { _ in 0 }
        for _ in 0..<count { shares[balancer.choose(loads)] += 1 }
        return shares
    }

    private let idle = Load(outstanding: 0, latencyNs: 1000)

    @Test(arguments: Balancing.all)
    func `those that are alike get equal shares`(strategy: Balancing) {
        let shares = shares(strategy, [idle, idle, idle])
        #expect(shares.allSatisfy { 1800...2200 ~= $0 })
    }

    @Test(arguments: Balancing.all)
    func `where there is one it is taken`(strategy: Balancing) {
        #expect(shares(strategy, [idle], of: 10) == [10])
    }

    @Test func `of two that are drawn the one that answers first is taken`() {
        let slow = Load(outstanding: 0, latencyNs: 5000)
        #expect(shares(.powerOfTwoChoices, [idle, slow, idle])[1] == 0)
        // Three of an idle one's answers come before the slow one's.
        let loaded = Load(outstanding: 3, latencyNs: 1000)
        #expect(shares(.powerOfTwoChoices, [loaded, slow]) == [6000, 0])
        let overloaded = Load(outstanding: 5, latencyNs: 1000)
        #expect(shares(.powerOfTwoChoices, [overloaded, slow]) == [0, 6000])
    }

    @Test func `the fewest calls under way go before all else`() {
        let busy = Load(outstanding: 2, latencyNs: 1)
        #expect(shares(.leastOutstanding, [busy, idle, busy]) == [0, 6000, 0])
    }

    @Test func `the soonest goes before all else`() {
        let busy = Load(outstanding: 900, latencyNs: 999)
        #expect(shares(.lowestLatency, [idle, busy]) == [0, 6000])
    }

    @Test func `weights say the shares, and where they are dynamic so do latencies`() {
        let heavy = Load(outstanding: 0, latencyNs: 4_000_000, weight: 2)
        let light = Load(outstanding: 0, latencyNs: 1_000_000, weight: 1)
        #expect(3800...4200 ~= shares(.weighted, [heavy, light])[0])
        #expect(1800...2200 ~= shares(.dynamicWeights, [heavy, light])[0])
    }

    @Test(arguments: [(Balancing.hash, [0, 120, 0]), (.boundedHash, [20, 50, 50])])
    func `a hot key stays with its first replica, or up to a bound`(
        strategy: Balancing, expected: [Int]
    ) {
        var loads = [2, 0, 1].map { Load(outstanding: 0, latencyNs: 1, preference: $0) }
        var balancer = Balancer(strategy, seed: 1)
        for _ in 0..<120 { loads[balancer.choose(loads)].outstanding += 1 }
        #expect(loads.map(\.outstanding) == expected)
    }

    @Test func `the own zone goes before what is faster`() {
        let near = Load(outstanding: 9, latencyNs: 9000, zone: "here")
        #expect(shares(.zoneFirst("here"), [idle, near, idle]) == [0, 6000, 0])
        #expect(shares(.zoneFirst("elsewhere"), [idle, near]) == [6000, 0])
    }

    @Test func `taking turns looks at nothing`() {
        let slow = Load(outstanding: 900, latencyNs: .max)
        #expect(shares(.roundRobin, [slow, idle]) == [3000, 3000])
    }
}

@Suite struct LatencyTests {
    private let second: UInt64 = 1_000_000_000

    @Test func `it rises at once and falls slowly`() {
        var latency = Latency()
        latency.measure(100, nowNs: second)
        latency.measure(900, nowNs: second)
        #expect(latency.estimateNs(nowNs: second) == 900)
        latency.measure(100, nowNs: second)
        #expect(800...801 ~= latency.estimateNs(nowNs: second))
    }

    @Test func `a node that nobody asks is forgiven`() {
        var latency = Latency()
        latency.measure(800, nowNs: second)
        #expect(latency.estimateNs(nowNs: second + second / 2) == 200)
        #expect(latency.estimateNs(nowNs: .max) == 0)
    }
}

@Suite struct RepeatingTests {
    @Test func `pauses grow to their bound, and half of each is random`() {
        let backoff = Backoff(firstNs: 100, mostNs: 350)
        var random = SeededRandom(seed: 1)
        for (failures, bounds) in [(1, 50...100), (2, 100...200), (3, 175...350), (99, 175...350)] {
            let pauses = (0..<200).map { _ in
                Int(backoff.pauseNs(after: failures, using: &random))
            }
            #expect(pauses.allSatisfy { bounds ~= $0 })
            #expect(Set(pauses).count > 20)
        }
    }

    @Test func `without end of failures there is one repetition for five calls`() {
        var budget = RetryBudget()
        while budget.spend() {}
        var repetitions = 0
        for _ in 0..<100 {
            budget.earn()
            if budget.spend() { repetitions += 1 }
        }
        #expect(repetitions == 20)
    }

    @Test func `what is saved up is bounded`() {
        var budget = RetryBudget()
        for _ in 0..<100_000 { budget.earn() }
        var repetitions = 0
        while budget.spend() { repetitions += 1 }
        #expect(repetitions == 200)
    }
}

@Suite struct AlarmsTests {
    @Test func `they ring in order, none before its time`() {
        var alarms = Alarms<Int>()
        var random = SeededRandom(seed: 3)
        let times = (0..<500).map { _ in UInt64.random(in: 0..<1000, using: &random) }
        for (subject, time) in times.enumerated() { alarms.set(subject, atNs: time) }
        alarms.removeAll { $0 % 7 == 0 }
        var rung: [UInt64] = []
        for nowNs in stride(from: UInt64(0), to: 1000, by: 10) {
            while let subject = alarms.popDue(nowNs: nowNs) {
                #expect(times[subject] <= nowNs)
                rung.append(times[subject])
            }
            #expect(alarms.nextNs.map { $0 > nowNs } ?? true)
        }
        while let subject = alarms.popDue(nowNs: 1000) { rung.append(times[subject]) }
        #expect(rung == times.enumerated().filter { $0.offset % 7 != 0 }.map(\.element).sorted())
    }
}
