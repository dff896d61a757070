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
    /// Besides the errors that the client calls retryable.
    private static let transientCodes: Set<ClientError.Code> = Set(
        [.disconnected, .timedOut, .busy, .noQuorum, .tryAgain, .clusterDown]
            + ["LOADING", "BUSY", "MOVED", "ASK", "MASTERDOWN"].map(ClientError.Code.init))

    private let options: Options
    private let source: Databases
    private let target: MirrorTarget
    private let copier: KeyCopier
    private let statePath: String
    private var state: MirrorState?
    private var reported = (ns: SystemClock.monotonicNs(), text: "")

    init(_ configuration: Martlet.Configuration, _ options: Options) async throws {
        let url: RedisURL
        do { url = try RedisURL(options.path) } catch {
            throw Failure.usage("the target \(error.reason)")
        }
        let address = url.address.map { $0.isLetter || $0.isNumber || $0 == "." ? $0 : "-" }
        statePath = options.mirror.statePath ?? "mirror-\(String(address)).json"
        state = try MirrorState.load(from: statePath)
        // Fallback nodes could deny a key that its primaries have reported.
        var configuration = configuration
        configuration.consistency = Consistency(r: .quorum, pr: .quorum)
        self.options = options
        source = try await Databases(configuration)
        target = MirrorTarget(
            try options.mirror.configuration(for: url), sourceID: source.clusterID)
        copier = KeyCopier(from: source, to: target, options)
        copier.isPartial = state?.isPartial == true
        if copier.isPartial {
            Self.report("warning: hash fields have lost their TTLs at the target")
        }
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
            "partial": .bool(copier.isPartial),
        ]
        CommandLineTool.write((options.wantsJSON ? summary.text : "Current: \(counts).") + "\n")
        return !copier.isPartial
    }

    private var selection: String {
        "\(options.database.map(String.init) ?? "*") \(options.pattern)"
    }

    /// Returns whether the target was found to be current.
    private func step() async throws -> Bool {
        guard let before = state else {
            try await copyAll()
            return false
        }
        let page = try await source.client.readChanges(
            after: before.cursor, matching: options.pattern,
            timeout: options.mirror.stopsWhenCurrent ? .zero : Self.wait)
        try await target.refresh()
        guard before.target == target.identity, before.selection == selection else {
            let hasRestarted = before.target != target.identity
            try forgetCursor(
                because: hasRestarted
                    ? "the target has restarted or been replaced" : "other keys are selected")
            return false
        }
        copier.unsettled = before.unsettled
        try await copier.copy(page.keys)
        var after = before
        (after.cursor, after.unsettled) = (page.cursor, copier.unsettled)
        after.isPartial = copier.isPartial
        if after != before { try after.save(to: statePath) }
        state = after
        reportIfDue()
        return after == before && after.unsettled.isEmpty
    }

    private func forgetCursor(because reason: String) throws {
        Self.report("copying all keys again: \(reason)")
        // A copy that is interrupted must not be continued from the old cursor.
        if state.take() != nil { try FileSystem.removeFile(statePath) }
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
        try await copier.copyAll(scopes, progress: reportIfDue)
        try await target.requireSteadySlots()
        let copied = MirrorState(
            cursor: cursor, selection: selection, target: target.identity,
            unsettled: copier.unsettled, isPartial: copier.isPartial)
        try copied.save(to: statePath)
        state = copied
        Self.report("\(counts); following changes")
    }

    private var counts: String {
        let unsettled = copier.unsettled.first.map {
            "; \(copier.unsettled.count) large collections, such as "
                + "'\($0.key.bytes.prefix(200).percentEncoded)', change while they are read"
        }
        return "\(copier.copiedCount) keys copied, \(copier.deletedCount) deleted\(unsettled ?? "")"
    }

    private func reportIfDue() {
        let nowNs = SystemClock.monotonicNs()
        guard nowNs >= reported.ns + Self.reportPauseNs, counts != reported.text else { return }
        reported = (nowNs, counts)
        Self.report(counts)
    }
}
