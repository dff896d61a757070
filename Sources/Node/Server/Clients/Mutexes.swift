internal import MartletSessions
internal import Synchronization

/// The locks of the state that sessions share between loops.
struct Mutexes: LockProvider {
    private final class Box<Value: Sendable>: Protected {
        private let mutex: Mutex<Value>

        init(_ value: Value) { mutex = Mutex(value) }

        func withLock<Result: Sendable, Failure: Error>(
            _ body: (inout Value) throws(Failure) -> Result
        ) throws(Failure) -> Result {
            try mutex.withLock { value throws(Failure) in try body(&value) }
        }
    }

    func protect<Value: Sendable>(_ value: Value) -> any Protected<Value> { Box(value) }
}
