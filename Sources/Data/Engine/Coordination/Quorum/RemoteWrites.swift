internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletRESP
internal import MartletRecords

/// Writes on their way to other regions.
///
/// A write's `WriteRound` ends at local latency. Its entry here has the same ID, and lives until
/// every remote replica has acknowledged it or has been given a hint. Only a `RegionQuorum` makes
/// the client wait for it.
struct RemoteWrites: Sendable {
    /// A reply that waits for other regions.
    struct Wait: Sendable {
        let quorum: RegionQuorum
        /// Of the command, if it fails.
        let outcome: ErrorOutcome
        let deadlineNs: UInt64
        /// See `WriteRound.failureSubject`.
        let failureSubject: UInt64?
        /// See `Consistency.silenceMs`.
        let silenceMs: UInt32
        /// For the nodes in `silent`, once they are back.
        let message: PeerMessage
        /// The holders, local and remote, that have not responded, and those that have stored it.
        var pending: [NodeNumber]
        var stored: [NodeNumber] = []
        /// Those of `pending` that have been unreachable since it was sent.
        var silent: [NodeNumber] = []
        /// Set once the local quorum is reached.
        var recipients: WriteRound.Recipients?
    }

    struct Entry: Sendable {
        let key: ObjectKey
        let record: [UInt8]
        let replicas: ReplicaSet
        let sentNs: UInt64
        /// The remote replicas that have not responded.
        var pending: [NodeNumber]
        var wait: Wait?
    }

    /// Many times any round trip. A replica that is slower gets its writes as hints.
    static let timeoutMs: UInt32 = 4000

    /// By the ID of the write's round. Iterated only through `all`.
    private var entries: [UInt64: Entry] = [:]
    /// The IDs of undelivered writes in the order of sending. The first has `pending` replicas;
    /// later ones may have none left.
    private var order = FIFO<UInt64>()
    /// The IDs of the entries that have a `wait`; some may have lost it since.
    var waiting: [UInt64] = []
    /// The size of all records.
    private(set) var bytes = 0
    /// Commands whose reply waits for other regions.
    var commandCount = 0
    private var lastSerial: UInt64 = 0

    @inline(__always) var isEmpty: Bool { entries.isEmpty }
    /// Of undelivered writes. Includes those that have ended behind an older one, so that it bounds
    /// the memory.
    var count: Int { order.count }
    var oldestID: UInt64? { order.first }

    /// The oldest topology under which a write still waits for other regions.
    var oldestEpoch: UInt64 {
        waiting.reduce(.max) { epoch, id in
            guard let entry = entries[id], entry.wait != nil else { return epoch }
            return min(epoch, entry.replicas.view.epoch)
        }
    }

    /// When the oldest entry was sent; nil if there is none.
    var oldestSentNs: UInt64? {
        (waiting + [oldestID].compactMap(\.self)).compactMap { entries[$0]?.sentNs }.min()
    }

    /// In the order of sending. Visits every entry.
    var all: [(id: UInt64, entry: Entry)] {
        entries.sorted { ($0.value.sentNs, $0.key) < ($1.value.sentNs, $1.key) }.map { ($0, $1) }
    }

    /// Those that have `pending` replicas. Unlike `all`, it needs no sort.
    var undelivered: [Entry] {
        var (ids, found) = (order, [Entry]())
        while let id = ids.popFirst() {
            if let entry = entries[id], !entry.pending.isEmpty { found.append(entry) }
        }
        return found
    }

    subscript(id: UInt64) -> Entry? { entries[id] }

    /// The ID for an entry that has no round.
    mutating func unusedID() -> UInt64 {
        lastSerial += 1
        return FlightKind.write.unusedID(lastSerial)
    }

    mutating func insert(_ entry: Entry, id: UInt64) {
        bytes += entry.record.count
        if entry.wait != nil { waiting.append(id) }
        if !entry.pending.isEmpty { order.append(id) }
        invariant(entries.updateValue(entry, forKey: id) == nil, "a write was sent twice")
    }

    /// Changes an entry, and removes it if that leaves nothing to wait for.
    @discardableResult
    mutating func update<Result>(_ id: UInt64, _ change: (inout Entry) -> Result) -> Result? {
        guard let index = entries.index(forKey: id) else { return nil }
        let result = change(&entries.values[index])
        guard entries.values[index].pending.isEmpty else { return result }
        if entries.values[index].wait == nil {
            bytes -= entries.remove(at: index).value.record.count
        }
        while let first = order.first, entries[first]?.pending.isEmpty ?? true {
            _ = order.popFirst()
        }
        return result
    }
}
