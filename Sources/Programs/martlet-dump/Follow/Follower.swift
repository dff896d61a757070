internal import Glibc
internal import MartletClient
internal import MartletEssentials
internal import MartletFollowing
internal import MartletPlatform
internal import Synchronization

/// `martlet-dump follow`: a `Receiver` and an `Applier` for each primary of the source, or a
/// `Scanner` if the source refuses replicas.
///
/// It can be killed at any moment. The cluster's checkpoints say what is applied, and the spool
/// what has arrived.
final class Follower: Sendable {
    private enum Ending { case cutOver, resharded }

    static let abandoned = Failure.failed(
        "the cluster no longer follows this spool's migration: to begin again, empty the cluster "
            + "and use a new spool")

    private static let readOnlyAdvice =
        "The cluster stays read-only: run 'follow' again to continue, or abandon the migration by "
        + "sending it DFOLLOW STOP and FLUSHALL"

    private static let tickMs = 100
    private static let ticksPerReport = 20
    private static let watchMs: UInt32 = 1000
    /// For how many looks a new slot map must stay the same. Every change costs full syncs.
    private static let steadyCount = 5
    private static let formerReplicasMax = 8
    /// Between two looks at the source's indexes, and while it has none.
    private static let (indexWatchMs, idleIndexWatchMs): (UInt32, UInt32) = (2000, 10_000)
    private static let shareMin = 4 * Feed.chunkSizeMax

    private let options: FollowOptions
    private let state: SharedState
    private let source: Source
    /// The slots of the source's primaries, as last seen.
    private let slotMap = Mutex<[KeySelection.Slots]>([])
    /// The source's indexes, as last seen; nil once they have been copied.
    private let indexes = Mutex<[SourceIndex]?>(nil)

    /// The cluster, if this run has made it read-only.
    private let startedTarget = Mutex<Target?>(nil)

    static func say(_ text: String) { CommandLineTool.write(text.printable + "\n", to: .error) }

    private var spool: Spool { state.spool }

    static func run(_ options: FollowOptions) async throws -> Int32 {
        let spool = Spool(directory: options.value("--spool") ?? "")
        try FileSystem.createDirectory(spool.directory)
        let lock = try spool.acquire(.follower)
        defer { withExtendedLifetime(lock) {} }
        StopSignals.watch {
            say("Stopped. \(readOnlyAdvice).")
            _exit(0)
        }
        let follower = try Follower(options, spool)
        do {
            try await follower.run()
        } catch {
            throw await follower.explain(error)
        }
        say("The cut-over is complete.")
        return 0
    }

    private init(_ options: FollowOptions, _ spool: Spool) throws {
        guard let url = options.url else { fatalError("'follow' has no URL") }
        guard try CutoverRecord.load(from: spool)?.stage != .finished else {
            throw Failure.failed("the migration of the spool \(spool.directory) has been cut over")
        }
        let stored = try spool.loadState()
        // Files with names like its own would be removed.
        let foreign = try FileSystem.names(in: spool.directory).first { $0.first?.isNumber == true }
        if stored == nil, let foreign {
            throw Failure.failed("\(spool.directory) is not a spool: it contains \(foreign)")
        }
        state = SharedState(stored ?? SpoolState(), in: spool)
        self.options = options.completed(by: stored?.options ?? [:])
        source = try Source(url, self.options)
    }

    private func run() async throws {
        let resyncs = options.has("--resync")
        let known = resyncs ? [] : state.current.shards
        if !known.isEmpty, source.url.description != state.current.url { try checkSameSource() }
        let target = try await Target(options, state.current)
        let (shards, scans) = try await inspectSource(known: known, target.limits)
        // Before the options are kept.
        _ = try spoolShare(among: shards.count)
        let members = await target.client.members()
        try state.update { state in
            (state.url, state.options) = (source.url.description, options.kept)
            (state.members, state.scans) = (members, scans)
            if resyncs {
                state.retired += state.shards.map(\.number)
                (state.shards, state.exclusions) = ([], [])
            }
            state.exclusions += options.all("--exclude").filter { !state.exclusions.contains($0) }
            // The cause may be gone.
            state.indexes.removeAll { $0.refusal != nil }
        }
        if !state.current.hasStarted { try await start(target, shards) }
        try await recordExclusions(target)
        watch()
        try await adopt(shards, target)
        watchIndexes()
        while try await follow(target) == .resharded {
            Self.say("The slot map has changed. Once it is stable, the changed shards are copied.")
            try await adopt(steadyShards(), target)
        }
    }

    /// Prints the first report. A migration that has begun waits for the end of an outage.
    private func inspectSource(known: [SpoolState.Shard], _ limits: ServerLimits) async throws
        -> ([Source.Shard], scans: Bool)
    {
        let hasBegun = known.contains { $0.generation > 0 }
        guard !hasBegun || state.current.scans || !options.has("--scan") else {
            throw Failure.failed("the spool was started with PSYNC: --scan needs --resync")
        }
        while true {
            do {
                let shards = try source.discover(known: known)
                var report = try Preflight(source, shards, limits)
                if hasBegun {
                    report.keepMethod(scans: state.current.scans)
                } else {
                    try report.chooseMethod(source, shards, options)
                }
                report.print(asJSON: options.has("--json"))
                return (shards, report.scans)
            } catch let outage as SourceOutage where !known.isEmpty {
                Self.say("Waiting for the source (\(outage)).")
                try await Task.sleep(for: .milliseconds(2 * Self.watchMs))
            }
        }
    }

