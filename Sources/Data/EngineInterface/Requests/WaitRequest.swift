public import MartletCommands
public import MartletRecords

/// What a blocked client's session tells the shard of one of its keys.
public struct WaitRequest: Sendable {
    public enum Step: Sendable {
        case join(BlockingWait.Want)
        /// The client has had its turn and found nothing.
        case pass
        case leave
    }

    public let step: Step
    /// Unique among the blocked commands of this node.
    public let waiter: UInt64
    public let key: ObjectKey

    public init(_ step: Step, waiter: UInt64, key: ObjectKey) {
        self.step = step
        self.waiter = waiter
        self.key = key
    }
}

/// What the shard tells that session.
public struct WaitNotice: Sendable {
    public enum Kind: Sendable, Equatable {
        /// The one response to `join`, which precedes any turn.
        case joined(mayTry: Bool)
        /// Try the key, and then pass or leave.
        case turn
    }

    public let kind: Kind
    public let waiter: UInt64
    public let key: ObjectKey

    package init(kind: Kind, waiter: UInt64, key: ObjectKey) {
        (self.kind, self.waiter, self.key) = (kind, waiter, key)
    }
}
