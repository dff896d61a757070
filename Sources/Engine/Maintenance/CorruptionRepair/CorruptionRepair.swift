internal import MartletCausality
internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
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
struct CorruptionRepair: Sendable {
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
        /// Whether a background repair waits for it.
        var isForRepair: Bool

        var hasAllThereIs: Bool { answered > 0 && answered == sound }
        var isEnough: Bool {
            answered >= needed || hasAllThereIs && isForRepair
        }
        /// Whether there is nothing to wait for any more.
        var isOver: Bool { isEnough || asked.isEmpty }
    }

    /// Others that are well answer within a tick.
    private static let patienceNs: UInt64 = 1_000_000_000
    /// Under way at once. A disk that gives nothing at all costs the others no more than this.
    static let countMax = 1024

    private var rescues: [Rescue] = []
    private var lastSerial: UInt32 = 0

    /// Asks other replicas for a key whose waiters the store holds.
    ///
    /// - Parameter earliestNs: the first deadline of these waiters.
    mutating func begin(
        _ key: ObjectKey, until earliestNs: UInt64, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let isForRepair = store.waitersAwaitingRepair(of: key).contains {
            $0.token.owner == .maintenance
        }
        if let index = rescues.firstIndex(where: { $0.key == key }) {
            if isForRepair { rescues[index].isForRepair = true }
            return
        }
        let replicas = context.routing.replicas(of: key)
        let others = replicas.nodes[..<replicas.primaries].filter {
            $0 != context.routing.node && !context.routing.isLost($0)
        }
        let reachable = others.filter { context.routing.canReach($0) }
        guard rescues.count < Self.countMax, !reachable.isEmpty else {
            return store.abandonRepair(of: key, Object(), copies: 0, &context)
        }
        let majority = replicas.primaries / 2 + 1
        let needed = injected(.healsFromOne) ? 1 : min(others.count, majority)

        let deadlineNs = min(earliestNs, context.now.monotonicNs + Self.patienceNs)
        lastSerial &+= 1
        let id = BackgroundRequestKind.rescue.id(lastSerial)
        rescues.append(
            Rescue(
                id: id, key: key, deadlineNs: deadlineNs, needed: needed,
                asked: reachable, sound: others.count, isForRepair: isForRepair))
        let check = PeerMessage.check(
            id: id, key: PeerKey(key), fingerprint: KeyInquiries.fingerprint,
            patienceMs: context.remainingMs(until: deadlineNs))
        for node in reachable { context.send(check, to: node, about: replicas) }
    }

    /// A replica has told what it holds, or will not. Returns the rescue if it ends.
    mutating func note(
        _ id: UInt64, _ node: NodeNumber, _ answer: PeerMessage, _ shared: inout MaintenanceContext,
        _ context: inout ShardContext
    ) -> Rescue? {
        var object: Object?
        if case .differs(_, let record) = answer {
            object = record.isEmpty ? Object() : try? Object(decoding: record)
            if object == nil { context.counters.corruptRecords += 1 }
        }
        if let found = object, !context.clock.accepts(found.latestStamp, context.now) {
            context.counters.stampsRefused += 1
            object = nil
        }
        if context.routing.flushStamp > .zero {
            object?.dropEntries(upTo: context.routing.flushStamp)
        }
        let ended = note(id, node, object, isDamaged: answer == .refused(id: id, .unreadable))
        // Anti-entropy would not come by where the sound copies are equal to this one's tree.
        if let ended, !ended.isEnough, ended.hasAllThereIs {
            shared.notices.post(.restore(ended.key), &context)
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
    mutating func popDue(_ context: inout ShardContext) -> Rescue? {
        let nowNs = context.now.monotonicNs
        guard let index = rescues.firstIndex(where: { $0.deadlineNs <= nowNs }) else { return nil }
        let rescue = rescues.remove(at: index)
        for node in rescue.asked { context.noteTimeout(of: node) }
        return rescue
    }

    /// Hands the result to the store, which reports to the waiters.
    func finish(_ rescue: Rescue, _ store: inout ReplicaStore, _ context: inout ShardContext) {
        guard rescue.isEnough else {
            return store.abandonRepair(
                of: rescue.key, rescue.object, copies: rescue.answered, &context)
        }
        store.finishRepair(of: rescue.key, rescue.object, &context)
    }

    /// The keys have moved or were flushed. The store cancels the waiters.
    mutating func cancel(_ change: Routing.Change) {
        rescues.removeAll { change.concerns($0.key.position) }
    }
}
