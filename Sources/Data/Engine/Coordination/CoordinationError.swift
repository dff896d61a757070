internal import MartletCommands
internal import MartletRESP

/// Error replies. The texts are released, and clients may act on them.
enum CoordinationError {
    static let abandoned = Reply.error(
        "TRYAGAIN", .unknown, "keys were moved or flushed while the command ran")
    static let topologyChanging = Reply.topologyChanging
    static let epochUnconfirmed = Reply.error(
        "TRYAGAIN", .notDone, "waiting for a majority to confirm the topology epoch")
    static let writesHeld = Reply.error(
        "TRYAGAIN", .notDone, "members are changing; writes are held for a moment")
    static let diskFull = TransactionStep.diskFull
    static let stillFailing = Reply.error(
        "NOQUORUM", .notDone, "the key's replicas are not acknowledging writes in time")
    static let unknownKey = Reply.error(
        "NOQUORUM", .notDone, "no primary of the key answered, and no fallback has a hint for it")
    static let lockTimeout = Reply.error(
        "NOQUORUM", .notDone, "the key's replicas have not granted its lock in time")
    static let noMajority = Reply.error(
        "NOQUORUM", .notDone,
        "the command needs a majority of the key's primaries, and that cannot be reached")
    static let needsPrimary = Reply.error(
        "NOQUORUM", .notDone, "no primary of the key answered: deletes and TTL changes need one")
    static let needsPrimaryToCommit = Reply.error(
        "NOQUORUM", .notDone, "no primary of the key answered: a transaction needs one")
    static let notMerged = Reply.error(
        "TRYAGAIN", .notDone, "this replica could not apply the transaction's write")
    static let notSuperseded = Reply.error(
        "NOQUORUM", .unknown, "the write was stored, but could not supersede an existing value")
    static let unverified = Reply.error(
        "NOQUORUM", .notDone, "this replica is unverified until it is compared with the others")
    static let catchingUp = Reply.error(
        "NOQUORUM", .notDone, "this replica is catching up with the others")
    static let unreadable = Reply.error("NOQUORUM", .notDone, "this replica's copy cannot be read")
    static let tooManyLoads = Reply.error(
        "OVERLOADED", .notDone, "too many keys are waiting for the disk")
    static let tooManyReads = Reply.error(
        "OVERLOADED", .notDone, "too many reads are waiting for the disk")
    static let diskBehind = Reply.error(
        "OVERLOADED", .notDone, "the disk's read latency is too high: retry later")
    static let loopBehind = Reply.error(
        "OVERLOADED", .notDone, "this shard's queueing delay is too high: retry later")
    static let hintsFull = Reply.error(
        "NOQUORUM", .notDone,
        "no primary of the key answered, and writes that wait for one fill 'hint-bytes-max'")
    static let tooManyIntents = Reply.error("OVERLOADED", .notDone, "too many writes are prepared")
    static let noTurn = Reply.error(
        "OVERLOADED", .notDone, "the command timed out waiting behind commands on large values")
    static let overtaken = Reply.error(
        "OVERLOADED", .notDone, "the command was not executed, but later ones may have been")
    static let noLeader = Reply.error(
        "NOQUORUM", .notDone,
        "the key is linearizable, and its partition has no elected leader")
    static let logBusy = Reply.error(
        "TRYAGAIN", .notDone,
        "the command timed out waiting for the key's leader, lock or consistency mode change")
    static let blockNotAtomic = Reply.error(
        "ERR this MULTI block cannot run on linearizable keys: it has a command that uses "
            + "causal contexts")
    static let counterForged = Reply.error(
        "ERR the key has a forged causal context: delete it in another consistency mode, "
            + "and wait for tombstone GC"
    )

    static func recordTooLarge(_ settings: borrowing ShardSettings) -> Reply {
        .error(
            "ERR", .notDone,
            "the changes to one key exceed \(settings.recordSizeMax) bytes: change fewer elements "
                + "at a time")
    }

    static func uncommitted(isWrite: Bool) -> Reply {
        .error(
            "NOQUORUM", isWrite ? .unknown : .notDone,
            "no majority has confirmed the key's leader in time")
    }

    static func noQuorum(
        _ count: Int, of required: Int, arePrimaries: Bool, ns: UInt64, mayHaveRun: Bool
    ) -> Reply {
        let noun = arePrimaries ? "primaries" : "replicas"
        let text = "\(count) of \(required) \(noun) answered in \(ns / 1_000_000) ms"
        return .error("NOQUORUM", mayHaveRun ? .unknown : .notDone, text)
    }

    static func unreachable(_ count: Int, of required: Int, arePrimaries: Bool) -> Reply {
        let noun = arePrimaries ? "primaries" : "replicas"
        return .error("NOQUORUM", .notDone, "\(count) of \(required) \(noun) can be reached")
    }

    static func noRegionQuorum(_ shortfall: RegionQuorum.Shortfall, _ outcome: ErrorOutcome)
        -> Reply
    {
        let state = outcome == .notDone ? "can be reached" : "have stored it"
        let need =
            shortfall.quorum == .eachRegion
            ? "a majority in each region, but in one region"
            : "replicas in two regions, but outside the largest region"
        return .error(
            "NOQUORUM", outcome,
            "the write needs \(need) only \(shortfall.count) of \(shortfall.required) "
                + "replicas \(state)")
    }

    static func diskTimeout(ns: UInt64) -> Reply {
        .error("OVERLOADED", .notDone, "the disk has not answered in \(ns / 1_000_000) ms")
    }
}
