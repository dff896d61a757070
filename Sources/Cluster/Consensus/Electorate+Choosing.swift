public import MartletEssentials

/// A node that could be a voter.
public struct Candidate: Hashable, Sendable {
    public let node: NodeNumber
    public let region: String
    /// Its failure domain within the region.
    public let zone: String

    public init(node: NodeNumber, region: String = "", zone: String) {
        self.node = node
        self.region = region
        self.zone = zone
    }
}

extension Electorate {
    /// With fewer regions, one of them has at least half of any electorate.
    private static let survivingRegionsMin = 3

    /// Chooses up to `votersMax` voters, spread as evenly as possible over the regions, and within
    /// each over its zones. With three regions or more, the loss of any one leaves a majority, even
    /// if that takes fewer voters: regions of 3, 2 and 1 nodes get 2, 2 and 1.
    ///
    /// Deterministic, whatever the order of `candidates`. Present voters stay as long as their
    /// zone's share allows, since each change is a round of agreement.
    public func choosing(from candidates: [Candidate]) -> [NodeNumber] {
        var count = min(Self.votersMax, candidates.count)
        var regions = deal(count, to: candidates, by: \.region)
        while regions.count >= Self.survivingRegionsMin,
            regions.contains(where: { 2 * $0.seats >= count })
        {
            count -= 1
            regions = deal(count, to: candidates, by: \.region)
        }
        let zones = regions.flatMap { deal($0.seats, to: $0.candidates, by: \.zone) }
        return zones.flatMap { $0.candidates.prefix($0.seats).map(\.node) }.sorted()
    }

    /// A region or a zone.
    private struct Domain {
        /// Present voters first, then ascending.
        let candidates: [Candidate]
        let voterCount: Int
        var seats = 0

        init(_ candidates: [Candidate], voters: [NodeNumber]) {
            let ascending = candidates.sorted { $0.node < $1.node }
            let present = ascending.filter { voters.contains($0.node) }
            self.candidates = present + ascending.filter { !voters.contains($0.node) }
            voterCount = present.count
        }

        /// The next seat goes to the domain with the fewest; among those, to the one with the most
        /// voters left to seat, and then to the first by name.
        func isBefore(_ other: Domain) -> Bool {
            (seats, other.voterCount - other.seats) < (other.seats, voterCount - seats)
        }
    }

    /// Groups the candidates by `name`, in ascending order, and gives the groups `count` seats.
    private func deal(
        _ count: Int, to candidates: [Candidate], by name: (Candidate) -> String
    ) -> [Domain] {
        var domains = Dictionary(grouping: candidates, by: name).sorted { $0.key < $1.key }
            .map { Domain($0.value, voters: voters) }
        for _ in 0..<count {
            let open = domains.indices.filter { domains[$0].seats < domains[$0].candidates.count }
            guard let next = open.min(by: { domains[$0].isBefore(domains[$1]) }) else { break }
            domains[next].seats += 1
        }
        return domains
    }

    /// Makes one voter a learner without a replacement, if it could keep the other regions from
    /// forming a majority. Voters that are no candidates go first, since they are not responding.
    ///
    /// Nil while a wanted node does not vote yet.
    public func shrinking(towards wanted: [NodeNumber], of candidates: [Candidate]) -> Electorate? {
        guard Set(candidates.map(\.region)).count >= Self.survivingRegionsMin,
            wanted.allSatisfy(isVoter)
        else { return nil }
        let surplus = voters.filter { !wanted.contains($0) }
        let silent = surplus.first { voter in !candidates.contains { $0.node == voter } }
        guard let going = silent ?? surplus.first else { return nil }
        return Electorate(voters: voters.filter { $0 != going }, learners: learners + [going])
    }

    /// The next step towards `wanted`: one voter less or one more, and everybody else a learner.
    /// Nil when there is nothing to do, or when the learners to promote are not ready.
    ///
    /// A voter goes before another comes where both would be more than `votersMax`; else the new
    /// one comes first, so that as many failures as before are survived meanwhile. Voters that
    /// have not caught up go first, since the majority does not depend on them.
    ///
    /// - Parameter members: everybody who is to get the log.
    /// - Parameter isReady: whether a node has caught up.
    public func step(
        towards wanted: [NodeNumber], members: [NodeNumber], isReady: (NodeNumber) -> Bool
    ) -> Electorate? {
        let coming = wanted.filter { !voters.contains($0) && learners.contains($0) && isReady($0) }
        let surplus = voters.filter { !wanted.contains($0) }
        let going = surplus.filter { !isReady($0) } + surplus.filter(isReady)
        let gone = going.filter { !members.contains($0) }
        var next = voters
        if let first = coming.first, voters.count < Self.votersMax {
            next.append(first)
        } else if let first = gone.first ?? (coming.isEmpty ? nil : going.first), next.count > 1 {
            next.removeAll { $0 == first }
        }
        let electorate = Electorate(voters: next, learners: members)
        return electorate == self ? nil : electorate
    }
}
