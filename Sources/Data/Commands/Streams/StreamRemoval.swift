internal import MartletObjects
internal import MartletRESP

/// Collects the writes that remove entries of a stream, and the groups' references to them.
struct StreamRemoval {
    /// What happens to an entry that is pending in a group, or that a group has yet to read.
    enum Policy: Sendable {
        case keepReferences, deleteReferences, onlyAcknowledged

        init?(_ option: Keyword) {
            switch option {
            case "keepref": self = .keepReferences
            case "delref": self = .deleteReferences
            case "acked": self = .onlyAcknowledged
            default: return nil
            }
        }
    }

    /// Each entry is looked up in each group, on the event loop.
    private static let lookupsMax = 1 << 20

    var edits = StreamEdits()
    private(set) var greatestID = StreamID.zero
    private let stream: StreamView
    private let policy: Policy
    private let groups: [StreamGroupView]
    private var removed: Set<StreamID> = []

    /// - Parameter count: of the IDs that will be passed to `remove`.
    init(from stream: StreamView, _ policy: Policy, count: Int) throws(CommandFailure) {
        (self.stream, self.policy) = (stream, policy)
        groups = policy == .keepReferences ? [] : stream.groups()
        guard count * groups.count <= Self.lookupsMax else {
            throw CommandFailure(
                "ERR DELREF and ACKED take at most \(Self.lookupsMax / groups.count) entries of "
                    + "this stream at a time"
            )
        }
        for group in groups { try group.checkPending(count: count * groups.count) }
    }

    var count: Int { removed.count }

    /// Whether the policy lets the entry go.
    ///
    /// - Parameter acknowledger: a group in which this command acknowledges it.
    func mayRemove(_ id: StreamID, acknowledger: [UInt8]? = nil) -> Bool {
        policy != .onlyAcknowledged
            || groups.allSatisfy {
                id <= $0.state.lastDeliveredID
                    && ($0.state.name == acknowledger || $0.pendingEntry(id) == nil)
            }
    }

    /// Returns whether the entry existed.
    @discardableResult
    mutating func remove(_ id: StreamID) -> Bool {
        for group in groups where policy == .deleteReferences && group.pendingEntry(id) != nil {
            edits.removePending(id, from: group)
        }
        guard stream.contains(id), removed.insert(id).inserted else { return false }
        edits.removeEntry(id)
        greatestID = max(greatestID, id)
        return true
    }

    /// The write of a command that names its entries.
    var deletion: Mutation? {
        var (metadata, edits) = (stream.metadata, edits)
        metadata.maxDeletedID = max(metadata.maxDeletedID, greatestID)
        if count > 0 { edits.set(metadata) }
        return edits.mutation
    }
}
