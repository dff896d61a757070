import Testing

@testable import martletctl

@Suite struct WeightAdviceTests {
    private func advice(
        disks: [Double] = [20, 20, 20, 20], requests: [Double?] = [1000, 1000, 1000, 1000],
        processors: [Double] = [2, 2, 2, 2], weights: [Int] = [100, 100, 100, 100], n: Int = 3
    ) -> [Int] {
        let members = weights.indices.map { index in
            ClusterReading.Member(
                id: "\(index)", number: index + 1, weight: weights[index],
                requestsPerSecond: requests[index], processors: processors[index],
                diskPercent: disks[index])
        }
        return WeightAdvice(ClusterReading(seconds: 0, epoch: 1, n: n, members: members)).weights
    }

    @Test func `more bytes, or more requests, than the others have make less weight`() {
        #expect(advice(disks: [20, 25, 20, 20]) == [100, 80, 100, 100])
        #expect(advice(requests: [1000, 1000, 1600, 1000]) == [100, 100, 63, 100])
    }

    @Test func `more weight takes room and processors to spare`() {
        #expect(advice(disks: [10, 20, 20, 20]) == [100, 100, 100, 100])
        #expect(
            advice(disks: [10, 20, 20, 20], processors: [3, 2, 2, 2]) == [150, 100, 100, 100])
    }

    @Test func `weights that fit their machines stay`() {
        let weights = [200, 100, 100, 100]
        #expect(
            advice(requests: [2000, 1000, 1000, 1000], processors: [4, 2, 2, 2], weights: weights)
                == weights)
    }

    @Test func `small differences, small figures and unknown ones say nothing`() {
        let same = [100, 100, 100, 100]
        #expect(advice(disks: [20, 21, 20, 20]) == same)
        #expect(advice(disks: [0.1, 0.9, 0.1, 0.1], requests: [1, 1, 90, 1]) == same)
        #expect(advice(requests: [nil, 1000, 5000, 1000]) == same)
        #expect(advice(disks: [20, 40, 20, 20], n: 4) == same)
    }

    @Test func `no step is large, and no weight gets far from the middle one`() {
        #expect(advice(disks: [90, 9, 9, 9]) == [50, 100, 100, 100])
        #expect(
            advice(disks: [90, 9, 9, 9], weights: [30, 100, 100, 100]) == [25, 100, 100, 100])
    }
}
