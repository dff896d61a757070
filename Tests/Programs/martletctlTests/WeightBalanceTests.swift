import Testing

@testable import martletctl

@Suite struct WeightBalanceTests {
    private static func reading(
        _ loads: [Double?], weights: [Int] = [100, 100, 100, 100], n: Int = 3,
        disks: [Double] = []
    ) -> ClusterReading {
        let members = zip(loads, weights).enumerated().map { index, pair in
            ClusterReading.Member(
                id: "\(index)", number: index + 1, weight: pair.1, cpu: pair.0,
                diskPercent: disks.dropFirst(index).first)
        }
        return ClusterReading(seconds: 0, epoch: 1, n: n, members: members)
    }

    private func change(_ reading: ClusterReading, readings: Int = 10) -> [Int]? {
        var balance = WeightBalance()
        for _ in 0..<readings { balance.note(reading) }
        return balance.change(in: reading).map { [$0.node, $0.weight] }
    }

    @Test func `who is busier than the others for long gets a little less`() {
        let reading = Self.reading([40, 40, 60, 40])
        #expect(change(reading, readings: 9) == nil)
        #expect(change(reading) == [3, 80])
        // As much as it needs, where that is less.
        #expect(change(Self.reading([40, 40, 40, 32])) == [4, 120])
        #expect(change(Self.reading([40, 40, 40, 50])) == [4, 80])
    }

    @Test func `small differences, idle members and unknown figures change nothing`() {
        #expect(change(Self.reading([40, 40, 45, 40])) == nil)
        #expect(change(Self.reading([1, 1, 9, 1])) == nil)
        #expect(change(Self.reading([40, nil, 90, 40])) == nil)
        // All hold everything, whatever their weights.
        #expect(change(Self.reading([40, 40, 90])) == nil)
    }

    @Test func `a disk that fills up before the others counts, however idle its member`() {
        #expect(change(Self.reading([1, 1, 1, 1], disks: [30, 60, 30, 30])) == [2, 80])
        #expect(change(Self.reading([40, 10, 40, 40], disks: [30, 60, 30, 30])) == [2, 80])
        #expect(change(Self.reading([1, 1, 1, 1], disks: [3, 30, 3, 3])) == nil)
        #expect(change(Self.reading([1, 1, 1, 1], disks: [60, 65, 60, 60])) == nil)
    }

    @Test func `who has given up weight for its disk does not get it back for being idle`() {
        #expect(change(Self.reading([40, 10, 40, 40], disks: [30, 40, 30, 30])) == nil)
        #expect(change(Self.reading([40, 10, 40, 40], disks: [30, 30, 30, 30])) == [2, 120])
    }

    @Test func `no weight gets far from the middle one`() {
        #expect(change(Self.reading([40, 40, 90, 40], weights: [100, 100, 30, 100])) == nil)
        #expect(change(Self.reading([40, 40, 90, 40], weights: [100, 100, 32, 100])) == [3, 26])
        #expect(change(Self.reading([40, 40, 9, 40], weights: [100, 100, 390, 100])) == nil)
    }

    /// Machines that differ, each with work in proportion to its weight.
    @Test func `weights follow what machines can do, and stay then`() {
        let capacities = [1.0, 1.0, 0.5, 2.0, 1.0]
        var weights = [100, 100, 100, 100, 100]
        var changes = 0
        for _ in 0..<100 {
            let whole = Double(weights.reduce(0, +))
            let loads = zip(weights, capacities).map { 200 * Double($0) / whole / $1 }
            var balance = WeightBalance()
            let reading = Self.reading(loads, weights: weights)
            for _ in 0..<10 { balance.note(reading) }
            guard let change = balance.change(in: reading) else { break }
            weights[change.node - 1] = change.weight
            changes += 1
        }
        #expect((3...20).contains(changes))
        #expect(weights[2] < 75 && weights[3] > 140)
    }
}
