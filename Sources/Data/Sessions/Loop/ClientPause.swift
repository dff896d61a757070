internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletRESP

/// One loop's part in `CLIENT PAUSE`: until when its clients' commands wait, and who waits.
/// Confined to its loop.
final class ClientPause {
    enum Kind: String, Sendable { case all, writes }

    static let durationMsMax: UInt64 = 24 * 3_600_000
    /// Covers the wait for earlier writes and the commit. A node that fails between the steps of
    /// its `CLIENT PAUSE` holds the others for no longer.
    private static let leaseMs: UInt64 = 15_000

    /// The writes of jobs and restores that are in flight.
    var ownWriteCount = 0
    /// The `WriteBarrier` holds writes in the same way, and the `TransactionJanitor` all commands.
    /// None ends another's pause.
    var holdsForBackup = false { didSet { resumeIfOver() } }
    var holdsForRecovery = false { didSet { resumeIfOver() } }

    private var deadlines = PauseDeadlines.lifted
    private var untilNs: UInt64 = 0
    private var kind = Kind.writes
    private var cancelTimer: (() -> Void)?
    /// The pauses that are being set up, by the client that has asked.
    private var leases: [Int64: (kind: Kind, cancelTimer: () -> Void)] = [:]
    private var waiting: [ClientSession] = []
    /// The sessions whose writes from before the pause may still be in flight.
    private var writers: [ClientSession] = []

    /// Whether a client has asked for it.
    var isRequested: Bool { untilNs > 0 || !leases.isEmpty }
    var isOn: Bool { isRequested || holdsForBackup || holdsForRecovery }

    /// Adopts the pause of the desk's topology.
    func follow(_ desk: ClientDesk) {
        let stored = desk.host.topology.pause
        guard stored != deadlines else { return }
        // A loop may skip the epoch that has lifted the previous pause.
        if exchange(&deadlines, with: stored).applying(stored) != stored || stored == .lifted {
            end()
        }
        let nowMs = desk.host.now.wallMs
        extend(.all, ms: stored.allMs - min(stored.allMs, nowMs), on: desk)
        extend(.writes, ms: stored.writesMs - min(stored.writesMs, nowMs), on: desk)
    }

    /// As in Redis, the longer time holds where one is set already, and the stricter kind.
    func extend(_ kind: Kind, ms: UInt64, on desk: ClientDesk) {
        guard ms > 0 else { return }
        noteWriters(on: desk)
        if kind == .all { self.kind = .all }
        let nowNs = desk.loop.now.monotonicNs
        untilNs = max(untilNs, nowNs + min(ms, Self.durationMsMax) * 1_000_000)
        // One for all: clients may ask for any number of pauses.
        cancelTimer?()
        cancelTimer = desk.loop.schedule(afterMs: (untilNs - nowNs) / 1_000_000 + 1) {
            [weak self] in
            self?.cancelTimer = nil
            self?.end()
        }
    }

    /// Holds commands until `endLease`, however short the pause that `client` has asked for.
    func beginLease(_ kind: Kind, for client: Int64, on desk: ClientDesk) {
        noteWriters(on: desk)
        let cancelTimer = desk.loop.schedule(afterMs: Self.leaseMs) { [weak self] in
            self?.leases[client] = nil
            self?.resumeIfOver()
        }
        leases.updateValue((kind, cancelTimer), forKey: client)?.cancelTimer()
    }

    func hasLease(for client: Int64) -> Bool { leases[client] != nil }

    func endLease(for client: Int64) {
        leases.removeValue(forKey: client)?.cancelTimer()
        resumeIfOver()
    }

    /// Whether the writes from before the pause have ended.
    ///
    /// - Parameter client: has asked for the pause, perhaps inside a block that writes.
    func isSettled(except client: Int64) -> Bool {
        writers.removeAll { !$0.hasWritesInFlight }
        return ownWriteCount == 0 && writers.allSatisfy { $0.info.id == client }
    }

    /// Whether a command has to wait. What ends the pause must not, nor the login before that.
    ///
    /// - Parameter hasWrites: whether an `EXEC` or a script may write.
    func holds(_ command: CommandID, hasWrites: Bool) -> Bool {
        guard isOn, ![.clientUnpause, .auth, .hello].contains(command) else { return false }
        return kind == .all || holdsForRecovery || leases.values.contains { $0.kind == .all }
            || command.mayWrite(runningWrites: hasWrites)
    }

    func add(_ session: ClientSession) { waiting.append(session) }

    func remove(_ session: ClientSession) { waiting.removeAll { $0 === session } }

    /// Ends the wait of each command. A draining node then refuses it.
    func releaseWaiting() {
        for session in exchange(&waiting, with: []) { session.endPause() }
    }

    private func noteWriters(on desk: ClientDesk) {
        guard !isRequested else { return }
        writers = (desk.sessions.all + desk.sessions.lingering).filter(\.hasWritesInFlight)
    }

    private func end() {
        cancelTimer.take()?()
        (untilNs, kind) = (0, .writes)
        resumeIfOver()
    }

    private func resumeIfOver() {
        if !isRequested { writers = [] }
        if !isOn { releaseWaiting() }
    }
}

extension CommandID {
    /// - Parameter runningWrites: whether what an `EXEC` or a script runs may write.
    fileprivate func mayWrite(runningWrites: Bool) -> Bool {
        let flags = CommandTable.spec(self).flags
        return runningWrites && (self == .exec || runsScript) || publishes || flags.contains(.write)
    }
}

extension ClientSession {
    /// Whether a command that is past the pause may still write.
    fileprivate var hasWritesInFlight: Bool {
        guard !state.isGone else { return hasOrphans }
        var commands = Array(pending.unanswered.dropLast(blocked?.isIdle == true ? 1 : 0))
        if case .awaitingReplies(let id, _) = state { commands.append(id) }
        return transaction.execution != nil
            || commands.contains { $0?.mayWrite(runningWrites: true) == true }
    }
}
