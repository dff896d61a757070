internal import MartletClient
internal import MartletEssentials
internal import MartletFollowing
internal import MartletPlatform
internal import MartletRESP
internal import Synchronization

/// `martlet-dump cutover`: moves the right to write from the source to the cluster.
///
/// Invariant: the two never accept writes at the same time. So a failure is undone only while the
/// cluster is known to be read-only.
final class Cutover {
    /// A primary refuses writes while it has fewer replicas. `CLIENT PAUSE` would not do: when it
    /// ends, the queued writes succeed on the old server.
    private static let fence = (name: "min-replicas-to-write", value: "1000000")
    /// The fence has no effect while this is 0.
    private static let lag = (name: "min-replicas-max-lag", value: "10")
    /// The follower's lag at which the pause begins without trying for less.
    private static let lagNsGoal: UInt64 = 200_000_000
    private static let catchUpsMax = 10
    /// For how long a source without a fence must have had no writes, at least.
    private static let quietNs: UInt64 = 2_000_000_000
    private static let quietCheckNs: UInt64 = 200_000_000

    private let migration: Migration
    private let pauseNsMax: UInt64
    private var record: CutoverRecord
    private var primaries: [Migration.Primary] = []

    private var spool: Spool { migration.spool }
    private var fences: Bool { !migration.options.has("--no-fence") }
    private var scans: Bool { migration.state.scans }

    init(_ migration: Migration) throws {
        self.migration = migration
        let seconds = min(migration.options.number("--pause-max") ?? 10, 1 << 24)
        pauseNsMax = UInt64(seconds) * 1_000_000_000
        record = try CutoverRecord.load(from: migration.spool) ?? CutoverRecord()
    }

    private func say(_ text: String) {
        let stream: CommandLineTool.Stream = migration.options.has("--json") ? .error : .output
        CommandLineTool.write(text.printable + "\n", to: stream)
    }

    /// Returns the exit status.
    func run() async throws -> Int32 {
        // A closed output or terminal must not end the process while the source is fenced.
        Signal.ignoreBrokenPipes()
        Signal.ignoreHangUps()
        if migration.options.has("--undo") {
            try await undoOnRequest()
            return 0
        }
        guard !record.isUndone else {
            throw Failure.failed(
                "the cut-over was undone, and the cluster lacks the source's writes since then: to "
                    + "migrate again, empty the cluster and use a new spool")
        }
        let target = try await Target(migration.options, migration.state)
        var pauseMs: UInt64?
        if try await migration.isFollowed(target) {
            pauseMs = try await cutOver(target)
        } else if record.stage == .fencing {
            throw Follower.abandoned
        }
        record.stage = .finished
        try record.save(in: spool)
        // A source that no longer answers has been stopped.
        if let written = try? writtenPrimary() {
            throw Failure.failed(
                "the cluster accepts writes, but \(written) took writes during the cut-over that "
                    + "the cluster lacks: stop the source's writers. 'verify' lists the keys")
        }
        let pause = pauseMs.map { " Writes were paused for \($0) ms." } ?? ""
        say("Done: the cluster accepts writes.\(pause) Point the clients at it.")
        if !record.settings.isEmpty {
            say("The source refuses writes until it restarts, or until 'cutover --undo'.")
        }
        if migration.options.has("--json") {
            let json: JSON = [
                "pause_ms": pauseMs.map(JSON.exact) ?? .null,
                "former_settings": record.settingsJSON,
            ]
            CommandLineTool.write(json.text + "\n")
        }
        return 0
    }

    /// Returns the length of the pause.
    private func cutOver(_ target: Target) async throws -> UInt64 {
        StopSignals.watch { Migration.isInterrupted.store(true, ordering: .relaxed) }
        let startNs: UInt64
        if record.stage == .fencing {
            do {
                startNs = try await fenceAndSeal(target)
            } catch {
                try await undo(target, after: error)
            }
        } else {
            // An earlier run has sealed the checkpoints, but the source may have restarted since.
            startNs = SystemClock.monotonicNs()
            primaries = try await migration.primaries(awaitsFollower: false)
            try confirmFence(since: nil)
        }
        migration.deadline = nil
        await noteProgress(isUnfinished: false, in: target)
        do {
            try await migration.retry { try await target.send("STOP") }
        } catch {
            throw Failure.failed(
                "the cluster has not confirmed that it accepts writes (\(error.text)). It may, so "
                    + "the source keeps refusing them: run 'cutover' again, or with --undo")
        }
        return (SystemClock.monotonicNs() - startNs) / 1_000_000
    }

