internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRESP
internal import MartletRecords

/// This node's copy of a key that a write command has left as it was, and that command's reply.
struct UnchangedCopy {
    let object: Object
    /// Until the copy counts towards a quorum.
    let hold: Hold
    let reply: Reply
    let deadlineNs: UInt64
}

/// Writes on their way to other regions.
///
/// The coordinator keeps the hints of remote replicas itself. A fallback node's would count towards
/// the local quorum, which the other local primaries could then contradict.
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
    private var waiting: [UInt64] = []
    /// The size of all records.
    private(set) var bytes = 0
    /// Commands whose reply waits for other regions.
    private(set) var commandCount = 0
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
    private var all: [(id: UInt64, entry: Entry)] {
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
    private mutating func unusedID() -> UInt64 {
        lastSerial += 1
        return FlightKind.write.unusedID(lastSerial)
    }

    private mutating func insert(_ entry: Entry, id: UInt64) {
        bytes += entry.record.count
        if entry.wait != nil { waiting.append(id) }
        if !entry.pending.isEmpty { order.append(id) }
        invariant(entries.updateValue(entry, forKey: id) == nil, "a write was sent twice")
    }

    /// Changes an entry, and removes it if that leaves nothing to wait for.
    @discardableResult
    private mutating func update<Result>(_ id: UInt64, _ change: (inout Entry) -> Result) -> Result?
    {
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

    // MARK: Sending

    /// Sends the write of a round that has just started. Returns whether a replica got a hint.
    mutating func send(
        _ round: WriteRound, as id: UInt64, after hold: Hold,
        _ notices: inout Outbox<CoordinationNotice>,
        _ context: inout ShardContext
    ) -> Bool {
        guard let remote = round.replicas.remote else {
            fatalError("a write in one region was sent to others")
        }
        var quorum = round.regionQuorum
        if injected(.answersEachLocally) { quorum = nil }
        var entry = Entry(
            key: round.key, record: round.record, replicas: round.replicas,
            sentNs: context.now.monotonicNs, pending: [])
        let message = round.message(id: id, timeoutMs: Self.timeoutMs)
        for node in remote.nodes {
            // While a reply waits for it, a write is bounded by the commands in flight.
            guard hasRoom(context) || quorum != nil, context.routing.canReach(node) else {
                entry.keepHint(for: node, &notices, &context)
                continue
            }
            entry.pending.append(node)
            context.send(message, to: node, about: round.replicas, after: hold)
        }
        if let quorum {
            let nodes = round.replicas.nodes[..<round.replicas.holders] + remote.nodes
            entry.wait = Wait(
                quorum: quorum, outcome: .unknown, deadlineNs: round.deadlineNs,
                failureSubject: round.failureSubject, silenceMs: round.silenceMs, message: message,
                pending: nodes.filter { context.expects($0, forMs: round.silenceMs) },
                silent: nodes.filter { context.awaits($0, forMs: round.silenceMs) })
        }
        if quorum != nil || !entry.pending.isEmpty { insert(entry, id: id) }
        return entry.pending.count < remote.nodes.count
    }

    /// Replies to a write command that has changed nothing, once the regions have what it has seen.
    ///
    /// That may be a write which only this region has, such as the client's own first attempt. So
    /// the object is sent as it is, under no new dot. A replica that misses it needs no hint.
    @inline(never)
    mutating func confirm(
        _ copy: UnchangedCopy, to request: Request, _ replicas: ReplicaSet,
        _ replies: inout Replies,
        _ context: inout ShardContext
    ) {
        var remote = replicas.remote
        if injected(.skipsRegionsIfUnchanged) { remote = nil }
        let own = context.routing.node
        guard let remote, let quorum = request.regionQuorum(in: replicas),
            remote.shortfall(of: quorum, counting: { $0 == own }) != nil
        else { return replies.respond(to: request.origin, copy.reply, after: copy.hold, &context) }
        // A driver would take a refusal to mean that its commit record does not exist.
        let outcome: ErrorOutcome = request.operation.isDecision ? .unknown : .notDone
        if let missing = context.routing.regionShortfall(of: replicas, quorum) {
            return replies.rejectForQuorum(
                request.origin, CoordinationError.noRegionQuorum(missing, outcome), &context)
        }
        let record = Self.record(confirming: copy.object, context)
        guard !copy.object.isCorrupt else {
            return replies.rejectForQuorum(request.origin, CoordinationError.unreadable, &context)
        }
        let (id, nowNs) = (unusedID(), context.now.monotonicNs)
        let asked = remote.members(of: quorum).filter { $0 != own && context.routing.canReach($0) }
        let deadlineNs = context.atLeastATick(copy.deadlineNs)
        // A full disk must not fail a command that adds nothing.
        let message = PeerMessage.write(
            id: id, key: PeerKey(request.key), wantsDurability: request.consistency.dw > 0,
            record: record, patienceMs: context.remainingMs(until: deadlineNs),
            usesReserve: remote.shortfall(of: quorum) { !context.fullPeers.low.contains($0) } != nil
        )
        let wait = Wait(
            quorum: quorum, outcome: outcome, deadlineNs: deadlineNs, failureSubject: nil,
            silenceMs: request.consistency.silenceMs, message: message, pending: asked,
            stored: [own],
            recipients: .init(origin: request.origin, reply: copy.reply, arrivedNs: nowNs))
        for node in asked { context.send(message, to: node, about: replicas, after: copy.hold) }
        insert(
            Entry(
                key: request.key, record: record, replicas: replicas, sentNs: nowNs, pending: [],
                wait: wait), id: id)
        commandCount += 1
    }

    /// For a large collection it is an empty patch. A replica that lacks its base fetches that.
    private static func record(confirming object: Object, _ context: borrowing ShardContext)
        -> [UInt8]
    {
        guard !ReplicaStore.isCheapToSend(object, context),
            let none = CellChanges(from: Object(), to: Object())
        else { return object.encoded() }
        return ObjectPatch.encode(outline: object.outline(), base: object.context, none)
    }

    private func hasRoom(_ context: borrowing ShardContext) -> Bool {
        count < context.settings.lingeringMax && bytes <= context.settings.writeBytesMax / 4
    }

    // MARK: Waiting

    /// A replica has stored the write, or has failed. Returns whether it is a remote one.
    @inline(never)
    mutating func note(
        _ id: UInt64, isStored: Bool, by node: NodeNumber,
        _ notices: inout Outbox<CoordinationNotice>,
        _ replies: inout Replies, _ context: inout ShardContext
    ) -> Bool {
        if !isStored, let entry = entries[id], entry.pending.contains(node) {
            entry.keepHint(for: node, &notices, &context)
        }
        let isSilent = !isStored && context.awaits(node, forMs: entries[id]?.wait?.silenceMs ?? 0)
        let found = update(id) { entry in
            entry.pending.removeAll { $0 == node }
            entry.wait?.silent.removeAll { $0 == node }
            if isSilent, entry.wait?.pending.contains(node) == true {
                entry.wait?.silent.append(node)
            } else if let index = entry.wait?.pending.firstIndex(of: node) {
                entry.wait?.pending.remove(at: index)
                if isStored { entry.wait?.stored.append(node) }
            }
            return (entry.wait != nil, entry.replicas.remote?.nodes.contains(node) == true)
        }
        guard let (isAwaited, isRemote) = found else { return false }
        if isAwaited { review(id, &notices, &replies, &context) }
        return isRemote
    }

    /// The round has been decided. Returns whether the reply is now up to the other regions.
    @inline(never)
    mutating func takeReply(
        of id: UInt64, to recipients: WriteRound.Recipients, isAcknowledged: Bool,
        _ notices: inout Outbox<CoordinationNotice>, _ replies: inout Replies,
        _ context: inout ShardContext
    ) -> Bool {
        guard entries[id]?.wait != nil else { return false }
        guard isAcknowledged else {
            endWait(id, &notices, &context)
            return false
        }
        update(id) { $0.wait?.recipients = recipients }
        commandCount += 1 + recipients.attached.count
        review(id, &notices, &replies, &context)
        return true
    }

    /// Replies if the regions have their quorum, or cannot get it any more.
    private mutating func review(
        _ id: UInt64, _ notices: inout Outbox<CoordinationNotice>, _ replies: inout Replies,
        _ context: inout ShardContext
    ) {
        guard let entry = entries[id], let wait = entry.wait, let recipients = wait.recipients,
            let remote = entry.replicas.remote
        else { return }
        let missing = remote.shortfall(of: wait.quorum, counting: wait.stored.contains)
        if missing != nil, context.now.monotonicNs < wait.deadlineNs,
            remote.shortfall(of: wait.quorum, counting: (wait.stored + wait.pending).contains)
                == nil
        {
            return
        }
        endWait(id, &notices, &context)
        commandCount -= 1 + recipients.attached.count
        guard let missing else { return replies.acknowledge(recipients, &context) }
        if let subject = wait.failureSubject {
            replies.failedWrites.noteFailure(of: subject, nowNs: context.now.monotonicNs)
        }
        let error = CoordinationError.noRegionQuorum(missing, wait.outcome)
        for origin in recipients.origins { replies.rejectForQuorum(origin, error, &context) }
    }

    /// No reply waits for the write any more, so the bounds of all other remote writes apply.
    private mutating func endWait(
        _ id: UInt64, _ notices: inout Outbox<CoordinationNotice>, _ context: inout ShardContext
    ) {
        guard let entry = entries[id] else { fatalError("a wait has outlived its write") }
        let hasRoom = hasRoom(context)
        for node in entry.pending where !hasRoom { entry.keepHint(for: node, &notices, &context) }
        update(id) { entry in
            entry.wait = nil
            if !hasRoom { entry.pending = [] }
        }
    }

    /// Times out waits, and turns the oldest writes into hints if they cannot be acknowledged. A
    /// reply goes on waiting until its own deadline.
    mutating func tick(
        _ notices: inout Outbox<CoordinationNotice>, _ replies: inout Replies,
        _ context: inout ShardContext
    ) {
        guard !isEmpty || !waiting.isEmpty else { return }
        let nowNs = context.now.monotonicNs
        for id in exchange(&waiting, with: []) {
            guard let entry = entries[id], let wait = entry.wait else { continue }
            for node in wait.silent where context.routing.canReach(node) {
                update(id) { $0.wait?.silent.removeAll { $0 == node } }
                context.send(
                    wait.message, to: node, about: entry.replicas,
                    after: context.batches.holdForStores)
            }
            for node in wait.pending
            where node != context.routing.node && !context.routing.canReach(node) {
                _ = note(id, isStored: false, by: node, &notices, &replies, &context)
            }
            if nowNs >= wait.deadlineNs { review(id, &notices, &replies, &context) }
            if entries[id]?.wait != nil { waiting.append(id) }
        }
        for _ in 0..<max(1, context.settings.endingsMax / 2) {
            guard let id = oldestID, let entry = entries[id] else { return }
            let isLate = nowNs >= entry.sentNs + UInt64(Self.timeoutMs) * 1_000_000
            guard isLate || !entry.pending.contains(where: context.routing.canReach) else { return }
            for node in entry.pending {
                if isLate { context.noteTimeout(of: node) }
                entry.keepHint(for: node, &notices, &context)
            }
            update(id) { $0.pending = [] }
        }
    }

    /// Ends the waits that a topology change concerns. After a flush nothing is left to deliver.
    mutating func interrupt(
        _ change: Routing.Change, _ notices: inout Outbox<CoordinationNotice>,
        _ replies: inout Replies,
        _ context: inout ShardContext
    ) {
        for (id, entry) in all where change.concerns(entry.replicas) {
            if let recipients = entry.wait?.recipients {
                commandCount -= 1 + recipients.attached.count
                for origin in recipients.origins {
                    replies.respond(to: origin, CoordinationError.abandoned, &context)
                }
            }
            if change.isFlush {
                update(id) { ($0.wait, $0.pending) = (nil, []) }
            } else if entry.wait != nil {
                endWait(id, &notices, &context)
            }
        }
    }
}

extension RemoteWrites.Entry {
    fileprivate func keepHint(
        for node: NodeNumber, _ notices: inout Outbox<CoordinationNotice>,
        _ context: inout ShardContext
    ) {
        guard !context.routing.isLost(node) else { return }
        notices.post(.hint(of: key, record: record, for: node), &context)
    }
}
