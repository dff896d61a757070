/// Weights with which all members would have as many bytes for their room, and as many requests for
/// their processors, as far as one reading tells.
///
/// Whichever of the two a member has more of counts: it gets more only where it has less of both.
/// That takes a member's bytes and requests to follow its weight, which one hot key's do not.
struct WeightAdvice {
    /// Nearer to the others than this is not worth a move.
    private static let ratioMin = 1.1
    /// The most by which a weight is multiplied or divided at once.
    private static let stepMax = 2.0
    /// Fewer requests a second for a processor, and a smaller percent of the room, say nothing of
    /// what a member can do.
    private static let requestsMin = 50.0
    private static let diskMin = 1.0

    /// Of the reading's members, in their order.
    let weights: [Int]

    init(_ reading: ClusterReading) {
        let members = reading.members
        let present = members.map(\.weight)
        let disks = members.compactMap(\.diskPercent)
        let requests = members.compactMap { member in
            member.requestsPerSecond.map { $0 / max(0.001, member.processors ?? 1) }
        }
        let strains = [(disks, Self.diskMin), (requests, Self.requestsMin)]
            .filter { figures, least in
                figures.count == members.count && figures.contains { $0 > least }
            }
            .map { WeightBalance.ratios(of: $0, least: $1) }
        // With n members or fewer, all hold everything.
        guard members.count > reading.n, !strains.isEmpty else {
            weights = present
            return
        }
        let middle = present.sorted()[present.count / 2]
        weights = present.enumerated().map { index, weight in
            let ratio = strains.map { $0[index] }.max() ?? 1
            guard max(ratio, 1 / ratio) >= Self.ratioMin else { return weight }
            let step = min(max(1 / ratio, 1 / Self.stepMax), Self.stepMax)
            // A weight that an admin has put further out stays there.
            let least = min(weight, max(1, middle / WeightBalance.spreadMax))
            let most = max(weight, middle * WeightBalance.spreadMax)
            return min(max(Int((Double(weight) * step).rounded()), least), most)
        }
    }
}
