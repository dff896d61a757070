internal import MartletCausality
internal import MartletCommands
internal import MartletEssentials
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRESP
internal import MartletRecords

/// Records that the disk does not give, or gives damaged: they are fetched from other replicas.
///
/// Such a copy is one that has not answered, and nothing may go on from it: a write on top of it
/// would forget dots. So the others are asked for theirs, and when a majority would have met each
/// write that this copy may have been counted for, their merge takes its place, under a new actor:
/// the count of this node's own dots went with the record.
///
/// Whoever wants the key waits for that, one round trip: clients, and coordinators of reads and
/// writes. Only who heals a copy of its own does not: two replicas whose copies are both damaged
/// would wait for each other.
///
/// Where so many copies are damaged that no such majority is left, nobody will ever tell more than
/// the sound ones. Healing in the background then takes what these hold, once all have answered:
/// else the key could never be read or written again.
///
/// Confined to its shard.
struct Rescues: Sendable {
    /// One key's. Its question is a `check` with a fingerprint that no object has.
    struct Rescue: Sendable {
        let id: UInt64
        let key: ObjectKey
        let deadlineNs: UInt64
        /// How many other replicas have to tell what they hold.
        let needed: Int
        /// Those that have not answered.
        var asked: [NodeNumber]
        /// All that has been told, merged.
        var object = Object()
        var answered = 0
        /// Other replicas that may have a copy: all that have not said that theirs is damaged.
        var sound: Int
        /// What wants the object, in its order.
        var waiters: [ParkedEvents.Waiter]

        var hasAllThereIs: Bool { answered > 0 && answered == sound }
        var isEnough: Bool {
            answered >= needed || hasAllThereIs && waiters.contains(where: \.event.isHealing)
        }
        /// Whether there is nothing to wait for any more.
        var isOver: Bool { isEnough || asked.isEmpty }
    }

    /// Others that are well answer within a tick.
    private static let patienceNs: UInt64 = 1_000_000_000
    /// Under way at once. A disk that gives nothing at all costs the others no more than this.
    static let countMax = 1024
    /// For one key.
    static let waitersMax = 1024
    private var rescues: [Rescue] = []
    private var lastSerial: UInt32 = 0

    /// Asks others for the key, on behalf of `waiters`; returns those for whom nothing can be done.
    mutating func begin(
        _ key: ObjectKey, for waiters: [ParkedEvents.Waiter], _ scope: inout Scope
    ) -> [ParkedEvents.Waiter] {
        if let refused = join(key, waiters) { return refused }
        let replicas = scope.routing.replicas(of: key)
        let others = replicas.nodes[..<replicas.primaries].filter {
            $0 != scope.routing.node && !scope.routing.isLost($0)
        }
        let reachable = others.filter { scope.routing.canReach($0) }
        guard rescues.count < Self.countMax, !reachable.isEmpty else { return waiters }
        let majority = replicas.primaries / 2 + 1
        let needed = scope.bug == .healsFromOne ? 1 : min(others.count, majority)
        let earliestNs = waiters.lazy.map(\.deadlineNs).min() ?? .max
        let deadlineNs = min(earliestNs, scope.now.monotonicNs + Self.patienceNs)
        lastSerial &+= 1
        let id = QuestionKind.rescue.id(lastSerial)
        rescues.append(
            Rescue(
                id: id, key: key, deadlineNs: deadlineNs, needed: needed,
                asked: reachable, sound: others.count, waiters: waiters))
        let check = PeerMessage.check(
            id: id, key: PeerKey(key), fingerprint: KeyInquiries.fingerprint,
            patienceMs: scope.patienceMs(until: deadlineNs))
        for node in reachable { scope.send(check, to: node, about: replicas) }
        return []
    }

    /// Lets events wait for a rescue that is under way; returns those that do not.
    private mutating func join(
        _ key: ObjectKey, _ waiters: [ParkedEvents.Waiter]
    ) -> [ParkedEvents.Waiter]? {
        guard let index = rescues.firstIndex(where: { $0.key == key }) else { return nil }
        let room = max(0, Self.waitersMax - rescues[index].waiters.count)
        rescues[index].waiters += waiters.prefix(room)
        return Array(waiters.dropFirst(room))
    }

