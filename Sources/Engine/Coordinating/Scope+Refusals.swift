internal import MartletCommands
internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP
internal import MartletReplication

/// What a coordinator must not do, and what it says then.
extension Scope {
    /// The overwrite is there, and nobody knows what a client sees.
    mutating func fail(_ covering: Covering) {
        counters.quorumFailures += 1
        respond(to: covering.flight.origin, ClientError.notRemoved)
        for follower in covering.flight.followers {
            respond(to: follower.arrival.request.origin, ClientError.notRemoved)
        }
    }

    /// Refuses what a stand-in knows too little for; false when it may go on, as a primary always
    /// may.
    ///
    /// Whoever asks what a key holds is told what hints say, and never that it is absent because
    /// none says anything. And deletions, and changes of deadlines, have to cover what is there:
    /// made without it, they would let the value return with the primaries. A value that is written
    /// blindly returns no less, beside what the primaries have, and shows as the later one.
    ///
    /// - Parameter isUnknown: nothing is known of the key.
    /// - Parameter hasPrimary: a primary has told what it holds.
    mutating func refuseUninformed(
        _ request: Request, _ evaluation: Evaluation, isUnknown: Bool, hasPrimary: Bool
    ) -> Bool {
        guard !hasPrimary else { return false }
        let refusal: Reply
        if isUnknown, request.operation.readsReplicas, settings.bug != .standInGuesses {
            refusal = ClientError.unknownKey
        } else if case .write(_, .plain(let mutation)) = evaluation, mutation.isCovering {
            refusal = ClientError.uncovered
        } else {
            return false
        }
        counters.quorumFailures += 1
        respond(to: request.origin, refusal)
        return true
    }

    /// Refuses a write that waited here until its sender has given it up; false if it may be made.
    mutating func refuseTooOld(_ request: Request) -> Bool {
        guard now.monotonicNs >= request.beginByNs, settings.bug != .beginsLate else {
            return false
        }
        switch request.origin {
        case .client: return false
        case .peer(let link, let id): dropLate(id, link)
        case .transaction:
            let text = "the node that handed the transaction over has given it up"
            respond(to: request.origin, .error("TRYAGAIN", .notDone, text))
        }
        return true
    }

    /// Whether the command has read what was acknowledged before it began: then whatever it has
    /// not covered came after what it has answered by.
    @inline(__always)
    mutating func hasSeenAll(
        _ request: Request, _ replicas: ReplicaSet, _ unreached: PlaceSet
    ) -> Bool {
        guard replicas.isHeldHere, needsRead(request, replicas),
            settings.bug != .coversWhatCameAfter
        else { return false }
        let bounded = request.consistency.bounded(by: replicas.primaries)
        // With fewer primaries than that, fallbacks may have answered for some.
        let primaries = replicas.primaries - unreached.count(below: replicas.primaries)
        return bounded.r >= bounded.w && bounded.r <= primaries
    }
}

extension Mutation {
    /// Whether it is about what is there already, and void without it.
    fileprivate var isCovering: Bool {
        switch self {
        case .assign, .increment, .incrementDecimal: false
        case .setDeadline, .delete: true
        }
    }
}
