internal import MartletCommands
internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Events that wait until their key's object is in memory, by key, in their order of arrival.
///
/// One load a key is under way at a time, however many wait for it. An event waits no longer than
/// somebody waits for its outcome: a disk that hangs must not fill the memory.
///
/// A request carries what is left of its sender's patience, and a replica counts it from the
/// request's arrival. What comes to its turn later is dropped and answered with `late`, which to
/// the coordinator is one more replica that has not done it. That saves the work where it is
/// scarce: a replica behind its disk would else serve only requests that have timed out already.
///
/// A late write is applied all the same when its object is in memory, since the costly part is
/// done then and the replicas are equal sooner. Otherwise it is dropped as a whole, and safely: its
/// coordinator has counted this replica as failed, so the write is there as a hint, or comes by a
/// repair.
///
/// Hints are wanted however late they come, so they carry no patience. A coordinator that gives up
/// on a fallback keeps the hint itself, but one that the fallback has taken meanwhile is a second
/// copy, and brings its target the write even if the coordinator does not come back. A chunk that
/// is handed over late is merged all the same: its holder offers it again, and then has less to
/// offer.
struct ParkedEvents: Sendable {
    enum Event: Sendable {
        case request(Request)
        /// - Parameter overwriter: whoever wants to know what the write leaves beside it.
        case write(
            LinkID, id: UInt64, wantsDurability: Bool, record: [UInt8], overwriter: NodeNumber?)
        case check(LinkID, id: UInt64, fingerprint: UInt64)
        /// An admin's question about this node's own copy.
        case describe(id: UInt64)
        /// An object that a replica answered a read with, whose request is gone meanwhile.
        case expiry
        /// The record on the disk is damaged: others are to give it back.
        case restoration
        /// The key is only others' by now.
        case shedding
        /// A chunk of hints for this node, at an object of its that comes next.
        case handoff(UInt64)
        /// Tombstones that are to be deleted, at one that comes next.
        case tombstone(UInt64)
        /// What another replica holds of the key, which has purged more.
        case past(UInt64)
        /// What an overwrite made here has left beside it is to go.
        indirect case cover(Covering)
    }

    /// An event, since when it waits, and until when somebody waits for what comes of it.
    struct Waiter: Sendable {
        let event: Event
        let sinceNs: UInt64
        let deadlineNs: UInt64
    }

    private struct Waiters {
        let token: UInt64
        var waiters: [Waiter] = []
        /// When the first of them is to be given up.
        var wakeNs = UInt64.max
    }

    /// Looked up by key and never iterated.
    private var waiting: [ObjectKey: Waiters] = [:]
    /// The keys of the loads under way, by token. Looked up and never iterated.
    private var keys: [UInt64: ObjectKey] = [:]
    private var deadlines = DeadlineWheel(tickMs: DataPlane.tickMs)
    /// The token of the load that was started last.
    private(set) var lastToken: UInt64 = 0
    private(set) var count = 0
    /// Overwrites that are under way and wait.
    private(set) var coveringCount = 0
    /// Bytes of the values that wait.
    private(set) var bytes = 0

    /// Adds an event; returns the token of the load to start when it is the first for its key.
    ///
    /// - Parameter deadlineNs: when it is given up; .max for never.
    mutating func append(
        _ event: Event, for key: ObjectKey, deadlineNs: UInt64, nowNs: UInt64
    ) -> UInt64? {
        count += 1
        if event.isCovering { coveringCount += 1 }
        bytes += event.size
        var waiters = waiting.removeValue(forKey: key) ?? Waiters(token: lastToken + 1)
        let isFirst = waiters.waiters.isEmpty
        waiters.waiters.append(Waiter(event: event, sinceNs: nowNs, deadlineNs: deadlineNs))
        if deadlineNs < waiters.wakeNs {
            waiters.wakeNs = deadlineNs
            deadlines.schedule(waiters.token, atNs: deadlineNs, nowNs: nowNs)
        }
        waiting[key] = waiters
        guard isFirst else { return nil }
        lastToken = waiters.token
        keys[lastToken] = key
        return lastToken
    }

    /// Whether anything waits for the key.
    func isAwaited(_ key: ObjectKey) -> Bool { waiting[key] != nil }

    /// Whether anything waits for the load.
    func isAwaited(_ token: UInt64) -> Bool { keys[token] != nil }

    /// Takes the events that waited for this load, and their key; nil when nobody does any more.
    mutating func take(_ token: UInt64) -> (key: ObjectKey, waiters: [Waiter])? {
        guard let key = keys[token] else { return nil }
        return take(key, token: token).map { (key, $0) }
    }

