internal import MartletClient
internal import MartletFollowing
internal import MartletPlatform
internal import Synchronization

/// A migration as `verify` and `cutover` see it: from outside the follower, through the spool.
final class Migration {
    /// A primary of the source, and the shard of the spool that follows it.
    struct Primary {
        let shard: SpoolState.Shard
        let replicas: [SocketAddress]
        let selection: KeySelection
        let reader: SourceReader

        var connection: SourceConnection { reader.connection }
    }

    /// Set by SIGINT and SIGTERM during a cut-over. Every wait then fails.
    static let isInterrupted = Atomic(false)

    let options: FollowOptions
    let spool: Spool
    let source: Source
    private(set) var state: SpoolState
    /// No wait goes beyond it.
    var deadline: (ns: UInt64, failure: Failure)?
    private let timeoutNs: UInt64
    private let lock: SequentialFile

    init(_ options: FollowOptions) throws {
        spool = Spool(directory: options.value("--spool") ?? "")
        guard let state = try spool.loadState(), state.hasStarted else {
            throw Failure.failed("'follow' has not started with the spool \(spool.directory)")
        }
        (self.state, self.options) = (state, options.completed(by: state.options))
        guard let url = options.url ?? (try? RedisURL(state.url)) else {
            throw spool.damage("it has no source")
        }
        source = try Source(url, self.options)
        timeoutNs = UInt64(min(options.number("--timeout") ?? 60, 1 << 24)) * 1_000_000_000
        lock = try spool.acquire(.tool)
        try spool.removeFiles { $0.hasSuffix(".hold") || $0.hasSuffix(".request") }
    }

    /// Whether the cluster still follows this migration.
    func isFollowed(_ target: Target) async throws -> Bool {
        do {
            _ = try await retry { try await target.checkpoint(of: 0) }
            return true
        } catch let error as ClientError where error.isNotFollower {
            return false
        }
    }

    /// Connects to the source's primaries.
    ///
    /// - Parameter awaitsFollower: whether to wait until the follower streams from each of them.
    func primaries(awaitsFollower: Bool) async throws -> [Primary] {
        var shards: [Source.Shard] = []
        try await wait(pollMs: 250, needsFollower: awaitsFollower) {
            state = try spool.loadState() ?? state
            shards = try source.discover(known: state.shards)
            guard awaitsFollower else { return nil }
            guard shards.map(\.slots) == state.shards.map(\.slots),
                shards.map(\.primary) == state.shards.map(\.primary)
            else { return ("the follower has yet to find the source's primaries", "") }
            let applied = try state.shards.map { try spool.applied(of: $0.number) }
            let loading = zip(state.shards, applied).first { !$1.covers(0, of: $0.generation) }
            guard let (shard, _) = loading else { return nil }
            let sizes = try FileSystem.names(in: spool.directory).filter { $0.hasSuffix(".rdb") }
                .map { FileSystem.size(of: spool.path($0)) }
            return ("the follower is copying the keys of \(shard.primary)", "\(applied)\(sizes)")
        }
        return try shards.map { shard in
            let known =
                state.shards.first { $0.slots == shard.slots }
                ?? .init(number: 0, slots: shard.slots, primary: shard.primary)
            let connection = try source.connect(to: shard.primary)
            if awaitsFollower { try source.requireSolePrimary(connection, of: known) }
            return Primary(
                shard: known, replicas: shard.replicas, selection: state.selection(of: known),
                reader: try SourceReader(connection))
        }
    }

    /// Waits until the follower has applied the writes that it can know of by now.
    func waitForFollower(of primary: Primary) async throws {
        if state.scans {
            _ = try await ask([primary], for: ScanRequest(keys: []))
        } else {
            try await waitForFollower(of: primary, toReach: primary.connection.info("replication"))
        }
    }

