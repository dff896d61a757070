internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership

/// What admins do to the topology while everything else goes wrong, by mistake or not.
struct Administration {
    private let cluster: Cluster
    private var random: SeededRandom

    init(_ cluster: Cluster, _ random: inout SeededRandom) {
        self.cluster = cluster
        self.random = SeededRandom(seed: random.next())
    }

    /// A member takes clients elsewhere now, as so many admins say at once, each at another node
    /// and each another address.
    mutating func moveMember(rivals: Int) -> Bool {
        let admins = cluster.activeNodes.shuffled(using: &random).prefix(rivals)
        guard admins.count == rivals else { return false }
        let member = Int.random(in: 1...cluster.nodes.count, using: &random)
        for admin in admins {
            let id = cluster[member].description.id
            let drawn = drawAddresses()
            let addresses = MemberAddresses(
                peer: cluster[member].listens, client: drawn.client, admin: drawn.admin)
            cluster.governance.propose(.updateAddresses(id, addresses), at: admin)
        }
        return true
    }

    /// Two members, or three, listen from now on where another of them did, and each says so.
    mutating func exchangeAddresses() -> Bool {
        let members = cluster.activeNodes.shuffled(using: &random)
            .prefix(Int.random(in: 2...3, using: &random))
        guard members.count > 1,
            let topology = cluster[members[0]].process?.control.topology
        else { return false }
        let described = members.compactMap { topology.member(id: cluster[$0].description.id) }
        guard described.count == members.count else { return false }
        for (place, member) in members.enumerated() {
            let other = described[(place + 1) % described.count]
            let id = cluster[member].description.id
            cluster.governance.propose(
                .updateAddresses(id, other.description.addresses), at: member)
        }
        return true
    }

    /// A member's process is started on an empty disk, in the place of the one that has ended, and
    /// asks to be let in under its old id, as after a restored configuration.
    ///
    /// - Parameter drawn: another one where this one does not vote: it would only be asking again.
    /// - Returns: whose place it is; nil where there is none.
    mutating func startWiped(_ drawn: Int) -> Int? {
        let running = cluster.activeNodes
        // A node that is behind may take itself for a voter when it has become a learner.
        let electorates = running.compactMap { cluster.governance.status(of: $0)?.voters }
        let voters = running.filter { node in
            electorates.allSatisfy { $0.contains(cluster[node].number) }
        }
        guard let node = voters.contains(drawn) ? drawn : voters.first, running.count > 1,
            let topology = cluster[node].process?.control.topology,
            let description = topology.member(cluster[node].number)?.description,
            cluster.nodes.contains(where: { $0.index != node && $0.disk.hasLastingValues })
        else { return nil }
        cluster.crash(node, losesPower: false)
        // A restored member may not know that the node ever voted, so it cannot refuse it.
        let sure = running.filter { cluster.governance.status(of: $0)?.isSure ?? false }
        for other in sure.filter({ $0 != node }).shuffled(using: &random).prefix(2) {
            cluster.governance.join(node, at: other, as: description)
        }
        return node
    }

    /// Some nodes exchange their addresses, up to all of them; returns them.
    mutating func rotateNodes() -> [Int] {
        let all = movableNodes
        guard all.count > 1, areAllPlacesKnown else { return [] }
        let count = random.oneIn(3) ? all.count : min(all.count, random.oneIn(2) ? 2 : 3)
        let moved = Array(all.shuffled(using: &random).prefix(count))
        cluster.mail.exchangeAddresses(of: moved)
        return moved
    }

    /// One node is found where another one was, and that one somewhere else. A third one is where
    /// it was: two that have both moved find each other only by `join`.
    mutating func takeAddress() -> [Int] {
        let all = movableNodes.shuffled(using: &random)
        guard all.count > 2, areAllPlacesKnown else { return [] }
        cluster.mail.takeAddress(of: all[1], by: all[0], elsewhere: drawAddresses().peer)
        return Array(all.prefix(2))
    }

    /// Whether all know the places where somebody is, whoever it is. Of those that have moved
    /// elsewhere, and on before that was written down, somebody must be told by `join`.
    private var areAllPlacesKnown: Bool {
        let places = movableNodes.map { cluster[$0].listens }
        return cluster.nodes.allSatisfy { node in
            guard let members = node.disk.facts.topology?.members else { return true }
            return places.allSatisfy { place in members.contains { $0.peerAddress == place } }
        }
    }

    private var movableNodes: [Int] {
        cluster.nodes.filter { !$0.isRetired && !$0.isPaused && $0.disk.facts.topology != nil }
            .map(\.index)
    }

    private mutating func drawAddresses() -> MemberAddresses {
        let port = cluster.drawPort()
        return MemberAddresses(
            peer: "127.0.0.1:\(port)", client: "127.0.0.1:\(port + 1)",
            admin: "127.0.0.1:\(port + 2)")
    }
}