    /// Whether a command from the same source as `origin` waits for the key.
    func hasCommand(on key: ObjectKey, from origin: Request.Origin) -> Bool {
        waiting[key]?.waiters.contains { waiter in
            guard case .request(let request) = waiter.event else { return false }
            return request.origin.hasSource(of: origin)
        } ?? false
    }

    /// Takes the events that waited for this load; nil when it is not the one they wait for.
    mutating func take(_ key: ObjectKey, token: UInt64) -> [Waiter]? {
        guard let waiters = waiting[key], waiters.token == token else { return nil }
        waiting[key] = nil
        keys[token] = nil
        for waiter in waiters.waiters { forget(waiter) }
        return waiters.waiters
    }

    /// Takes the events that nobody waits for any more, though their loads go on.
    mutating func takeLate(nowNs: UInt64) -> [Waiter] {
        var late: [Waiter] = []
        for token in deadlines.advance(toNs: nowNs) {
            guard let key = keys[token], var waiters = waiting.removeValue(forKey: key) else {
                continue
            }
            // Else the wheel was too small for the deadline.
            if waiters.wakeNs <= nowNs {
                late += waiters.waiters.filter { $0.deadlineNs <= nowNs }
                waiters.waiters.removeAll { $0.deadlineNs <= nowNs }
                waiters.wakeNs = waiters.waiters.lazy.map(\.deadlineNs).min() ?? .max
            }
            if waiters.waiters.isEmpty {
                keys[token] = nil
                continue
            }
            if waiters.wakeNs < .max {
                deadlines.schedule(token, atNs: waiters.wakeNs, nowNs: nowNs)
            }
            waiting[key] = waiters
        }
        for waiter in late { forget(waiter) }
        return late
    }

    /// Takes what waits for keys at such positions, in the order of the loads, which are forgotten.
    mutating func takeAll(where isConcerned: (Position) -> Bool) -> [Waiter] {
        let concerned = waiting.sorted { $0.value.token < $1.value.token }
            .filter { isConcerned(Position(of: $0.key.bytes)) }
        for (key, waiters) in concerned {
            waiting[key] = nil
            keys[waiters.token] = nil
            for waiter in waiters.waiters { forget(waiter) }
        }
        return concerned.flatMap(\.value.waiters)
    }

    /// Takes only the commands that wait for these keys. Other events go on waiting.
    mutating func takeCommands(where isConcerned: (Position) -> Bool) -> [Arrival] {
        let concerned = waiting.sorted { $0.value.token < $1.value.token }
            .filter { isConcerned(Position(of: $0.key.bytes)) }
        var commands: [Arrival] = []
        for (key, waiters) in concerned {
            var rest: [Waiter] = []
            for waiter in waiters.waiters {
                guard case .request(let request) = waiter.event else {
                    rest.append(waiter)
                    continue
                }
                forget(waiter)
                commands.append(Arrival(request: request, atNs: waiter.sinceNs))
            }
            waiting[key]?.waiters = rest
            if rest.isEmpty { (waiting[key], keys[waiters.token]) = (nil, nil) }
        }
        return commands
    }

    private mutating func forget(_ waiter: Waiter) {
        count -= 1
        if waiter.event.isCovering { coveringCount -= 1 }
        bytes -= waiter.event.size
    }
}

extension ParkedEvents.Event {
    /// Over which connection it came; nil for the node's own.
    var source: Request.Origin.Source? {
        switch self {
        case .request(let request): request.origin.source
        case .write(let link, _, _, _, _), .check(let link, _, _): .peer(link)
        case .describe, .expiry, .shedding, .restoration, .handoff, .tombstone, .past, .cover: nil
        }
    }

    var isCheck: Bool { if case .check = self { true } else { false } }

    /// Whether it is worth a round trip to others where the disk does not give the object.
    var waitsForRescue: Bool {
        switch self {
        case .request, .write, .restoration, .handoff, .cover: true
        case .check(_, let id, _): QuestionKind(of: id) == nil
        case .describe, .expiry, .shedding, .tombstone, .past: false
        }
    }

    /// Whether it is there to give this replica what it lacks.
    var isHealing: Bool {
        switch self {
        case .restoration, .handoff: true
        case .request, .write, .cover, .check, .describe, .expiry, .shedding, .tombstone, .past:
            false
        }
    }

    /// What is answered where that does not help. Whoever hands hints over goes on with others.
    var unreadable: PeerMessage.Refusal {
        if case .handoff = self { .corrupt } else { .unreadable }
    }

    fileprivate var isCovering: Bool { if case .cover = self { true } else { false } }

    /// Bytes of the value that it holds.
    fileprivate var size: Int {
        switch self {
        case .request(let request): request.operation.payloadSize
        case .write(_, _, _, let record, _): record.count
        case .cover(let covering): covering.flight.record.count
        case .check, .describe, .expiry, .shedding, .restoration, .handoff, .tombstone, .past: 0
        }
    }
}
