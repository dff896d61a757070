#if MARTLET_SEEN_LOCKS

    internal import Glibc

    /// Takes the place of the library's `Mutex` in builds under ThreadSanitizer, which sees nothing
    /// of that one: all that lies behind it would be races.
    ///
    /// Each module that has locks has this file, by a link: what a module declares goes before what
    /// it imports. See `tools/sanitize`.
    @safe final class Mutex<Value>: @unchecked Sendable {
        private let lock: UnsafeMutablePointer<pthread_mutex_t>
        private var value: Value

        init(_ value: consuming sending Value) {
            self.value = value
            unsafe lock = .allocate(capacity: 1)
            _ = unsafe pthread_mutex_init(lock, nil)
        }

        deinit {
            _ = unsafe pthread_mutex_destroy(lock)
            unsafe lock.deallocate()
        }

        func withLock<Result, Failure: Error>(
            _ body: (inout Value) throws(Failure) -> Result
        ) throws(Failure) -> Result {
            _ = unsafe pthread_mutex_lock(lock)
            defer { _ = unsafe pthread_mutex_unlock(lock) }
            return try body(&value)
        }
    }

#endif
