internal import MartletRESP
internal import Synchronization

/// Carries commands over the network: a thread with all sockets, to which callers leave messages.
///
/// No caller's thread ever blocks. The thread ends once this is closed, or nobody refers to it.
final class SocketCarrier: Carrier {
    private let inbox: Inbox
    private let board: Board

    /// Where the thread leaves what others may look at.
    final class Board: Sendable {
        let slots = Mutex<SlotTable?>(nil)
    }

    init(
        _ settings: Switchboard.Settings, _ observer: (any ClientObserver)?,
        _ transport: TransportMaker?
    ) throws(Problem) {
        let inbox = try Inbox()
        let board = Board()
        self.inbox = inbox
        self.board = board
        try startThread { NetworkLoop(settings, inbox, board, observer, transport).run() }
    }

    deinit { inbox.post(.close(nil)) }

    var slots: SlotTable? { board.slots.withLock { $0 } }

    func carry(
        _ command: Command, within timeout: Duration
    ) async throws(ClientError) -> MartletRESP.Reply {
        guard !Task.isCancelled else {
            throw ClientError(.cancelled, "the task was cancelled before the call", .notDone)
        }
        let id = inbox.newCall()
        let deadlineNs = monotonicNs() + timeout.clampedNs
        let result = await withTaskCancellationHandler {
            await withCheckedContinuation { answer in
                inbox.post(.call(id, command, deadlineNs: deadlineNs, answer))
                // Whoever cancelled before that line found nothing to cancel.
                if Task.isCancelled { inbox.post(.cancel(id)) }
            }
        } onCancel: {
            inbox.post(.cancel(id))
        }
        return try result.get()
    }

    func release(_ lease: Lease.ID) { inbox.post(.release(lease)) }

    func setHello(_ hello: [UInt8]) { inbox.post(.hello(hello)) }

    func close() async {
        await withCheckedContinuation { inbox.post(.close($0)) }
    }
}

extension Lease {
    private static let count = Atomic<UInt64>(0)

    /// A new lease.
    init(_ role: Role, consistency: [[UInt8]] = []) {
        let id = ID(rawValue: Self.count.add(1, ordering: .relaxed).newValue)
        self.init(id: id, role: role, consistency: consistency)
    }
}

extension Duration {
    /// A year.
    static let longestCall = Duration.seconds(31_536_000)

    /// Between 1 ms and `longestCall`, in nanoseconds.
    var clampedNs: UInt64 {
        let bounded = min(max(self, .milliseconds(1)), .longestCall)
        let (seconds, attoseconds) = bounded.components
        return UInt64(seconds) * 1_000_000_000 + UInt64(attoseconds / 1_000_000_000)
    }
}