    /// A full sync from a wrong address would replace the cluster's keys.
    private func checkSameSource() throws {
        let info = try source.connect(to: source.address).info("replication")
        guard !state.current.shards.contains(where: { info.continues($0.replicationID) }) else {
            return
        }
        throw Failure.failed(
            "the spool follows \(state.current.url), and \(source.url) does not continue its "
                + "stream: use --resync to replace the cluster's keys with those of the new source")
    }

    /// Finds what would stop the copy, while the cluster still accepts writes. The snapshot of a
    /// single primary shows that by itself, before any key is copied.
    private func survey(_ shards: [Source.Shard], _ limits: ServerLimits) async throws {
        let (scans, exclusions) = (state.current.scans, state.current.exclusions)
        for shard in shards where scans || shards.count > 1 {
            if let reason = try await source.refusalOfReads(by: shard.primary, withOffsets: false) {
                guard scans else { continue }
                throw Failure.failed(reason)
            }
            Self.say("Checking the keys of \(shard.primary).")
            var survey = KeySurvey(limits, scans: scans)
            try await survey.inspect(
                SourceReader(source.connect(to: shard.primary)),
                KeySelection(slots: shard.slots, exclusions: exclusions))
            try Applier.requireNone(survey.refused, of: shard.primary)
        }
    }

    private func start(_ target: Target, _ shards: [Source.Shard]) async throws {
        if let other = try await target.follower(), other != state.current.id {
            throw Failure.failed(
                "the cluster has another follower, \(other): use its spool, or abandon its "
                    + "migration with DFOLLOW STOP and FLUSHALL")
        }
        try await target.requireEmpty()
        try await survey(shards, target.limits)
        try await target.client.insist { try await target.send("START") }
        do {
            // A client may have written just before.
            try await target.requireEmpty()
        } catch {
            try await target.client.insist { try await target.send("STOP") }
            throw error
        }
        try state.update { $0.hasStarted = true }
        startedTarget.withLock { $0 = target }
    }

    private func recordExclusions(_ target: Target) async throws {
        let exclusions = state.current.exclusions
        do {
            try await target.save(MigrationRecord(exclusions: exclusions, isUnfinished: true))
        } catch let error as ClientError {
            // If this is not the cluster's follower, the first batch finds that out.
            guard !exclusions.isEmpty, !error.isNotFollower else { return }
            Self.say(
                "Warning: the cluster has not recorded the exclusions (\(error)). Give the same "
                    + "--exclude to a later 'mirror', which would otherwise delete those keys.")
        }
    }

    /// Adds to a failure whether the cluster accepts writes. It does again if this run has made it
    /// read-only, and has copied nothing.
    private func explain(_ error: any Error) async -> any Error {
        guard state.current.hasStarted, error.text != Self.abandoned.text else { return error }
        var advice = Self.readOnlyAdvice
        do {
            if let target = startedTarget.withLock({ $0 }),
                try state.current.shards.allSatisfy({
                    try spool.applied(of: $0.number).generation == 0
                })
            {
                try await target.requireEmpty()
                // First, so that no later run takes the cluster for its own.
                try state.update { $0.hasStarted = false }
                // A cluster that cannot clear the record has not stored it either.
                try? await target.save(MigrationRecord())
                try await target.client.insist { try await target.send("STOP") }
                advice = "Nothing was copied, and the cluster accepts writes again"
            }
        } catch {
            Self.say("Could not make the cluster writable again: \(error.text).")
        }
        return Failure.failed("\(error.text). \(advice)")
    }

    // MARK: Shards

    /// Keeps the shards whose slots are unchanged. The others begin with a full sync.
    ///
    /// A slot's migration puts a key's `RESTORE` and its `DEL` into two streams without an order.
    /// So each shard is applied only to the slots that it had when it was copied.
    private func adopt(_ shards: [Source.Shard], _ target: Target) async throws {
        try state.update { state in
            let former = state.shards
            state.shards = shards.map { shard in
                if let same = former.first(where: { $0.slots == shard.slots }) { return same }
                state.lastNumber += 1
                return .init(number: state.lastNumber, slots: shard.slots, primary: shard.primary)
            }
            state.retired += former.filter { !state.shards.contains($0) }.map(\.number)
        }
        try note(shards)
        for number in state.current.retired {
            do {
                _ = try await target.client.insist {
                    try await target.setSealed(true, shard: number)
                }
            } catch let error as ClientError where error.isNotFollower {
                throw Self.abandoned
            }
            try spool.removeFiles { $0.hasPrefix("\(number).") }
        }
        try state.update { $0.retired = [] }
    }

