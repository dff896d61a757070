internal import MartletEssentials

/// Finds the member whose weight does not fit what its machine can do.
///
/// Members do work in proportion to what they hold. One that is busier than the others all the time
/// has a weaker machine than its weight says, or a neighbour on it, and gets a little less.
/// Requests count by the processor time that they take, and bytes once a disk fills up.
struct WeightBalance {
    /// So far from the others' it is one: less comes and goes by itself.
    private static let ratioMin = 1.25
    /// Readings in a row that have to say so.
    static let readingsMin = 10
    /// Below this, in percent, members mostly do what does not depend on what they hold.
    private static let cpuMin = 10.0
    /// From this percent of its room on, a member that is fuller than the others gets less, however
    /// idle it is: there is still time to move, and to compact.
    private static let diskFull = 50.0
    /// From this on it gets no more. Over a step below `diskFull`, or it would gain what it has
    /// just given up.
    private static let diskAmple = 35.0
    /// By how much a weight changes at once. A wrong step is taken back as cheaply.
    private static let stepMax = 0.2
    /// How far weights may get from the middle one: further out something else is wrong.
    static let spreadMax = 4

    /// By id: readings in a row in which it was busier, or, below zero, less busy.
    private var runs: [String: Int] = [:]

    mutating func note(_ reading: ClusterReading) {
        var next: [String: Int] = [:]
        for (member, ratio, _) in Self.ratios(in: reading) {
            let before = runs[member.id] ?? 0
            if ratio >= Self.ratioMin { next[member.id] = max(0, before) + 1 }
            if ratio <= 1 / Self.ratioMin { next[member.id] = min(0, before) - 1 }
        }
        runs = next
    }

    /// In how many readings somebody was too busy, or too little, while those are not enough.
    var unfinishedRun: Int? {
        runs.values.map { abs($0) }.filter { $0 < Self.readingsMin }.max()
    }

    /// One weight at a time, that of who is furthest from the others: after that all have others.
    func change(in reading: ClusterReading) -> (node: Int, weight: Int, reason: String)? {
        let weights = reading.members.map(\.weight).sorted()
        guard !weights.isEmpty else { return nil }
        let middle = weights[weights.count / 2]
        let range = max(1, middle / Self.spreadMax)...(middle * Self.spreadMax)
        let found = Self.ratios(in: reading).filter { member, _, _ in
            abs(runs[member.id] ?? 0) >= Self.readingsMin
        }.sorted { max($0.ratio, 1 / $0.ratio) > max($1.ratio, 1 / $1.ratio) }
        for (member, ratio, isOfDisk) in found {
            let step = min(max(1 / ratio, 1 - Self.stepMax), 1 + Self.stepMax)
            let weight = Int((Double(member.weight) * step).rounded())
            guard weight != member.weight, range.contains(weight) else { continue }
            let part = Figures.decimal(ratio * 100, digits: 0)
            let reason =
                isOfDisk
                ? "its disk is \(part) % as full as the others'"
                : "its CPUs are \(part) % as busy as the others'"
            return (member.number, weight, "\(reason), in \(Self.readingsMin) samples")
        }
        return nil
    }

    /// Each figure beside the middle one of the others. The mean would have all others follow one
    /// that is far away.
    ///
    /// - Parameter least: what a smaller figure counts as.
    static func ratios(of figures: [Double], least: Double) -> [Double] {
        let sorted = figures.sorted()
        return figures.map { figure in
            var others = sorted
            others.remove(at: others.firstIndex(of: figure) ?? 0)
            guard !others.isEmpty else { return 1 }
            let middle = (others[(others.count - 1) / 2] + others[others.count / 2]) / 2
            return max(figure, least) / max(middle, least)
        }
    }

    /// How much each has beside the others, of what it is shortest of; 1 where nothing says so.
    private static func ratios(
        in reading: ClusterReading
    ) -> [(member: ClusterReading.Member, ratio: Double, isOfDisk: Bool)] {
        let members = reading.members
        let loads = members.compactMap(\.cpu)
        // With n members or fewer, all hold everything.
        guard loads.count == members.count, loads.count > max(1, reading.n) else { return [] }
        let isIdle = loads.sorted()[loads.count / 2] < cpuMin
        let work = isIdle ? loads.map { _ in 1 } : ratios(of: loads, least: 0.1)
        let disks = members.map { $0.diskPercent ?? 0 }
        let fullness = ratios(of: disks, least: 0.1)
        return members.indices.map { index in
            if disks[index] >= diskFull, fullness[index] > work[index] {
                return (members[index], fullness[index], true)
            }
            let hasRoom = disks[index] < diskAmple || fullness[index] <= 1 / ratioMin
            return (members[index], hasRoom ? work[index] : max(1, work[index]), false)
        }
    }
}
