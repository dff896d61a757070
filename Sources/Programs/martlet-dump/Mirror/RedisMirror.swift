internal import MartletClient
internal import MartletEssentials
internal import MartletFollowing
internal import MartletPlatform

/// `martlet-dump mirror`: keeps a Redis equal to the cluster, by the change stream.
///
/// Every write to the target replaces a whole key, so any step can be repeated. The cursor is saved
/// after the keys before it are written.
final class RedisMirror {
    /// Also how often an idle mirror checks that the target has not restarted.
    private static let wait = Duration.seconds(1)
    private static let reportPauseNs: UInt64 = 5_000_000_000
    private static let retryPauseSecondsMax = 10
    /// With `--once`. Otherwise there is no limit.
    private static let failuresMax = 5
    /// With `--once`: of the pages that are read before their keys are copied.
    private static let pagesMax = 20
    /// Besides the errors that the client calls retryable.
    private static let transientCodes: Set<ClientError.Code> = Set(
        [.disconnected, .timedOut, .busy, .noQuorum, .tryAgain, .clusterDown]
            + ["LOADING", "BUSY", "MOVED", "ASK", "MASTERDOWN", "READONLY"].map(
                ClientError.Code.init))

    private let options: Options
    private let source: Databases
    private let target: MirrorTarget
    private let copier: KeyCopier
    private let statePath: String
    private var state: MirrorState
    /// What the file has; nil if there is none yet.
    private var saved: MirrorState?
    private var reported = (ns: SystemClock.monotonicNs(), text: "")

    init(_ configuration: Martlet.Configuration, _ options: Options) async throws {
        let url: RedisURL
        do { url = try RedisURL(options.path) } catch {
            throw Failure.usage("the target \(error.reason)")
        }
        let address = url.address.map { $0.isLetter || $0.isNumber || $0 == "." ? $0 : "-" }
        statePath = options.mirror.statePath ?? "mirror-\(String(address)).json"
        saved = try MirrorState.load(from: statePath)
        state = saved ?? MirrorState()
        // Fallback nodes could deny a key that its primaries have reported.
        var configuration = configuration
        configuration.consistency = Consistency(r: .quorum, pr: .quorum)
        self.options = options
        source = try await Databases(configuration)
        target = try MirrorTarget(
            url, options.mirror, sourceID: source.clusterID,
            known: state.servers)
        if options.mirror.isForced {
            state.sparedDatabases = []
        } else {
            state.exclusions = try await Set(state.exclusions + Self.exclusions(of: source))
                .sorted()
        }
        // The mirror's user need not have `CONFIG GET`.
        let limits = (try? await ServerLimits(of: source.client)) ?? .assumed
        copier = KeyCopier(
            from: source, to: target, options, sparing: SparedKeys(options.mirror, state, limits))
        copier.isPartial = state.isPartial
        if copier.isPartial {
            Self.report("warning: hash fields have lost their TTLs at the target")
        }
    }

    private static func exclusions(of source: Databases) async throws -> [String] {
        let record = try await MigrationRecord.load(from: source.client)
        guard !source.isFollowing, !record.isUnfinished else {
            throw Failure.failed(
                "the cluster's migration from a Redis has not been cut over, so that Redis may "
                    + "have keys that the cluster lacks: if the target has none, add --force")
        }
        if !record.exclusions.isEmpty {
            let patterns = record.exclusions.map { Array($0.utf8).quoted }.joined(separator: ", ")
            report("skipping the keys that 'follow' excluded: \(patterns)")
        }
        return record.exclusions
    }

    static func report(_ text: String) {
        CommandLineTool.write("martlet-dump: \(text)\n", to: .error)
    }

    /// Returns only with `--once`, and then whether the target has everything.
    func run() async throws -> Bool {
        try await target.refresh()
        // Finds an unwritable place before a long copy does.
        try FileSystem.writeAtomically([], to: statePath + ".probe")
        try FileSystem.removeFile(statePath + ".probe")
        var failures = 0
        while true {
            do {
                if try await step(), options.mirror.stopsWhenCurrent { break }
                failures = 0
            } catch let error as ClientError where error.code == .resync {
                try forgetCursor(because: error.message)
            } catch let error as ClientError
                where error.isRetryable || Self.transientCodes.contains(error.code)
            {
                failures += 1
                if options.mirror.stopsWhenCurrent, failures >= Self.failuresMax { throw error }
                Self.report("retrying: \(error)")
                try await Task.sleep(for: .seconds(min(failures, Self.retryPauseSecondsMax)))
            }
        }
        let summary: JSON = [
            "copied": .integer(copier.copiedCount), "deleted": .integer(copier.deletedCount),
            "partial": .bool(copier.isPartial || state.sparesKeys),
            "spared": copier.spared.omissions.json,
        ]
        let text = "Current\(state.sparesKeys ? ", except for the spared keys" : ""): \(counts)."
        CommandLineTool.write((options.wantsJSON ? summary.text : text) + "\n")
        return !copier.isPartial && !state.sparesKeys
    }

