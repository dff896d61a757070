internal import MartletEssentials

/// What a leader knows of another node's log.
///
/// Invariant: `match < next`.
struct Follower: Sendable {
    enum Mode: Equatable {
        /// Where the logs agree is not known: one message at a time, without entries.
        case probing(isWaiting: Bool)
        /// The logs agree: messages follow each other without waiting, up to a bound.
        case streaming
        /// It lacks entries that are no longer in the leader's log.
        case restoring(snapshot: UInt64, offset: Int, sentNs: UInt64)
    }

    let node: NodeNumber
    /// Its log is the leader's up to here, durably.
    var match: UInt64 = 0
    /// The next entry to send.
    var next: UInt64
    var mode = Mode.probing(isWaiting: false)
    /// The last indices of messages that it has not confirmed.
    var inFlight: [UInt64] = []
    var heartbeatNs: UInt64 = 0
    /// Here while the node may lack what it has once confirmed: see `LogVerification`.
    var doubt: PendingVerification?
    /// Whether what it confirms counts.
    var isSure: Bool { doubt == nil }

    struct PendingVerification {
        /// The node's question that was answered by an entry; nil before there was one.
        let inquiry: UInt64?
        /// Entries from here on were made after the node has forgotten what it has.
        let firstIndex: UInt64
    }

    /// The node has no entry at `previousIndex`. Returns whether it is to be probed again.
    mutating func noteMismatch(_ previousIndex: UInt64, hint: UInt64) -> Bool {
        guard previousIndex > match, previousIndex < next else { return false }
        switch mode {
        case .restoring: return false
        case .probing:
            // An answer to an earlier probe says nothing about this one.
            guard previousIndex == next - 1 else { return false }
        case .streaming: break
        }
        next = max(match, min(hint, previousIndex - 1)) + 1
        mode = .probing(isWaiting: false)
        inFlight = []
        return true
    }

    /// The node lacks entries that it had confirmed.
    mutating func noteForgotten(_ previousIndex: UInt64, hint: UInt64) {
        guard previousIndex > 0, previousIndex <= match else { return }
        match = min(hint, previousIndex - 1)
        next = previousIndex + 1
        mode = .probing(isWaiting: true)
        inFlight = []
    }
}
