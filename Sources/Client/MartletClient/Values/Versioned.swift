/// All that is known of a key: the values that nobody has replaced yet, and what has been seen.
///
/// Usually there is one value. Writers that did not know of each other leave one each: *siblings*.
/// Whoever writes with the context of a read replaces what that read has shown, and nothing else.
public struct Versioned<Value: StoredValue>: Sendable {
    /// The siblings, in no particular order; empty when there is nothing under the key.
    public let values: [Value]
    public let context: CausalContext
}

extension Versioned: Equatable where Value: Equatable {}

/// What a reader has seen of a key. It means something to nodes only, and goes with that key alone.
///
/// It may be kept, and given to another process.
public struct CausalContext: Sendable, Hashable {
    public let bytes: [UInt8]

    /// One that was kept.
    public init(bytes: [UInt8]) { self.bytes = bytes }

    /// Nothing was seen: what is written stands beside whatever is there.
    public static let nothing = CausalContext(bytes: [])
}
