internal import Synchronization

/// A value that several threads share. Workers read snapshots of a shard's collections, so the
/// page cache has a lock. No result depends on who gets it first.
package final class Locked<Value: Sendable>: Sendable {
    private let value: Mutex<Value>

    package init(_ value: Value) { self.value = Mutex(value) }

    package func update<Result: Sendable>(_ body: (inout Value) -> Result) -> Result {
        value.withLock { body(&$0) }
    }
}
