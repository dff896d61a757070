internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletReplication

/// What a round does about the replicas whose copies lack something.
extension ReadRound {
    /// The primaries that have responded with less than `merged`.
    func places(behind merged: ObjectSnapshot) -> PlaceSet {
        var behind = PlaceSet()
        for place in 0..<replicas.primaries where quorum.isCounted(place) && place != replicas.own {
            let theirs = differing.first { $0.place == place }?.fingerprint
            if (theirs ?? fingerprint) != merged.fingerprint { behind.insert(place) }
        }
        return behind
    }

    /// Those that would have to fetch much of a large collection.
    func places(
        farBehindAmong behind: PlaceSet, _ store: inout ReplicaStore, _ context: ShardContext
    ) -> PlaceSet {
        var far = PlaceSet()
        behind.each {
            if store.isFarBehind(fingerprint(at: $0), handle, context) { far.insert($0) }
        }
        return far
    }

    /// The locked places among `far`, if the others are a majority. They would keep their locks
    /// while they fetch.
    func placesToAvoid(among far: PlaceSet, _ context: borrowing ShardContext) -> PlaceSet? {
        let locked = far.intersection(round.places)
        guard round.plan.isOfMajority, !locked.isEmpty else { return nil }
        let others = context.routing.peers(in: replicas, asFitAs: .noSpace).subtracting(
            locked.union(avoided))
        return replicas.isMajority(others.union(replicas.ownPlace)) ? locked : nil
    }

    /// Whether its first command's write can reach its quorum without a repair. The write of a
    /// large collection is a patch, which a replica that is far behind cannot store. A pop would
    /// then fail after it has taken its element.
    func writeReplacesRepair(without far: PlaceSet, _ context: ShardContext) -> Bool {
        guard mayWrite else { return false }
        if injected(.writesBesideLaggingReplica) { return true }
        let ready = (0..<replicas.primaries).count { place in
            quorum.isCounted(place) && !far.contains(place)
                && context.routing.fitness(of: replicas.nodes[place]) != .unreachable
        }
        return far.isEmpty || ready >= consistency.w
    }

    /// Only primaries are repaired: a fallback holds the key for another node.
    ///
    /// - Parameter object: nil for `merged`.
    func sendRepair(
        _ object: ObjectSnapshot? = nil, to behind: PlaceSet, as id: UInt64,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard let object = (object ?? merged)?.object else { fatalError("nothing has been merged") }
        let hold = Hold(batch: store.batch(of: handle), isDurable: false)
        let isChosen = !object.versions.isEmpty && store.isBacked(handle, context)
        // The key would otherwise stay unreadable until space returns.
        let usesReserve =
            !context.fullPeers.isEmpty
            && 1 + context.countPeersWithSpace(in: replicas) < max(consistency.r, consistency.pr)
        for place in 0..<replicas.primaries where behind.contains(place) {
            let message = PeerMessage.write(
                id: id, key: PeerKey(key), wantsDurability: false,
                record: store.record(of: object, in: handle, for: fingerprint(at: place), context),
                usesReserve: usesReserve, isChosen: isChosen)
            context.send(message, to: replicas.nodes[place], about: replicas, after: hold)
        }
    }

    /// The digest of the copy that the place has last shown.
    private func fingerprint(at place: Int) -> UInt64 {
        differing.last { $0.place == place }?.fingerprint ?? fingerprint
    }
}