    private func noteProgress(isUnfinished: Bool, in target: Target) async {
        // The follower has warned if the cluster does not keep this record.
        try? await target.save(
            MigrationRecord(exclusions: migration.state.exclusions, isUnfinished: isUnfinished))
    }

    /// All that can be undone. Returns when the pause began.
    private func fenceAndSeal(_ target: Target) async throws -> UInt64 {
        if FileSystem.exists(spool.path(CutoverRecord.fileName)) { try await unseal(target) }
        primaries = try await migration.primaries(awaitsFollower: true)
        try checkSource(primaries)
        record.marks = fences ? [] : try readMarks()
        let markedNs = SystemClock.monotonicNs()
        let verifier = try Verifier(migration, target, primaries, isFollowed: true)
        try verifier.warnOfBlindSpots()
        // The final comparison covers that.
        if !scans { try await verifier.recheck() }
        // It changes nothing, and shows that the topology can be changed.
        try await migration.retry { try await target.send("START") }
        if let warning = try await target.boundsWarning() { say(warning) }
        let replicas = fences ? primaries.flatMap(connectToReplicas) : []
        let servers = fences ? primaries.map(\.connection) + replicas : []
        let changes = try servers.map(plannedChanges)
        try await verifier.requireIndexes()
        if !scans {
            try await compareSample(verifier)
            try await requireQuiet(until: markedNs + Self.quietNs)
            try await catchUp(primaries)
        }

        try record.save(in: spool)
        let startNs = SystemClock.monotonicNs()
        // A comparison takes long, and giving up would not restart the stopped writers.
        if fences || !scans || migration.options.has("--pause-max") {
            migration.deadline = (
                startNs + pauseNsMax, .failed("the write pause took too long (see --pause-max)")
            )
        }
        for (server, settings) in zip(servers, changes) {
            server.timeoutMs = pauseNsMax / 1_000_000
            for (name, value, former) in settings {
                say("Setting \(name) to \(value) on \(server.address); it was \(former).")
                try server.call("CONFIG", "SET", name, value)
            }
        }
        let ends = try primaries.map { try $0.connection.info("replication") }
        if scans {
            try await compareAllKeys()
            try await requireQuiet(until: markedNs + Self.quietNs)
        }
        // One may have been created since.
        try await verifier.requireIndexes()
        try await seal(target, at: ends)
        try confirmFence(since: ends)
        // It may have accepted writes before its fence.
        if let promoted = try replicas.first(where: { try $0.info("replication").isPrimary }) {
            throw Failure.failed("\(promoted.address) has become a primary during the cut-over")
        }
        try migration.checkDeadline()
        record.stage = .opening
        try record.save(in: spool)
        return fences ? startNs : markedNs
    }

    private func seal(_ target: Target, at ends: [SourceInfo]) async throws {
        for (primary, end) in zip(primaries, ends) {
            if !scans { try await migration.waitForFollower(of: primary, toReach: end) }
            // The source still sends deletions of expired keys. None may arrive after a client's
            // write to the cluster.
            try spool.hold(primary.shard.number, at: 0)
            let sealed = try await migration.retry {
                try await target.setSealed(true, shard: primary.shard.number)
            }
            guard sealed.covers(scans ? 0 : end.offset, of: primary.shard.generation) else {
                throw Failure.failed(
                    "the follower resynchronized \(primary.shard.primary) in the meantime")
            }
        }
    }

    private func compareSample(_ verifier: Verifier) async throws {
        for address in primaries.map(\.connection.address) {
            let refusal = try await migration.source.refusalOfReads(by: address, withOffsets: true)
            if let refusal { return say("Warning: no keys are compared, since \(refusal).") }
        }
        say("Compared a sample of \(try await verifier.compareSample()) keys: no difference.")
    }

    /// Has the scanners compare every key, and repair those that differ.
    private func compareAllKeys() async throws {
        say("Comparing all keys.")
        let isWatched = fences || record.marks.allSatisfy { $0.hasWrites(since: $0) != nil }
        // If the source does not count its writes, only a second comparison shows that they ended.
        for round in 1...(isWatched ? 1 : 2) {
            var checkedNs: UInt64 = 0
            let responses = try await migration.ask(primaries, for: ScanRequest(keys: nil)) {
                guard SystemClock.monotonicNs() > checkedNs + Self.quietCheckNs else { return }
                checkedNs = SystemClock.monotonicNs()
                if let written = try writtenPrimary() { throw Self.stillWritten(written) }
            }
            for (primary, response) in zip(primaries, responses) {
                let address = primary.connection.address
                if let difference = response.difference {
                    throw try writtenPrimary().map(Self.stillWritten)
                        ?? Failure.failed("the cluster differs from \(address): \(difference)")
                }
                guard round == 1 || response.repairedCount == 0 else {
                    throw Self.stillWritten(address)
                }
                say(
                    "Compared \(response.comparedCount) keys of \(address), and copied "
                        + "\(response.repairedCount) again: no difference is left.")
            }
        }
    }

