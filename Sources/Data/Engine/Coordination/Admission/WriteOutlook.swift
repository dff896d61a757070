internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// Whether a write can reach its quorum, as far as its coordinator knows before storing it.
///
/// A stored write spreads by repair even if its client got an error, so one that must fail is
/// refused first.
struct WriteOutlook {
    private let request: Request
    private let needs: WriteNeeds
    private let replicas: ReplicaSet
    private let unreached: PlaceSet
    /// The reachable fallback nodes; none if the value is too large for a hint.
    private var fallbacks: [NodeNumber] = []
    /// How many of them may count.
    private let fallbacksMax: Int
    private let full: FullPeers

    /// Set if the write waits for other regions, with those replicas that can be reached.
    private var regions: (quorum: RegionQuorum, reached: [NodeNumber])?

    /// - Parameter size: the key's payload size before the write.
    init(
        _ request: Request, _ needs: WriteNeeds, size: Int, _ replicas: ReplicaSet,
        _ context: inout ShardContext
    ) {
        (self.request, self.needs, self.replicas) = (request, needs, replicas)
        unreached = context.routing.unreachedPlaces(of: replicas)
        let bounded = request.consistency.bounded(by: replicas.primaries)
        fallbacksMax = context.fallbacksAllowed(
            inQuorumOf: max(bounded.w, bounded.dw), request.key, replicas)
        full = context.fullPeers
        if let remote = replicas.remote, let quorum = request.regionQuorum(in: replicas) {
            let reached = remote.members(of: quorum).filter {
                $0 == context.routing.node || context.routing.canReach($0)
            }
            regions = (quorum, reached)
        }

        guard !replicas.isHeldHere || Self.fitsHint(needs, size: size, context) else {
            return
        }
        fallbacks = replicas.fallbacks.filter {
            $0 == context.routing.node || context.routing.canReach($0)
        }
    }

    @inline(__always)
    static func fitsHint(_ needs: WriteNeeds, size: Int, _ context: borrowing ShardContext)
        -> Bool
    {
        size <= context.settings.valueSizeMax || !needs.isPartial || context.usesPages
    }

    /// Whether this node, and enough others for the quorum, have disk space for the write.
    @inline(never)
    static func hasSpace(
        for request: Request, _ needs: WriteNeeds, size: Int, usesReserve: Bool = false,
        _ context: inout ShardContext
    ) -> Bool {
        var (request, needs) = (request, needs)
        // `XGROUP CREATE` with `MKSTREAM`.
        if needs.space == .bookkeeping, size == 0, !request.operation.mayUseReserve {
            needs.space = .growth
        }
        if usesReserve { needs.space = min(needs.space, .bookkeeping) }
        guard context.space.allows(needs.space == .growth ? .growth : .reserve) else {
            return false
        }
        if injected(.storesRefusedWrites) { return true }
        var replicas = context.routing.replicas(of: request.key)
        if context.routing.access(to: request.key).isLogged {
            let partition = context.routing.partition(of: request.key)
            if replicas.remote == nil { replicas = context.routing.logReplicas(of: partition) }
            var majority = Quorums()
            (majority.w, majority.pw, majority.dw) = (.quorum, .quorum, .quorum)
            request.consistency = request.consistency.replaced(by: majority)
            // Followers of any release take these from a leader that asks them to.
            if needs.space == .expiry { needs.space = .removal }
        }
        let outlook = WriteOutlook(request, needs, size: size, replicas, &context)
        return outlook.havePeersSpace || outlook.unreachableError != nil
    }

    /// Nil if enough nodes can be reached.
    var unreachableError: Reply? {
        if let shortfall = regionShortfall(without: []) {
            return CoordinationError.noRegionQuorum(shortfall, .notDone)
        }
        let count = min(fallbacks.count, fallbacksMax)
        return request.writeShortfall(replicas, unreached, fallbacks: count).map {
            CoordinationError.unreachable(
                $0.stored, of: $0.required, arePrimaries: $0.kind == .primaries)
        }
    }

    /// Whether replicas below their disk floor are asked to take the write. New data goes to
    /// fallback nodes first.
    var usesReserve: Bool {
        !isAttainable(without: full.low, fallbacks: needs.space == .growth ? hintKeepers : 0)
    }

    private var havePeersSpace: Bool {
        let isTakenBelowFloor = needs.space != .growth
        return isAttainable(
            without: isTakenBelowFloor ? full.exhausted : full.low, fallbacks: hintKeepers)
    }

    private var hintKeepers: Int {
        let refusing = needs.space == .deletion ? full.exhausted : full.low
        return min(fallbacks.count { !refusing.contains($0) }, fallbacksMax)
    }

    private func isAttainable(without nodes: [NodeNumber], fallbacks: Int) -> Bool {
        var absent = unreached
        for place in nodes.compactMap(replicas.holderPlace(of:)) { absent.insert(place) }
        return request.writeShortfall(replicas, absent, fallbacks: fallbacks) == nil
            && regionShortfall(without: nodes) == nil
    }

    private func regionShortfall(without nodes: [NodeNumber]) -> RegionQuorum.Shortfall? {
        guard let (quorum, reached) = regions else { return nil }
        return replicas.remote?.shortfall(of: quorum) {
            reached.contains($0) && !nodes.contains($0)
        }
    }
}
