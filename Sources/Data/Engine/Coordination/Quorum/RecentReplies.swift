internal import MartletEssentials
internal import MartletPlacement
internal import MartletRecords

/// The commands that were answered while writes were in flight.
///
/// A flush or a topology change makes the commands of a write round run again. One that a later
/// command of its connection and key has overtaken must fail instead, or they would take effect out
/// of order. That is rare, so noting a reply costs one append, and only the question is expensive.
struct RecentReplies: Sendable {
    /// A connection and a key.
    private struct Subject: Hashable {
        let source: RequestSource
        let position: Position
    }

    private static let countMax = 8192

    private var entries = FIFO<(subject: Subject, sequence: UInt64)>()
    /// The highest sequence number that has left `entries`.
    private var forgotten: UInt64 = 0

    @inline(__always)
    mutating func note(to origin: Request.Origin, on position: Position, sequence: UInt64) {
        entries.append((Subject(source: origin.source, position: position), sequence))
        guard entries.count > Self.countMax, let oldest = entries.popFirst() else { return }
        forgotten = max(forgotten, oldest.sequence)
    }

    @inline(__always)
    mutating func note(to command: borrowing PendingCommand) {
        note(
            to: command.request.origin, on: command.request.key.position, sequence: command.sequence
        )
    }

    /// For each command, whether a later one of its connection and key may have been answered.
    func overtake(_ commands: [PendingCommand]) -> [Bool] {
        var (rest, latest) = (entries, [Subject: UInt64]())
        while let (subject, sequence) = rest.popFirst() {
            latest[subject] = max(sequence, latest[subject] ?? 0)
        }
        return commands.map { command in
            let position = command.request.key.position
            let own = latest[Subject(source: command.request.origin.source, position: position)]

            return max(forgotten, own ?? 0) > command.sequence
        }
    }
}
