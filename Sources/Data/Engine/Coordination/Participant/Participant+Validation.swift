internal import MartletCausality
internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// A `release` step that waits for replicas to compare their copies with what its branch has read.
struct Validation: InFlight {
    let origin: Request.Origin
    let replicas: ReplicaSet
    let deadlineNs: UInt64
    /// The writes that the branch has read.
    let seen: CausalContext
    /// How many more primaries must agree.
    var missing: Int
    var awaited: PlaceSet
    /// Whether it fails without them: the key is strict, or a copy has differed.
    var isRequired: Bool
}

/// Checking that a key which a transaction has only read is unchanged.
///
/// A replica that was paused or cut off lacks the lock, and coordinates a plain `SET` without it.
/// The transaction could then see that client's next write, but not this one. An acknowledged write
/// is on a replica of every read quorum, so a quorum without further writes rules that out.
/// Digests alone would not do: each replica drops an expired value in its own time.
extension Participant {
    @inline(never)
    mutating func validate(
        _ branch: Branch, for request: Request, _ replies: inout Replies,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (replicas, fingerprint) = (branch.locks.replicas, branch.staged.base.fingerprint)
        let seen = branch.staged.base.context
        let isOwnUnchanged = store.peek(branch.key).map { handle in
            store.withObject(handle) { seen.includes($0.context) }
        }
        guard isOwnUnchanged != false else {
            return replies.respond(to: request.origin, TransactionStep.lost, &context)
        }
        // The entry may have been evicted.
        let countsOwn =
            isOwnUnchanged != nil
            || !store.mayHaveChanged(
                branch.key.position, batch: .max, sinceNs: branch.startedNs, &context)
        let bounded = request.consistency.bounded(by: replicas.primaries)
        let isStrict = context.routing.isStrict(branch.key)
        let needed = max(bounded.r, isStrict ? replicas.primaries / 2 + 1 : 0)
        var awaited = PlaceSet(first: replicas.primaries)
            .subtracting(context.routing.unreachedPlaces(of: replicas))
        if let place = replicas.own { _ = awaited.remove(place) }
        let round = Validation(
            origin: request.origin, replicas: replicas,
            deadlineNs: context.now.monotonicNs + context.lockWaitNs(timeoutMs: bounded.timeoutMs),
            seen: seen, missing: needed - (countsOwn ? 1 : 0), awaited: awaited,
            isRequired: isStrict)
        guard round.missing > 0, !awaited.isEmpty else { return finish(round, &replies, &context) }
        let check = PeerMessage.check(
            id: validations.insert(round), key: PeerKey(branch.key), fingerprint: fingerprint,
            patienceMs: bounded.timeoutMs)
        for place in 0..<replicas.primaries where awaited.contains(place) {
            context.send(check, to: replicas.nodes[place], about: replicas)
        }
    }

    /// A replica has responded with another digest.
    @inline(never)
    mutating func noteValidation(
        _ id: UInt64, copy record: [UInt8], by node: NodeNumber, _ replies: inout Replies,
        _ context: inout ShardContext
    ) {
        guard let seen = validations[id]?.seen else { return }
        let theirs = record.isEmpty ? Object() : try? Object(headOfSent: record)
        let isSame = theirs.map { seen.includes($0.context) } ?? false
        noteValidation(id, isSame: isSame, by: node, &replies, &context)
    }

    /// - Parameter isSame: nil if the replica has failed.
    @inline(never)
    mutating func noteValidation(
        _ id: UInt64, isSame: Bool?, by node: NodeNumber, _ replies: inout Replies,
        _ context: inout ShardContext
    ) {
        let isOver = validations.update(id) { round in
            guard let place = round.replicas.holderPlace(of: node), round.awaited.remove(place)
            else { return false }
            if isSame == true { round.missing -= 1 }
            if isSame == false { round.isRequired = true }
            return round.missing == 0 || round.awaited.isEmpty
        }
        if isOver == true, let round = validations.remove(id) { finish(round, &replies, &context) }
    }

    mutating func expireValidations(_ replies: inout Replies, _ context: inout ShardContext) {
        guard validations.count > 0 else { return }
        for id in validations.ids {
            guard validations[id]?.deadlineNs ?? .max <= context.now.monotonicNs,
                let round = validations.remove(id)
            else { continue }
            context.counters.lockTimeouts += 1
            finish(round, &replies, &context)
        }
    }

    private mutating func finish(
        _ round: Validation, _ replies: inout Replies, _ context: inout ShardContext
    ) {
        let hasFailed = round.missing > 0 && round.isRequired
        replies.respond(
            to: round.origin, hasFailed ? TransactionStep.lost : StepResult.Release.released.reply,
            &context)
    }
}