    private var selection: String {
        let mirror = options.mirror
        let words =
            [options.database.map(String.init) ?? "*", options.pattern]
            + mirror.exclusions.map { "--exclude \($0)" } + (mirror.isForced ? ["--force"] : [])
        return words.joined(separator: " ")
    }

    /// Returns whether the target was found to be current: it has the keys of all changes up to
    /// the end of the stream.
    ///
    /// That is not checked again after the copy. Reading a hash makes the cluster remove its
    /// expired fields, which the stream reports, so the stream may never be empty then.
    private func step() async throws -> Bool {
        guard var cursor = state.cursor else {
            try await copyAll()
            return false
        }
        let isOnce = options.mirror.stopsWhenCurrent
        var (keys, isAtEnd) = ([ChangedKey](), false)
        for _ in 0..<(isOnce ? Self.pagesMax : 1) where !isAtEnd {
            let page = try await source.client.readChanges(
                after: cursor, matching: options.pattern, timeout: isOnce ? .zero : Self.wait)
            isAtEnd = page.keys.isEmpty && page.cursor == cursor
            (keys, cursor) = (keys + page.keys, page.cursor)
        }
        guard try await isTargetSame() else { return false }
        try await copier.copy(keys)
        try save(cursor)
        reportIfDue()
        guard isOnce, isAtEnd else { return false }
        return try await isTargetSame()
    }

    private func isTargetSame() async throws -> Bool {
        try await target.refresh()
        if state.target != target.identity {
            try forgetCursor(because: "the target has restarted or been replaced")
        } else if state.selection != selection {
            try forgetCursor(because: "other keys are selected")
        }
        return state.cursor != nil
    }

    private func save(_ cursor: ChangeCursor?) throws {
        let omissions = copier.spared.omissions
        if omissions.isPartial, !state.sparesKeys, cursor != nil {
            for line in omissions.lines { Self.report(line) }
            Self.report("warning: the target differs in those keys; --force overrides this")
        }
        state.cursor = cursor
        (state.isPartial, state.servers) = (copier.isPartial, target.servers)
        state.sparesKeys = cursor != nil && (state.sparesKeys || omissions.isPartial)
        if state != saved { try state.save(to: statePath) }
        saved = state
    }

    private func forgetCursor(because reason: String) throws {
        Self.report("copying all keys again: \(reason)")
        // A copy that is interrupted must not be continued from the old cursor.
        if saved != nil { try save(nil) }
    }

    private func copyAll() async throws {
        try await target.refresh()
        let cursor = try await source.client.changeCursor()
        let scopes: [KeyCopier.Scope] = try await source.client
            .command("DCHANGES", cursor.rawValue, "SCOPES", isRead: true).list.map {
                let database = try $0.item(0)
                return try (database == .null ? nil : Int(database.number), $0.item(1).bytes)
            }
        let names = scopes.map { scope in
            scope.database.map { "database \($0)" }
                ?? (scope.prefix.isEmpty ? "all keys" : "'\(Key(scope.prefix))'")
        }
        Self.report("copying \(names.joined(separator: ", ")) to \(target.address)")
        try await target.requireSteadySlots()
        if saved == nil {
            state.sparedDatabases =
                options.mirror.isForced ? [] : try await copier.unusedDatabases()
            copier.spared.databases = state.sparedDatabases
            try save(nil)
        }
        try await copier.copyAll(scopes, progress: reportIfDue)
        try await target.requireSteadySlots()
        (state.selection, state.target) = (selection, target.identity)
        try save(cursor)
        Self.report("\(counts); following changes")
    }

    private var counts: String {
        "\(copier.copiedCount) keys copied, \(copier.deletedCount) deleted"
    }

    private func reportIfDue() {
        let nowNs = SystemClock.monotonicNs()
        guard nowNs >= reported.ns + Self.reportPauseNs, counts != reported.text else { return }
        reported = (nowNs, counts)
        Self.report(counts)
    }
}