    // MARK: A source without a fence

    private func readMarks() throws -> [WriteMark] {
        try primaries.map { try $0.connection.info("everything").writeMark }
    }

    /// A primary that has been written since the cut-over began.
    private func writtenPrimary() throws -> SocketAddress? {
        guard !record.marks.isEmpty else { return nil }
        return try zip(primaries, zip(readMarks(), record.marks))
            .first { $1.0.hasWrites(since: $1.1) == true }?.0.connection.address
    }

    private static func stillWritten(_ address: SocketAddress) -> Failure {
        .failed(
            "\(address) is still receiving writes: stop all writers, including idle workers, and "
                + "run 'cutover' again")
    }

    private func requireQuiet(until endNs: UInt64) async throws {
        while !fences {
            let isOver = SystemClock.monotonicNs() >= endNs
            if let written = try writtenPrimary() { throw Self.stillWritten(written) }
            if isOver { return }
            try migration.checkDeadline()
            try await Task.sleep(for: .milliseconds(50))
        }
    }

    // MARK: Before the pause

    private func checkSource(_ primaries: [Migration.Primary]) throws {
        for connection in primaries.map(\.connection) {
            let info = try connection.info()
            guard !fences || !info.isOlder(than: 6, 2, 7) else {
                throw Failure.failed(
                    "scripts can write to \(info.product) despite \(Self.fence.name): stop the "
                        + "writers of \(connection.address) yourself, and use --no-fence")
            }
            guard try !Source.isMigratingSlots(connection) else {
                throw Failure.failed(
                    "\(connection.address) is migrating slots: wait for that to end")
            }
        }
    }

    /// They are fenced too, or a failover would accept writes again.
    private func connectToReplicas(of primary: Migration.Primary) -> [SourceConnection] {
        primary.replicas.compactMap { address in
            do {
                return try migration.source.connect(to: address, timeoutMs: 5000)
            } catch {
                say("Warning: this replica would accept writes after a failover: \(error.text).")
                return nil
            }
        }
    }

    private func setting(_ name: String, of server: SourceConnection) throws -> String {
        guard let value = try server.call("CONFIG", "GET", name).elements.last?.bulkText else {
            throw Failure.failed("\(server.address) has no setting \(name)")
        }
        return value
    }

    /// Notes the present values in the record, unless an interrupted run has.
    private func plannedChanges(of server: SourceConnection) throws
        -> [(name: String, value: String, former: String)]
    {
        let wanted: [(name: String, value: String)]
        do {
            wanted =
                try setting(Self.lag.name, of: server) == "0"
                ? [Self.lag, Self.fence] : [Self.fence]
        } catch let error as Failure {
            throw Failure.failed(
                "\(error.text). Without CONFIG, stop its writers and use --no-fence")
        }
        return try wanted.map { name, value in
            let noted = record.settings.first { $0.server == server.address && $0.name == name }
            let former = try noted?.value ?? setting(name, of: server)
            if noted == nil {
                record.settings.append(.init(server: server.address, name: name, value: former))
            }
            return (name, value, former)
        }
    }

    /// The pause lasts about as long as the follower lags.
    private func catchUp(_ primaries: [Migration.Primary]) async throws {
        var lagNs = UInt64.max
        for _ in 0..<Self.catchUpsMax where lagNs > Self.lagNsGoal {
            let startNs = SystemClock.monotonicNs()
            let ends = try primaries.map { try $0.connection.info("replication") }
            for (primary, end) in zip(primaries, ends) {
                try await migration.waitForFollower(of: primary, toReach: end)
            }
            let (formerNs, nextNs) = (lagNs, SystemClock.monotonicNs() - startNs)
            lagNs = nextNs
            if lagNs >= formerNs { break }
        }
        guard lagNs < pauseNsMax else {
            throw Failure.failed(
                "the follower lags by \(lagNs / 1_000_000) ms and does not catch up: reduce the "
                    + "source's writes, or raise --pause-max")
        }
        guard try spool.isLocked(.follower) else {
            throw Failure.failed("'follow' is not running with the spool \(spool.directory)")
        }
        try migration.checkDeadline()
    }

