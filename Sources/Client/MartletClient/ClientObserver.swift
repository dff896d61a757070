/// Hears what a client does: see <doc:Observing>. Keys and values are never told.
public protocol ClientObserver: Sendable {
    /// What it keeps of a call until its end: a span of a trace, say.
    associatedtype Call: Sendable = Void

    /// A command is about to be sent. On the caller's task, so its task-local values are there.
    ///
    /// - Parameter command: its name, such as `GET`.
    func callBegan(_ command: String) -> Call

    /// It has its answer, after all attempts; once for each `callBegan`, on the same task.
    func callEnded(_ call: Call, _ command: String, after duration: Duration, error: ClientError?)

    /// On the thread that has the client's sockets: all calls wait for it.
    func eventHappened(_ event: ClientEvent)
}

extension ClientObserver {
    public func eventHappened(_ event: ClientEvent) {}
}

extension ClientObserver where Call == Void {
    public func callBegan(_ command: String) {}
}

/// What a client sees to by itself. Nodes are named as `host:port`.
public enum ClientEvent: Sendable, Hashable {
    case connected(node: String)
    /// Told once, however many attempts fail after it.
    case disconnected(node: String, ClientError)
    /// The node is avoided for a while: it has failed several calls in a row, the last one so.
    case ejected(node: String, ClientError)
    /// Other nodes hold some keys from now on; these are all that hold any.
    case ringChanged(nodes: [String])
    /// A command is sent again.
    case repeated(after: ClientError)
    /// A read, or a write with a token, is late, and another node is asked, too.
    case hedged

    /// The raw values are those of swift-log's `Logger.Level`.
    public enum Level: String, Sendable { case debug, info, warning }

    public var level: Level {
        switch self {
        case .repeated, .hedged: .debug
        case .connected, .ringChanged: .info
        case .disconnected, .ejected: .warning
        }
    }

    /// One word that stays the same: a log's message, or a counter's label.
    public var label: String {
        switch self {
        case .connected: "connected"
        case .disconnected: "disconnected"
        case .ejected: "ejected"
        case .ringChanged: "ring_changed"
        case .repeated: "repeated"
        case .hedged: "hedged"
        }
    }

    /// Names with few values each: a log's metadata, or a counter's dimensions.
    public var dimensions: [(String, String)] {
        switch self {
        case .connected(let node): [("node", node)]
        case .disconnected(let node, let error), .ejected(let node, let error):
            [("node", node), ("code", error.code.rawValue)]
        case .repeated(let error): [("code", error.code.rawValue)]
        case .ringChanged, .hedged: []
        }
    }
}
