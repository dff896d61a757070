internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRecords

/// What regions mean for a key's quorums. It is worked out apart from the engine.
extension Topology {
    /// Whether reads and locks of the key stay in one region of several.
    func isLocal(_ key: ObjectKey) -> Bool {
        guard regions.areSeveral else { return false }
        let former = regions.scopeChange.flatMap { $0.stage == .switching ? nil : $0.former }
        return (former ?? scopes).scope(of: key.bytes, in: key.database) == .local
    }

    func isChangingScope(of key: ObjectKey) -> Bool {
        guard let former = regions.scopeChange?.former else { return false }
        return former.scope(of: key.bytes, in: key.database)
            != scopes.scope(of: key.bytes, in: key.database)
    }

    /// The name of the region that coordinates the node's local keys.
    func home(of index: Int) -> String { homeRegion(of: NodeNumber(rawValue: UInt16(index))).name }

    func isInJoiningRegion(_ index: Int) -> Bool {
        member(NodeNumber(rawValue: UInt16(index))).flatMap { regions[$0.region] }?.state
            == .joining
    }

    /// Those of `replicas` that count for the quorums of a command on the key through a node.
    func counted(_ replicas: some Sequence<NodeNumber>, for key: ObjectKey, at index: Int)
        -> [NodeNumber]
    {
        guard isLocal(key), case let home = home(of: index) else { return Array(replicas) }
        return replicas.filter { member($0)?.region == home }
    }

    func quorumSize(of key: ObjectKey, at index: Int) -> Int {
        counted(replicas(of: key).primaries, for: key, at: index).count
    }
}

extension Consistency {
    /// For a global key, numbers that are majorities of n, or overlap among n, become majorities.
    func adapted(to key: ObjectKey, _ topology: Topology) -> Consistency {
        guard topology.regions.areSeveral, !topology.isLocal(key) else { return self }
        let (asked, n, all) = (quorums, topology.n, topology.placement.replicaCount)
        func count(_ name: Quorums.Name, of replicas: Int) -> Int {
            asked[name]?.count(of: replicas) ?? 0
        }
        var raised = Quorums()
        let partners: [(Quorums.Name, Quorums.Name?)] = [
            (.r, .w), (.w, .r), (.pr, .pw), (.pw, .pr), (.dw, nil),
        ]
        for (name, partner) in partners
        where count(name, of: n) > 0 && 2 * count(name, of: all) <= all {
            let other = partner.flatMap { asked[$0] == .all ? nil : count($0, of: n) } ?? 0
            if count(name, of: n) + max(count(name, of: n), other) > n { raised[name] = .quorum }
        }
        return replaced(by: raised)
    }
}

extension Scene {
    /// How many primaries form the key's quorums now, for clients of the first region.
    func quorumSize(of key: ObjectKey) -> Int {
        guard cluster.options.regions != nil, let newest = cluster.epochs.newest else {
            return replicas(of: key).count
        }
        return newest.quorumSize(of: key, at: 1)
    }

    /// Whether clients of several regions use the key, and it has been local.
    func hasSeparateQuorums(_ key: ObjectKey) -> Bool {
        guard let layout = cluster.options.regions else { return false }
        let isOfSingleKeys = StringKey(of: key) != nil || CollectionKey(key) != nil
        let alwaysRoams =
            key.bytes.first == Renewals.letter
            || RegionKey(key).map(RegionKey.sets.contains) == true
        guard alwaysRoams || isOfSingleKeys && layout.roams(.singleKeys) else { return false }
        return cluster.epochs.contains { $0.isLocal(key) }
    }

    /// Whether the operation has used the same replicas as those of the first region's clients.
    func sharesQuorums(_ operation: History.Operation) -> Bool {
        cluster.region(of: operation.node) == 0 || !hasSeparateQuorums(operation.key)
    }
}
