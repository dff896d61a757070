internal import MartletConsensus
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Nodes by region. A cluster without a `RegionLayout` has only region 0.
extension Cluster {
    func region(of index: Int) -> Int { options.regions?.region(of: index) ?? 0 }

    func members(in region: Int) -> [Machine] {
        members.filter { self.region(of: $0.index) == region }
    }

    /// The node that such a client uses when it has drawn this one.
    func node(for kind: RegionLayout.ClientKind, drawn index: Int) -> Int {
        guard options.regions?.roams(kind) == false, region(of: index) != 0 else { return index }
        let first = members(in: 0)
        return first[index % first.count].index
    }

    /// Whether the node's region keeps two founders without it and those that are `departing`.
    func regionCanSpare(_ index: Int, departing: [Int]) -> Bool {
        guard let layout = options.regions else { return true }
        let region = layout.region(of: index)
        return layout.stable.contains(region)
            && members(in: region).count {
                $0.index <= options.nodes && $0.index != index && !departing.contains($0.index)
            } >= 2
    }

    /// Closes the connections between a region and all others, or lets them open again.
    func setCut(_ isCut: Bool, around region: Int) {
        for one in members(in: region) {
            for other in nodes where self.region(of: other.index) != region {
                if isCut {
                    mail.cut(one.index, other.index)
                } else {
                    mail.heal(one.index, other.index)
                }
            }
        }
    }

    /// The newest topology that some node has stored.
    var newestTopology: Topology? {
        nodes.compactMap { $0.disk.facts.topology }.max { $0.epoch < $1.epoch }
    }

    /// How many of the founders are to vote.
    var voterCount: Int {
        let candidates = nodes.map {
            Candidate(
                node: $0.number, region: $0.description.site.region, zone: $0.description.zone)
        }
        return Electorate(voters: [self[1].number], learners: []).choosing(from: candidates).count
    }

    /// Reports a locking round on a key of the system database.
    func noteLock(_ message: PeerMessage, by index: Int, shard: Int) {
        guard case .lock(_, let sent, _, _, _) = message, case let key = ObjectKey(sent),
            key.database == .system, let topology = self[index].process?.shards[shard].topology
        else { return }
        observer?(.lockedSystemKey(node: index, key, topology))
    }
}