    private func note(_ shards: [Source.Shard]) throws {
        slotMap.withLock { $0 = shards.map(\.slots) }
        for known in state.current.shards {
            guard let shard = shards.first(where: { $0.slots == known.slots }) else { continue }
            if shard.primary != known.primary {
                Self.say("\(shard.primary) has replaced \(known.primary) as a primary.")
            }
            try state.update(shard: known.number) {
                let former = $0.replicas.filter { !shard.replicas.contains($0) }
                $0.primary = shard.primary
                $0.replicas = shard.replicas + former.prefix(Self.formerReplicasMax)
            }
        }
    }

    /// Looks for failovers and resharding until the process ends.
    private func watch() {
        _ = SystemThread(name: "watcher") { [self] in
            while true {
                SystemClock.sleep(ms: Self.watchMs)
                // The receivers report outages and a failing spool.
                try? note(source.discover(known: state.current.shards))
            }
        }
    }

    private func steadyShards() async throws -> [Source.Shard] {
        var (last, count) = ([Source.Shard](), 0)
        while count < Self.steadyCount {
            try await Task.sleep(for: .milliseconds(Self.watchMs))
            do {
                let shards = try source.discover(known: state.current.shards)
                (last, count) = (shards, shards == last ? count + 1 : 0)
            } catch is SourceOutage {
                count = 0
            }
        }
        return last
    }

    // MARK: Indexes

    private func watchIndexes() {
        _ = SystemThread(name: "indexes") { [self] in
            while true {
                var pauseMs = Self.indexWatchMs
                // The receivers report outages, and the first report a refusal.
                if let primary = state.current.shards.first?.primary,
                    let connection = try? source.connect(to: primary, timeoutMs: 5000),
                    let current = try? connection.indexes()
                {
                    indexes.withLock { $0 = current }
                    if current.isEmpty { pauseMs = Self.idleIndexWatchMs }
                }
                SystemClock.sleep(ms: pauseMs)
            }
        }
    }

    private func copyIndexes(_ feeds: [Feed], _ target: Target) async throws -> Never {
        while true {
            try await Task.sleep(for: .milliseconds(Self.tickMs))
            // A follower that fails before its first copy leaves nothing behind.
            guard feeds.contains(where: { $0.status.applied.generation > 0 }),
                let current = indexes.withLock({ $0.take() })
            else { continue }
            do {
                try await IndexCopier(state: state, target: target).copy(current)
            } catch let error as ClientError {
                guard !error.mayPass, !error.isNotFollower else { continue }
                Self.say("Warning: the indexes were not copied: \(error).")
            }
        }
    }

    // MARK: Following

    private func spoolShare(among count: Int) throws -> Int {
        let names = try FileSystem.names(in: spool.directory)
        let used = names.compactMap { FileSystem.size(of: spool.path($0)) }.reduce(0, +)
        let sizeMax =
            try options.number("--spool-max")
            ?? (FileSystem.freeBytes(at: spool.directory) + used) / 2
        guard sizeMax / count >= Self.shareMin else {
            throw Failure.failed(
                "the spool needs at least \(count * Self.shareMin) bytes, but has \(sizeMax): "
                    + "see --spool-max")
        }
        return sizeMax / count
    }

    private func follow(_ target: Target) async throws -> Ending {
        let share = try spoolShare(among: state.current.shards.count)
        let feeds = state.current.shards.map { Feed(shard: $0.number, state, sizeMax: share) }
        let scans = state.current.scans
        for feed in feeds where !scans {
            Receiver.start(feed, source, psyncCommand: options.psyncCommand)
        }
        let ending = try await withThrowingTaskGroup(of: Ending.self) { group in
            for feed in feeds {
                group.addTask { [source] in
                    if scans { try await Scanner.run(feed, source, target) }
                    try await Applier.run(feed, source, target)
                }
            }
            group.addTask { try await self.copyIndexes(feeds, target) }
            group.addTask { try await self.supervise(feeds) }
            defer { group.cancelAll() }
            return try await group.next() ?? .cutOver
        }
        guard ending == .resharded else { return ending }
        for feed in feeds { feed.update { $0.isStopped = true } }
        while feeds.contains(where: \.status.isReceiving) {
            try await Task.sleep(for: .milliseconds(Self.tickMs))
        }
        return ending
    }

    private func supervise(_ feeds: [Feed]) async throws -> Ending {
        let slots = feeds.map(\.shard.slots)
        for tick in 1... {
            try await Task.sleep(for: .milliseconds(Self.tickMs))
            if try CutoverRecord.load(from: spool)?.stage == .finished { break }
            if let failure = feeds.lazy.compactMap(\.status.failure).first { throw failure }
            guard slotMap.withLock({ $0 == slots }) else { return .resharded }
            if tick.isMultiple(of: Self.ticksPerReport) { report(feeds) }
        }
        report(feeds)
        return .cutOver
    }

    private func report(_ feeds: [Feed]) {
        for report in feeds.map(FeedReport.init) {
            guard options.has("--json") else {
                Self.say(report.text)
                continue
            }
            CommandLineTool.write(report.json.text + "\n")
        }
    }
}
