internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletRecords

/// What the `Acceptor` needs a key's object for.
extension ReplicaStore {
    /// Above it, a new ballot of the key is above all that this replica knows.
    @inline(__always)
    mutating func highestBallot(of handle: CacheHandle, _ context: borrowing ShardContext) -> Ballot
    {
        let (position, version) = withEntry(handle) {
            ($0.key.position, $0.object.versions[context.scope(of: $0.key)])
        }
        return max(version, acceptor.promises.highest(at: position))
    }

    /// Promises the ballot, unless this replica knows one that is as high.
    mutating func promise(_ ballot: Ballot, for handle: CacheHandle, _ context: inout ShardContext)
        -> Bool
    {
        let highest = highestBallot(of: handle, context)
        guard ballot > highest else {
            acceptor.promises.observe(highest, &context)
            return false
        }
        acceptor.promises.promise(ballot, at: withEntry(handle) { $0.key.position }, &context)
        return true
    }

    /// Promises the ballot, or the next of its node that is high enough. Returns that one.
    mutating func promise(
        atLeast ballot: Ballot, for handle: CacheHandle, _ context: inout ShardContext
    ) -> Ballot {
        let highest = highestBallot(of: handle, context)
        let promised =
            ballot > highest ? ballot : Ballot(counter: highest.counter + 1, node: ballot.node)
        acceptor.promises.promise(promised, at: withEntry(handle) { $0.key.position }, &context)
        return promised
    }

    /// Promises a ballot of this node.
    @inline(__always)
    mutating func promiseNewBallot(for handle: CacheHandle, _ context: inout ShardContext) -> Ballot
    {
        promise(atLeast: acceptor.promises.draw(above: .zero, &context), for: handle, &context)
    }

    mutating func version(of handle: CacheHandle, _ context: borrowing ShardContext) -> Ballot {
        withEntry(handle) { $0.object.versions[context.scope(of: $0.key)] }
    }

    /// Whether this replica knows of no plain write of the key that its copy lacks, and is making
    /// none.
    @inline(__always)
    mutating func isSettled(
        _ key: ObjectKey, _ handle: CacheHandle, _ context: borrowing ShardContext
    ) -> Bool {
        var hasIntent = acceptor.contains(key)
        if injected(.preparesBesideIntent) { hasIntent = false }
        return !hasIntent && !stagedKeys.contains(key) && !isWatched(handle) && !isCorrupt(handle)
            && !hasMergedRemoteValue(handle)
            && !(hasLaggingKeys && mayLackWrite(of: key, context))
    }

    /// The write that records an expiry in the key, if its writes are totally ordered. With regions
    /// it would remove a value whose TTL another region has extended.
    @inline(__always)
    mutating func removalOfExpired(_ handle: CacheHandle, _ context: inout ShardContext)
        -> Mutation?
    {
        if injected(.showsUnrecordedExpiry) { return nil }
        let nowMs = context.ttlClockMs
        return withEntry(handle) { entry in
            guard let removal = entry.object.removalOfExpired(nowMs: nowMs),
                entry.object.hasValue, !entry.object.isVacated,
                entry.spill == nil || !entry.object.isLive(nowMs: nowMs),
                context.routing.usesBallots,
                context.routing.replicas(of: entry.key).remote?.nodes.isEmpty != false,
                context.isOrdered(entry.key)
            else { return nil }
            return removal
        }
    }
    /// This replica's intent and the one that a peer has shown, as far as they are open.
    @inline(__always)
    mutating func openIntents(
        of handle: CacheHandle, besides shown: AcceptedProposal?, _ context: inout ShardContext
    ) -> [AcceptedProposal] {
        guard shown != nil || !acceptor.isEmpty else { return [] }
        let (key, versions) = withEntry(handle) { ($0.key, $0.object.versions) }
        guard shown != nil || acceptor.contains(key) else { return [] }
        return [shown, openIntent(of: handle, &context)].compactMap(\.self).filter {
            !versions.closes($0.ballot, in: $0.scope, of: key, context)
        }
    }
    /// The key's open intent, for a round that may adopt it.
    @inline(never)
    mutating func openIntent(of handle: CacheHandle, _ context: inout ShardContext)
        -> AcceptedProposal?
    {
        let (key, versions) = withEntry(handle) { ($0.key, $0.object.versions) }
        // Streamed and repaired records arrive without a merge.
        acceptor.close(key, by: versions, &context)
        guard !dropIfPurged(intentOf: key, &context), let intent = acceptor[key] else { return nil }
        if holdsBase(of: intent.proposal.record, handle) { return intent.proposal }
        context.counters.corruptRecords += 1
        acceptor.drop(key, &context)
        return nil
    }

    /// A purge waits for the intents from before its watermark. A directory that has one
    /// nevertheless is an old one, and the version that has closed it may be gone. Returns whether
    /// it is dropped.
    mutating func dropIfPurged(intentOf key: ObjectKey, _ context: inout ShardContext) -> Bool {
        guard let acceptedMs = acceptor[key]?.restoredFromMs,
            case let partition = context.routing.partition(of: key),
            acceptedMs
                < max(
                    trees.whole.watermarkMs(of: partition),
                    context.routing.unverified.watermarkMs(of: partition))
        else { return false }
        acceptor.drop(key, &context)
        return true
    }

    /// Whether the record can be merged into the entry without a fetch.
    mutating func holdsBase(of record: [UInt8], _ handle: CacheHandle) -> Bool {
        guard ObjectPatch.isPatch(record) else {
            return (try? Object(skimming: record, at: record.indices)) != nil
        }
        return (try? ObjectPatch(decoding: record)).map { holdsBase(of: $0, handle) } == true
    }

    mutating func holdsBase(of patch: ObjectPatch, _ handle: CacheHandle) -> Bool {
        withObject(handle) { patch.base.map($0.context.includes) == true }
    }

    /// Merges the key's intent if it has this ballot, which is chosen. If the store refuses it, it
    /// stays open.
    @inline(__always)
    mutating func mergeIntent(
        chosenAt ballot: Ballot, _ handle: CacheHandle, _ context: inout ShardContext
    ) {
        guard !acceptor.isEmpty, case let key = withEntry(handle, { $0.key }),
            let intent = acceptor.takeContents(at: ballot, of: key)
        else { return }
        let delta: Delta? =
            switch intent.contents {
            case .whole(let delta) where !delta.head.isCorrupt: delta
            case .patch(let patch): withObject(handle) { Delta(patch, completedWith: $0) }
            case .whole, nil:
                withObject(handle) { Delta(decoding: intent.record, completedWith: $0) }
            }
        let isBacked = isBacked(handle, context)
        guard let delta, merge(delta, into: handle, .needed, &context) == nil else { return }
        if isBacked { markBacked(handle) }
        context.noteArrival(of: key, from: intent.proposer)
    }
}
