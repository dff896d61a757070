internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletReplication

/// The replicas that a `KeyRound` locks.
///
/// | The key                             | Its round locks                                    |
/// |-------------------------------------|----------------------------------------------------|
/// | is `ordered`                        | a majority                                         |
/// | the same, and that majority is gone | the coordinator alone, if its atomicity allows it  |
/// | is `available`                      | a majority that responds, or the coordinator alone |
///
/// Locks are taken one replica at a time and in one order, so that rounds cannot deadlock. They
/// only make coordinators take turns: a round may restart at any time, and never goes on without.
struct LockPlan: Sendable {
    /// How long a round on a global key keeps its place, behind rounds that each cross the WAN. No
    /// round waits longer for a lock.
    static let waitMsMax: UInt32 = 10_000

    var places = PlaceSet()
    /// The same, in the order of locking.
    var order = PlaceList()
    /// It has the claim, if the round is a transaction's.
    var mode = LockMode.plain(sinceNs: 0)
    /// False if it locks the coordinator alone.
    var isOfMajority = false
    /// Whether its writes are proposals. Otherwise they are stored before they are sent.
    var isProposing = false
    /// Whether its grants are promises.
    var needsBallot = false
    /// Whether it asks every responsive holder, and not only a majority.
    var locksAll = false
    /// Whether it asks for one lock at a time.
    ///
    /// A transaction first tries asking for all others once it has the first. Two that begin at
    /// different replicas can then deadlock. `LockService.review` ends both, and they retry in
    /// order.
    var isInOrder = true

    func first(among candidates: PlaceSet) -> Int {
        for index in 0..<order.count where candidates.contains(order[index]) { return order[index] }
        fatalError("no lock is left to ask for")
    }
}

extension LockPlan {
    @inline(__always)
    init(directAmong replicas: ReplicaSet) {
        self.init(places: replicas.ownPlace, isOfMajority: true, isProposing: true)
    }

    /// Nil if the command needs a majority, and none is left.
    ///
    /// - Parameter isContended: whether proposals have collided on the key lately.
    init?(
        for command: PendingCommand, _ replicas: ReplicaSet, isContended: Bool,
        _ context: inout ShardContext
    ) {
        let request = command.request
        self.init(places: replicas.ownPlace)
        mode = LockMode(sinceNs: max(1, context.now.monotonicNs), claim: request.claim)
        // Rounds that skip a slow replica begin at another.
        isInOrder =
            mode.claim == nil || command.lock.locksInOrder || context.hasSlowDisk
            || !context.slowPlaces(of: replicas).isEmpty
        let isOrdered = request.locksMajority(of: replicas, context)
        var wantsMajority = isOrdered || context.usesMajorities(replicas)
        if injected(.locksAvailableKeysAlone) { wantsMajority = isOrdered }
        let candidates = context.routing.peers(
            in: replicas, asFitAs: isOrdered ? .stalled : .noSpace
        )
        .subtracting(command.lock.avoided)
        // One acceptance from another region completes a blind write's majority.
        let avoidsWAN = replicas.remote != nil && request.isBlindWrite && !isContended
        if wantsMajority,
            let majority = Self.majority(of: candidates, replicas, avoidsWAN: avoidsWAN, context)
        {
            // A transaction then survives the loss of one lock, and every coordinator knows of it.
            // And a replica that has refused a read may go on refusing until it is asked for its
            // lock. With a slow disk here, the others choose the proposal alone.
            locksAll =
                mode.claim != nil || context.hasSlowDisk || request.operation.mayBeRedundant
                || command.lock.wasRefused && request.readQuorum(beyondMajorityOf: replicas) != nil
            var responsive = context.routing.peers(in: replicas, asFitAs: .noSpace)
            // Release 0.4.0 locks an `available` key exclusively at its first replica alone.
            if isOrdered || context.routing.usesBallots {
                responsive = responsive.subtracting(context.slowPlaces(of: replicas))
            }
            places = locksAll ? majority.union(candidates.intersection(responsive)) : majority
            // The other writes of an `available` key do not wait for intents, so it has none.
            (isOfMajority, isProposing) = (true, isOrdered || !context.routing.usesBallots)
            needsBallot = isOrdered && context.routing.usesBallots
        } else if isOrdered {
            return nil
        }
        sort(replicas, context.routing)
    }

    /// The fittest and quickest replicas, and among those the first in the order of locking. So in
    /// a healthy cluster all rounds begin at the same replica, and wait there without holding a
    /// lock.
    private static func majority(
        of candidates: PlaceSet, _ replicas: ReplicaSet, avoidsWAN: Bool,
        _ context: borrowing ShardContext
    ) -> PlaceSet? {
        var places = replicas.ownPlace
        let slow = context.slowPlaces(of: replicas)
        while !replicas.isMajority(places) {
            var best: (place: Int, cost: (Fitness, Int, UInt32))?
            for place in 0..<replicas.holders
            where candidates.subtracting(places).contains(place)
                && replicas.lacks(place, in: places)
            {
                let node = replicas.nodes[place]
                let cost = (
                    context.routing.fitness(of: node),
                    context.routing.regions.isRemote(node) ? 2 : slow.contains(place) ? 1 : 0,
                    context.routing.lockRank(of: node)
                )
                if best.map({ cost < $0.cost }) ?? true { best = (place, cost) }
            }
            guard let (place, cost) = best else { return nil }
            if avoidsWAN, cost.1 == 2, places.count > 1,
                replicas.isMajority(places.union(PlaceSet(place)))
            {
                break
            }
            places.insert(place)
        }
        return places
    }

    private mutating func sort(_ replicas: ReplicaSet, _ routing: borrowing Routing) {
        var rest = places
        while var first = rest.first {
            for place in first..<replicas.holders
            where rest.contains(place)
                && routing.lockRank(of: replicas.nodes[place])
                    < routing.lockRank(of: replicas.nodes[first])
            {
                first = place
            }
            order.append(first)
            _ = rest.remove(first)
        }
    }
}