    /// A replica has told what it holds, or will not. Returns the rescue if it ends.
    mutating func note(
        _ id: UInt64, _ node: NodeNumber, _ answer: PeerMessage, _ scope: inout Scope
    ) -> Rescue? {
        var object: Object?
        if case .differs(_, let record) = answer {
            object = record.isEmpty ? Object() : try? Object(decoding: record)
            if object == nil { scope.counters.corruptRecords += 1 }
        }
        if let found = object, !scope.dots.accepts(found.latestStamp, scope.now) {
            scope.counters.stampsRefused += 1
            object = nil
        }
        if scope.routing.flushStamp > .zero { object?.dropEntries(upTo: scope.routing.flushStamp) }
        let ended = note(id, node, object, isDamaged: answer == .refused(id: id, .unreadable))
        // Anti-entropy would not come by where the sound copies are equal to this one's tree.
        if let ended, !ended.isEnough, ended.hasAllThereIs {
            scope.errands.append(.restore(ended.key))
        }
        return ended
    }

    /// Takes note of what a replica holds, nil: of its silence.
    private mutating func note(
        _ id: UInt64, _ node: NodeNumber, _ object: Object?, isDamaged: Bool = false
    ) -> Rescue? {
        guard let index = rescues.firstIndex(where: { $0.id == id }),
            let place = rescues[index].asked.firstIndex(of: node)
        else { return nil }
        rescues[index].asked.remove(at: place)
        if isDamaged { rescues[index].sound -= 1 }
        if let object {
            rescues[index].answered += 1
            _ = rescues[index].object.merge(object)
        }
        return rescues[index].isOver ? rescues.remove(at: index) : nil
    }

    /// Nobody waits for answers of a node that cannot be reached any more. Returns what ends.
    mutating func noteLost(_ node: NodeNumber) -> [Rescue] {
        rescues.filter { $0.asked.contains(node) }.compactMap { note($0.id, node, nil) }
    }

    /// Ends one whose time is over; nil when there is none.
    mutating func popDue(_ scope: inout Scope) -> Rescue? {
        let nowNs = scope.now.monotonicNs
        guard let index = rescues.firstIndex(where: { $0.deadlineNs <= nowNs }) else { return nil }
        let rescue = rescues.remove(at: index)
        for node in rescue.asked { scope.noteTimeout(of: node) }
        return rescue
    }

    /// Others hold the keys from now on, or their values are dropped: takes what has waited.
    mutating func takeWaiting(_ change: Routing.Change) -> [ParkedEvents.Waiter] {
        let concerned = rescues.filter { change.concerns($0.key.position) }
        rescues.removeAll { change.concerns($0.key.position) }
        return concerned.flatMap(\.waiters)
    }
}

extension Scope {
    /// Answers a client whose key's record cannot be read here by what other replicas hold, if that
    /// is enough for the command.
    ///
    /// - Parameter object: what those hold that have answered, merged.
    mutating func answerUnread(_ request: Request, _ object: Object, answered: Int) {
        let isRead = request.operation.kind == .read
        let replicas = routing.replicas(of: request.key)
        let bounded = request.consistency.bounded(by: replicas.primaries)
        if isRead, answered >= max(bounded.r, bounded.pr) {
            var shown = ObjectCache.Slot(key: request.key, object: object)
            guard case .reply(let reply, let isFound) = shown.evaluate(request, &self) else {
                return
            }
            counters.reads += 1
            counters.noteLookup(isFound: isFound)
            return respond(to: request.origin, reply)
        }
        counters.quorumFailures += 1
        let required = isRead ? bounded.r : bounded.w
        let (code, reason) =
            answered < required
            ? ("NOQUORUM", "\(answered) of \(required) replicas answered")
            : ("TRYAGAIN", "too few replicas answered")
        let text = reason + ": this node's copy cannot be read"
        respond(to: request.origin, .error(code, .notDone, text))
    }
}