    /// Waits until the follower has dealt with the primary's indexes as they are now. Returns them,
    /// and the names of the cluster's.
    func waitForIndexes(of primary: Primary, _ target: Target, isFollowed: Bool) async throws
        -> (source: [SourceIndex]?, cluster: Set<[UInt8]>)
    {
        var (indexes, names) = ([SourceIndex]?.none, Set<[UInt8]>())
        try await wait(pollMs: 250, needsFollower: true) {
            indexes = try primary.connection.indexes()
            state.indexes = try spool.loadState()?.indexes ?? []
            guard let indexes, !indexes.isEmpty || !state.indexes.isEmpty else { return nil }
            names = try await retry { try await target.indexNames() }
            let refused = state.indexes.filter { $0.refusal != nil }.map(\.name)
            let isCurrent =
                state.indexes.allSatisfy { indexes.contains(where: $0.matches) }
                && indexes.allSatisfy { names.contains($0.name) || refused.contains($0.name) }
            return isCurrent || !isFollowed ? nil : ("the follower is copying the indexes", "")
        }
        return (indexes, names)
    }

    /// Has the scanners of these primaries carry out a request, all at the same time.
    ///
    /// - Parameter meanwhile: is called while they work, and may end the wait by throwing.
    func ask(_ primaries: [Primary], for request: ScanRequest, meanwhile: () throws -> Void = {})
        async throws -> [ScanResponse]
    {
        for primary in primaries { try request.publish(in: spool, for: primary.shard.number) }
        var responses: [ScanResponse] = []
        for shard in primaries.map(\.shard) {
            try await wait(pollMs: 2, needsFollower: true) {
                try meanwhile()
                let response = try ScanResponse.load(from: spool, of: shard.number)
                if let response, response.token == request.token, response.isDone {
                    responses.append(response)
                    return nil
                }
                // An attempt that fails before it has compared a key commits too.
                let count = response?.comparedCount ?? 0
                let isStarting = request.keys == nil && count == 0
                let nonce = isStarting ? 0 : try spool.applied(of: shard.number).nonce
                return (
                    "the follower is comparing the keys of \(shard.primary)", "\(count) \(nonce)"
                )
            }
        }
        return responses
    }

    /// Waits until the follower has applied what the primary had written when it reported `info`.
    func waitForFollower(of primary: Primary, toReach info: SourceInfo) async throws {
        let (number, address) = (primary.shard.number, primary.connection.address)
        try await wait(pollMs: 2, needsFollower: true) {
            guard let shard = try spool.loadState()?.shards.first(where: { $0.number == number }),
                shard.replicationID == info.replicationID
            else { return ("the follower no longer follows \(address)", "") }
            let applied = try spool.applied(of: number)
            guard !applied.covers(info.offset, of: shard.generation) else { return nil }
            return ("the follower lags behind \(address)", "\(applied.nonce)")
        }
    }

    /// Polls until `obstacle` is nil, and fails if its `progress` stays the same for too long.
    private func wait(
        pollMs: Int, needsFollower: Bool,
        _ obstacle: () async throws -> (text: String, progress: String)?
    ) async throws {
        let quietNs: UInt64 = 5_000_000_000
        var (progress, progressNs) = ("", SystemClock.monotonicNs())
        var (saidNs, pauseMs) = (progressNs, pollMs)
        while let current = try await obstacle() {
            let nowNs = SystemClock.monotonicNs()
            if current.progress != progress { (progress, progressNs) = (current.progress, nowNs) }
            try checkDeadline()
            guard try !needsFollower || spool.isLocked(.follower) else {
                throw Failure.failed("'follow' is not running with the spool \(spool.directory)")
            }
            guard nowNs < progressNs + timeoutNs else {
                throw Failure.failed(
                    "\(current.text), and makes no progress (see its log, and --timeout)")
            }
            if nowNs > saidNs + quietNs {
                Follower.say("Waiting: \(current.text).")
                saidNs = nowNs
            }
            try await Task.sleep(for: .milliseconds(pauseMs))
            pauseMs = max(pollMs, min(2 * pauseMs, 20))
        }
    }

    func checkDeadline() throws {
        guard !Self.isInterrupted.load(ordering: .relaxed) else {
            throw Failure.failed("interrupted")
        }
        if let deadline, SystemClock.monotonicNs() > deadline.ns { throw deadline.failure }
    }

    /// Repeats an idempotent request to the cluster while it fails for a reason that may pass.
    func retry<Result>(_ work: () async throws -> Result) async throws -> Result {
        let endNs = SystemClock.monotonicNs() + timeoutNs
        while true {
            do {
                return try await work()
            } catch let error as ClientError where error.mayPass {
                guard SystemClock.monotonicNs() < endNs else { throw error }
            }
            try checkDeadline()
            try await Task.sleep(for: .milliseconds(100))
        }
    }
}