    /// Throws if a server may have accepted a write after its last offset was read.
    private func confirmFence(since ends: [SourceInfo]?) throws {
        if let written = try writtenPrimary() {
            throw ends == nil
                ? Failure.failed("\(written) has taken writes since: run 'cutover' with --undo")
                : Self.stillWritten(written)
        }
        var isSame = true
        for (index, primary) in primaries.enumerated() {
            let (connection, info) = (
                primary.connection, try primary.connection.info("replication")
            )
            // Each primary knows first of the slots that it has taken or given up. Any other server
            // may hang, and prolong the pause.
            let current = try migration.source.discover(
                known: migration.state.shards, first: connection.address)
            let id = ends?[index].replicationID ?? primary.shard.replicationID
            isSame =
                try isSame && current.map(\.primary) == primaries.map(\.shard.primary)
                && current.map(\.slots) == migration.state.shards.map(\.slots)
                && info.primary == nil && (info.replicationID == id || scans && ends == nil)
                && !Source.isMigratingSlots(connection)
                && (!fences || setting(Self.fence.name, of: connection) == Self.fence.value)
        }
        guard isSame else {
            throw Failure.failed(
                "the source has failed over, restarted or been reconfigured during the cut-over"
                    + (ends == nil ? ": run 'cutover' with --undo" : ""))
        }
    }

    // MARK: Undoing

    private func unseal(_ target: Target) async throws {
        try spool.removeFiles { $0.hasSuffix(".hold") }
        for shard in migration.state.shards {
            _ = try await migration.retry { try await target.setSealed(false, shard: shard.number) }
        }
        await noteProgress(isUnfinished: true, in: target)
    }

    /// Tries every server before it throws.
    private func restoreSource() throws {
        var problems: [String] = []
        record.settings = record.settings.reversed().filter { setting in
            do {
                let server = try migration.source.connect(to: setting.server, timeoutMs: 10_000)
                guard try self.setting(setting.name, of: server) != setting.value else {
                    return false
                }
                try server.call("CONFIG", "SET", setting.name, setting.value)
                say("Restored \(setting.name) to \(setting.value) on \(setting.server).")
                return false
            } catch {
                problems.append("\(setting.name) of \(setting.server) (\(error.text))")
                return true
            }
        }
        try record.save(in: spool)
        guard problems.isEmpty else {
            throw Failure.failed("could not restore " + problems.joined(separator: ", "))
        }
    }

    private func undo(_ target: Target, after cause: any Error) async throws -> Never {
        migration.deadline = nil
        Migration.isInterrupted.store(false, ordering: .relaxed)
        guard FileSystem.exists(spool.path(CutoverRecord.fileName)) else {
            throw Failure.failed("\(cause.text). Nothing was changed")
        }
        do {
            record.stage = .fencing
            let restoring = Result { try restoreSource() }
            try await unseal(target)
            try restoring.get()
            try FileSystem.removeFile(spool.path(CutoverRecord.fileName))
        } catch {
            throw Failure.failed(
                "\(cause.text). Undoing the cut-over also failed (\(error.text)): run 'cutover' "
                    + "with --undo")
        }
        throw Failure.failed("\(cause.text). The cut-over was undone: the source accepts writes")
    }

    private func undoOnRequest() async throws {
        guard FileSystem.exists(spool.path(CutoverRecord.fileName)) else {
            return say("There is nothing to undo.")
        }
        // Until the cluster may have opened, the source does not have to wait for it.
        if record.stage == .fencing { try restoreSource() }
        if record.stage != .finished {
            do {
                try await unseal(Target(migration.options, migration.state))
                record.stage = .fencing
            } catch let error as ClientError where error.isNotFollower {
                if record.stage == .opening { record.stage = .finished }
            }
        }
        record.isUndone = record.stage == .finished
        try record.save(in: spool)
        try restoreSource()
        guard record.stage == .fencing else {
            return say(
                "The source accepts writes again. So does the cluster, which does not follow it.")
        }
        try FileSystem.removeFile(spool.path(CutoverRecord.fileName))
        say("The source accepts writes again.")
    }
}

extension Error {
    /// Without the name of a `Failure`'s case.
    var text: String {
        if case .failed(let reason) = self as? Failure { reason } else { "\(self)" }
    }
}
