internal import MartletCausality
internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// A command's reply, and its write if it has one.
enum Evaluation {
    /// - Parameter isFound: whether the key had a value.
    case reply(Reply, isFound: Bool = false)
    case write(Reply, ObjectMutation)
}

/// What an evaluation depends on besides its request and the object.
struct EvaluationScope {
    /// The object that a read shows instead of the cached one.
    var shown: ObjectSnapshot?
    /// Whether every primary has shown its copy, so that a redundant write can be left out.
    var hasSeenAll = false
    /// Whether it runs on a transaction's private copy of the key.
    var isInBranch = false
    /// Whether the key's last write has seen the same time as this command.
    var hasOwnClock = false
    /// See `TransactionStep.usesReserve`.
    var usesReserve = false
}

/// Evaluates commands on objects in memory.
enum Evaluator {
    /// The clock skew between members that is considered normal.
    static let clockDifferenceMsMax: UInt64 = 250

    /// Evaluates the command on a cached object, or on the snapshot that it is to show.
    static func evaluate(
        _ request: Request, handle: CacheHandle, in scope: EvaluationScope = EvaluationScope(),
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Evaluation {
        if case .dynamoImport(let record) = request.operation.engineOperation {
            let evaluation = evaluate(
                importing: record, handle: handle, as: scope.shown, &store, &context)
            guard case .write = evaluation,
                !WriteOutlook.hasSpace(for: request, WriteNeeds(.growth), size: 0, &context)
            else { return bounded(evaluation, request, on: Object(), &context) }
            return .reply(CoordinationError.diskFull)
        }
        return store.withEntry(handle) { entry in
            guard entry.spill == nil else {
                return evaluate(request, onLarge: &entry, in: scope, &context)
            }
            if entry.size >= context.work.bounds.sizeMin, request.operation.kind == .read {
                context.work.spend(request.operation.workload(onValueOf: Int(entry.size)))
            }
            // A reply can repeat the elements of a small collection.
            if entry.object.needsCollections {
                return evaluate(request, onLarge: &entry, in: scope, &context)
            }
            return evaluate(request, on: &entry, in: scope, &context)
        }
    }

    static func evaluate(
        _ request: Request, on cached: inout CacheEntry,
        in scope: EvaluationScope = EvaluationScope(),
        _ context: inout ShardContext
    ) -> Evaluation {
        let shown = scope.shown
        let evaluation: Evaluation
        switch request.operation.engineOperation {
        case .dynamoGet:
            let object = shown?.object ?? cached.object
            if object.showsCollection(nowMs: context.ttlClockMs) {
                return .reply(.error(CommandFailure.wrongType.text), isFound: true)
            }
            let token = request.key.token(for: object.sighting)
            let values =
                object.collectionType == .string && object.isLive(nowMs: context.ttlClockMs)
                ? [Operation.get.evaluate(makeInput(object, &context)).reply]
                : object.siblings(nowMs: context.ttlClockMs).map { Reply.bulk($0) }
            if let error = values.first, error.isError { return .reply(error, isFound: true) }
            evaluation = .reply(.array([.bulk(token), .array(values)]), isFound: !values.isEmpty)
        case .dynamoExport:
            let object = shown?.object ?? cached.object
            let isLive = object.isLive(nowMs: context.ttlClockMs)
            if isLive, case let sizeMax = context.settings.replySizeMax, object.isPaged,
                object.cellsSize > sizeMax
            {
                return .reply(
                    .error(CommandFailure.replyTooLarge(sizeMax: sizeMax).text), isFound: true)
            }
            return .reply(isLive ? .bulk(object.inLevel4Form.encoded()) : .null, isFound: isLive)
        case .version: return .reply(version(&cached, as: shown, &context))
        case .settle(let dot):
            let object = cached.object
            let mayBePruned =
                !object.needsCollections
                && object.context.actorCount >= context.settings.contextActorsMax
            let outcome: Settlement.Outcome =
                dot.map(object.context.contains) == true ? .chosen : mayBePruned ? .unknown : .lost
            return .reply(.integer(outcome.rawValue))
        case .idleTime: return .reply(idleTime(&cached, context.now))
        case .fencingToken(let value):
            return .reply(
                fencingToken(
                    of: shown?.object ?? cached.object, ifEqual: value, request.key, &context))
        case .dynamoPut(let token, let value):
            evaluation = put(value, token, &cached, request, &context)
        case .dynamoDelete(let token): evaluation = put(nil, token, &cached, request, &context)
        case .evict(let version):
            evaluation = evict(request.key, cached.object, version: version, &context)
        case .step, .transaction, .receipt: fatalError("a part of a transaction is no command")
        case nil, .dynamoImport, .optimisticRead:
            if request.countsAsUse {
                cached.usedSeconds = UInt32(truncatingIfNeeded: context.now.wallMs / 1000 + 1)
            }
            var input =
                if let shown {
                    makeInput(shown.object, &context)
                } else {
                    makeInput(cached.object, &context)
                }
            if !scope.hasOwnClock {
                input.nowMs = evaluationMs(request.operation, &cached, as: shown, context.now)
            }
            if context.feed.tracks, input.exists, request.operation.kind == .read {
                context.noteRead(of: cached.key, shown?.object ?? cached.object)
            }
            if request.streamsReply, let handle = beginStreaming(request, input, &context) {
                return .reply(handle, isFound: true)
            }
            let precomputed =
                context.precomputed.isEmpty
                ? nil
                : context.precomputed.outcome(
                    of: request.operation, on: shown?.object ?? cached.object, cached.key,
                    nowMs: input.ttlClockMs)
            let outcome = precomputed ?? request.operation.evaluate(input)
            guard let mutation = outcome.mutation,
                !outcome.isRedundant || mayMissWrites(request, scope, &context)
            else {
                return bounded(
                    .reply(outcome.reply, isFound: input.exists), request, on: cached.object,
                    &context)
            }
            evaluation = .write(outcome.reply, .plain(mutation))
        }
        if context.routing.isFollowing, case .write = evaluation, !scope.isInBranch,
            request.key.database != .system
        {
            return .reply(FollowingSpecs.readOnly)
        }
        if context.space.isLow || !context.fullPeers.isEmpty,
            case .write(_, let mutation) = evaluation,
            !WriteOutlook.hasSpace(
                for: request, WriteNeeds(mutation, of: request.operation),
                size: cached.object.payloadSize, usesReserve: scope.usesReserve, &context)
        {
            return .reply(CoordinationError.diskFull)
        }
        return bounded(evaluation, request, on: cached.object, &context)
    }

    /// Whether another replica may have a write of the key that the command has not seen.
    @inline(never)
    private static func mayMissWrites(
        _ request: Request, _ scope: EvaluationScope, _ context: inout ShardContext
    ) -> Bool {
        let replicas = context.routing.replicas(of: request.key)
        // Another region may have removed what makes this write redundant, or may lack it.
        if let remote = replicas.remote,
            !remote.nodes.isEmpty || request.regionQuorum(in: replicas) != nil
        {
            return !context.routing.access(to: request.key).isLogged
        }
        return !scope.hasSeenAll && (replicas.holders > 1 || !replicas.isHeldHere)
            && !context.routing.access(to: request.key).isLogged
    }

    /// The current time for `operation`. A TTL must never read higher than it was set, so the
    /// writer's timestamp is used if its clock is slightly ahead. A timestamp far ahead is no clock
    /// reading, since timestamps also advance past a flush's.
    private static func evaluationMs(
        _ operation: Operation, _ cached: inout CacheEntry, as shown: ObjectSnapshot?, _ now: Now
    ) -> UInt64 {
        guard operation.readsTimeToLive else { return now.wallMs }
        let stamp = shown?.object.latestStamp ?? cached.object.latestStamp
        let isClockReading = stamp.wallMs <= now.wallMs + Self.clockDifferenceMsMax
        return isClockReading ? max(now.wallMs, stamp.wallMs) : now.wallMs
    }

    /// The version that `WATCH` compares. It changes with a write, an expiry or a flush.
    private static func version(
        _ cached: inout CacheEntry, as shown: ObjectSnapshot?, _ context: inout ShardContext
    ) -> Reply {
        .integer(
            WatchVersion.of(
                shown?.object ?? cached.object, flushStamp: context.routing.flushStamp.rawValue,
                nowMs: context.ttlClockMs))
    }

    /// Seconds since the last write on any node, or the last access that this cache entry has seen.
    private static func idleTime(_ cached: inout CacheEntry, _ now: Now) -> Reply {
        guard cached.object.isLive(nowMs: now.wallMs) else { return .null }
        let usedMs = max(cached.object.latestStamp.wallMs, UInt64(cached.usedSeconds) * 1000)
        return .integer(Int64((now.wallMs - min(now.wallMs, usedMs)) / 1000))
    }

    @inline(never)
    private static func fencingToken(
        of object: Object, ifEqual value: [UInt8]?, _ key: ObjectKey, _ context: inout ShardContext
    ) -> Reply {
        guard context.routing.access(to: key).isLogged else {
            return .error("ERR the key is not linearizable: see 'martletctl help keyspace'")
        }
        let nowMs = context.now.wallMs
        guard object.isLive(nowMs: nowMs) else { return .null }
        if let value {
            guard !object.showsCollection(nowMs: nowMs) else {
                return .error(CommandFailure.wrongType.text)
            }
            guard object.visible(nowMs: nowMs)?.bytes == value else { return .null }
        }
        return .integer(Int64(clamping: object.fencingToken))
    }

    // MARK: Causal contexts from clients

    private static func put(
        _ value: [UInt8]?, _ token: [UInt8], _ cached: inout CacheEntry, _ request: Request,
        _ context: inout ShardContext
    ) -> Evaluation {
        if cached.object.showsCollection(nowMs: context.ttlClockMs) {
            return .reply(.error(CommandFailure.wrongType.text))
        }
        var seen: Sighting
        do {
            seen = try ContextToken.decode(
                token, of: request.key.bytes, database: request.key.database.number)
        } catch {
            return .reply(.error(error.text))
        }
        if seen.context.hasRetiredActors {
            // A floor that this replica lacks may be forged, or from another cluster.
            var known = seen.context
            known.filterExceptions { !$0.isFloor || cached.object.context.contains($0) }
            seen = Sighting(
                known, marks: seen.marks.filter { known.highestCounter(of: $0.actor) >= $0.counter }
            )
        }
        let unseen = cached.object.entries.count { !seen.context.contains($0.dot) }
        guard isPlausible(seen.context, &cached, context.now) else {
            return .reply(.error(ContextToken.Failure.malformed.text))
        }
        if value != nil, unseen >= context.settings.siblingsMax {
            let text = "ERR \(unseen) siblings: read them with DGET and write with its context"
            return .reply(.error(text))
        }
        let excess = cached.object.excess(
            writing: value, seen: seen, siblingBytesMax: context.settings.siblingBytesMax)
        if let excess { return .reply(.error(excess.text)) }
        return .write(.null, .dynamo(value: value, seen: seen))
    }

    /// Clients may forge contexts. An actor with an epoch far in the future would push this node's
    /// own epochs past it, without bound, so the object must already know such an actor.
    private static func isPlausible(_ seen: CausalContext, _ cached: inout CacheEntry, _ now: Now)
        -> Bool
    {
        let limitMs = now.wallMs + Incarnation.aheadMsMax
        guard seen.newestEpochMs() > limitMs else { return true }
        let known = cached.object.context
        let areEntriesKnown = seen.entries.allSatisfy { entry in
            entry.actor.epochMs <= limitMs
                || entry.counter <= known.highestCounter(of: entry.actor)
        }
        return areEntriesKnown
            && seen.exceptions.allSatisfy { dot in
                dot.actor.epochMs <= limitMs
                    || dot.counter <= known.highestCounter(of: dot.actor)
            }
    }

    /// The context token for the writer of `dot`: what it had seen, and its own write. With the
    /// object's whole context, its next write would supersede siblings that it has never read.
    ///
    /// - Parameter exceptionsMax: past this many non-contiguous dots, superseded ones are dropped.
    static func token(of cached: inout CacheEntry, seen: Sighting, _ dot: Dot, exceptionsMax: Int)
        -> [UInt8]
    {
        var seen = seen
        seen.context.insert(dot)
        if seen.context.exceptions.count > exceptionsMax {
            // Beside a sibling that it never reads, each of a client's writes adds such a dot.
            seen.context.filterExceptions { dot in cached.object.entries.contains { $0.dot == dot }
            }
        }
        return (cached.isFallback ? cached.key.ofFallback : cached.key).token(for: seen)
    }
}

extension Object.Excess {
    fileprivate var text: String {
        switch self {
        case .siblings(let bytes):
            "ERR \(bytes) bytes of siblings: read them with DGET and write with its context"
        case .events:
            "ERR the causal context has too many gaps: read the key with DGET and write with its "
                + "context"
        }
    }
}

extension ObjectKey {
    fileprivate func token(for sighting: Sighting) -> [UInt8] {
        ContextToken.encode(sighting, of: bytes, database: database.number)
    }
}
