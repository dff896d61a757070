import MartletClient
import Synchronization

/// Counts calls by their commands, as an adapter for a library of metrics would.
final class CallCounter: ClientObserver {
    private let counts = Mutex<[String: Int]>([:])

    subscript(command: String) -> Int { counts.withLock { $0[command] ?? 0 } }

    func callEnded(_: Void, _ command: String, after duration: Duration, error: ClientError?) {
        counts.withLock { $0[command, default: 0] += 1 }
    }
}
