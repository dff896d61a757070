internal import MartletCommands
internal import MartletRESP

/// `CLIENT PAUSE`: until when clients' commands wait, and who waits.
///
/// It holds for this node: others go on. Confined to its loop.
final class ClientPause {
    enum Kind: Sendable { case all, writes }

    private(set) var untilNs: UInt64 = 0
    private var kind = Kind.writes
    private var waiting: [ClientSession] = []

    /// The `WriteBarrier` holds writes in the same way, and neither ends the other's pause.
    var holdsForBackup = false { didSet { resumeIfOver() } }

    var isOn: Bool { untilNs > 0 || holdsForBackup }

    /// As in Redis, the longer time holds where one is set already, and the stricter kind.
    func begin(_ kind: Kind, untilNs: UInt64) {
        self.kind = isOn && self.kind == .all ? .all : kind
        self.untilNs = max(self.untilNs, untilNs)
    }

    /// Whether a command has to wait. What ends the pause must not.
    ///
    /// - Parameter hasWrites: whether an `EXEC` or a script may write.
    func holds(_ command: CommandID, hasWrites: Bool) -> Bool {
        guard isOn, command != .clientUnpause else { return false }
        return kind == .all || hasWrites && (command == .exec || command.runsScript)
            || command.publishes || CommandTable.spec(command).flags.contains(.write)
    }

    func add(_ session: ClientSession) { waiting.append(session) }

    func remove(_ session: ClientSession) { waiting.removeAll { $0 === session } }

    /// Lets everybody go on.
    func end() {
        (untilNs, kind) = (0, .writes)
        resumeIfOver()
    }

    private func resumeIfOver() {
        guard !isOn else { return }
        let due = waiting
        waiting = []
        for session in due { session.endPause() }
    }
}
