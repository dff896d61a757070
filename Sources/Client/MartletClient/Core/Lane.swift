/// The kind of connection that carries a command.
///
/// A node closes a connection whose unsent replies exceed `client-output-limit`, and a client
/// cannot know a reply's size in advance. That costs a read a retry but leaves a write's outcome
/// unknown, so plain writes never share a connection with commands that return values.
enum Lane: Int, Sendable, CaseIterable {
    /// Writes with small replies. Its connections also tell whether a node is up.
    case main
    case reads
    /// Writes that return values, such as `GETDEL`. Connected at the first use.
    case mixed
    /// One connection for each `Lease`.
    case exclusive
}

/// The exclusive use of a connection: for `WATCH`, `MULTI`, and commands whose reply may be large
/// enough to close it.
struct Lease: Sendable {
    struct ID: Hashable, Sendable { let rawValue: UInt64 }

    /// A command's place among those of its lease.
    enum Role: Sendable {
        /// Acquires a connection, and releases it with the answer.
        case only
        /// Acquires a connection, which is held until `Switchboard.Event.released`.
        case first
        /// Depends on the connection's state, so it fails if the connection was lost.
        case later
    }

    let id: ID
    var role: Role
    /// Arguments of `CONSISTENCY` for the connection, since `MULTI` does not allow `DCALL`.
    var consistency: [[UInt8]] = []
    /// For a blocking command or a subscription: silence says nothing about the node, and the
    /// connection does not count against the limit on exclusive ones.
    var isLongLived = false
}
