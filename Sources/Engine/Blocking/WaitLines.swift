internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRecords

/// A home's side of blocking commands: for each key, it gives the oldest waiters turns for as long
/// as the key may have elements.
///
/// Its size is bounded by the members' limits on clients, since every entry is a lease.
struct WaitLines: Sendable {
    /// Up to so many waiters are served one at a time, and so get the elements in order. That takes
    /// a durable write for each, so more are served in batches, if locks keep their pops apart.
    private static let serialMax = 8
    private static let batchMax = 128

    private struct State {
        let key: ObjectKey
        var line = WaitLine()
        /// The next turns begin when all of these have ended.
        var turns: [WaitLine.WaiterID] = []
        /// Whether the key may have got elements since the last turn began.
        var hasChanged = false
        var retryNs = WaitTiming.retryNs
        /// The end of the turns, or when the next is due without a change.
        var dueNs: UInt64
        /// Its earliest time in the timetable.
        var scheduledNs = UInt64.max
    }

    /// What this replica knows of a key.
    private enum Contents: Equatable {
        /// It is not cached.
        case unknown
        case absent
        case elements(count: Int, isSortedSet: Bool)
        case otherType

        func count(for waiter: WaitLine.Waiter) -> Int? {
            switch self {
            case .absent: 0
            case .elements(let count, waiter.message.wantsSortedSet): count
            case .unknown, .elements, .otherType: nil
            }
        }
    }

    /// Looked up and never iterated. No line is empty.
    private var states: [ObjectKey: State] = [:]
    private var timetable = Timetable<ObjectKey>()

    var isEmpty: Bool { states.isEmpty }

    mutating func receive(
        _ message: WaitMessage, from node: NodeNumber, link: LinkID?,
        _ mail: inout FIFO<WaitEnvelope>, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (key, now) = (ObjectKey(message.key), context.now)
        let waiter = WaitLine.Waiter(
            message, from: node, link: link, expiresNs: now.monotonicNs + WaitTiming.leaseNs)
        var state = states.removeValue(forKey: key) ?? makeState(key, &store, now)
        switch message.step {
        case .join:
            // It may try at once unless older waiters need all that there is.
            let ahead = state.line.waiters.count
            let count = Self.contents(of: key, &store, context).count(for: waiter)
            let mayTry = ahead == 0 || count ?? .max > ahead
            state.line.append(waiter, nowMs: now.wallMs)
            mail.append(waiter.envelope(mayTry ? .admitted : .queued))
            guard count ?? 0 > 0 else { break }
            // Those ahead may leave without a turn, and a first attempt may read stale replicas.
            if !mayTry { state.hasChanged = true }
            guard state.turns.isEmpty else { break }
            state.dueNs = min(state.dueNs, WaitTiming.end(of: WaitTiming.joinNs, now))
        case .renew, .pass:
            // It may have missed changes while it was not registered.
            if !state.line.contains(waiter.id) { state.hasChanged = true }
            state.line.renew(waiter)
            guard message.step == .pass, endTurn(of: waiter, &state, now), state.turns.isEmpty
            else { break }
            // The pop may have read other replicas before the write reached them.
            let contents = Self.contents(of: key, &store, context)
            if contents == .unknown || contents.count(for: waiter) ?? 0 > 0 {
                state.dueNs = WaitTiming.end(of: state.retryNs, now)
                state.retryNs = min(2 * state.retryNs, WaitTiming.pollNs)
            }
        case .leave:
            state.line.remove(waiter.id)
            guard endTurn(of: waiter, &state, now) else { break }
            if injected(.leaverKeepsTurn) { break }
            state.hasChanged = true
        case .admitted, .queued, .turn: invariant(false, "a home has got a home's message")
        }
        advance(&state, &mail, &store, context)
    }

    mutating func noteChange(
        of key: ObjectKey, _ mail: inout FIFO<WaitEnvelope>, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        // The last waiter has left since.
        guard var state = states.removeValue(forKey: key) else { return }
        (state.hasChanged, state.retryNs) = (true, WaitTiming.retryNs)
        advance(&state, &mail, &store, context)
    }

    mutating func tick(
        _ mail: inout FIFO<WaitEnvelope>, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let nowNs = context.now.monotonicNs
        while let (ns, keys) = timetable.takeDue(nowNs: nowNs) {
            for key in keys where states[key]?.scheduledNs == ns {
                guard var state = states.removeValue(forKey: key) else { continue }
                state.scheduledNs = .max
                if state.dueNs <= nowNs {
                    let silent = Set(exchange(&state.turns, with: []).map(\.node))
                    state.line.removeAll { $0.expiresNs <= nowNs || silent.contains($0.node) }
                }
                advance(&state, &mail, &store, context)
            }
        }
    }

    private func makeState(_ key: ObjectKey, _ store: inout ReplicaStore, _ now: Now) -> State {
        store.reportedKeys.insert(key)
        return State(key: key, dueNs: WaitTiming.end(of: WaitTiming.pollNs, now))
    }

    /// Returns false if the waiter has no turn.
    private func endTurn(of waiter: WaitLine.Waiter, _ state: inout State, _ now: Now) -> Bool {
        guard let index = state.turns.firstIndex(of: waiter.id) else { return false }
        state.turns.remove(at: index)
        let timeoutNs = state.turns.isEmpty ? WaitTiming.pollNs : WaitTiming.turnNs
        state.dueNs = WaitTiming.end(of: timeoutNs, now)
        return true
    }

    /// Begins the next turns if they are due, and puts the state back unless its line is empty.
    private mutating func advance(
        _ state: inout State, _ mail: inout FIFO<WaitEnvelope>, _ store: inout ReplicaStore,
        _ context: ShardContext
    ) {
        guard let oldest = state.line.waiters.first else {
            store.reportedKeys.remove(state.key)
            return
        }
        let isDue = state.dueNs <= context.now.monotonicNs
        if state.turns.isEmpty, state.hasChanged || isDue {
            state.hasChanged = false
            let contents = Self.contents(of: state.key, &store, context)
            let countMax = context.isOrdered(state.key) ? Self.batchMax : 1
            var next = Self.served(in: state.line, by: contents, countMax: countMax)
            if next.isEmpty, isDue || contents == .unknown { next = [oldest] }
            if !next.isEmpty { state.dueNs = WaitTiming.end(of: WaitTiming.turnNs, context.now) }
            state.turns = next.map(\.id)
            mail.append(contentsOf: next.map { $0.envelope(.turn) })
        }
        if state.dueNs < state.scheduledNs {
            state.scheduledNs = state.dueNs
            timetable.add(state.key, atNs: state.dueNs)
        }
        states[state.key] = state
    }

    /// The waiters that get the next turns if the key has elements.
    private static func served(in line: WaitLine, by contents: Contents, countMax: Int) -> [WaitLine
        .Waiter]
    {
        guard case .elements(let count, let isSortedSet) = contents else { return [] }
        if injected(.wakesNewestWaiter) { return line.waiters.suffix(1) }
        var served: [WaitLine.Waiter] = []
        for waiter in line.waiters where waiter.message.wantsSortedSet == isSortedSet {
            served.append(waiter)
            if served.count == min(count, countMax) { break }
        }
        return served.count > serialMax ? served : Array(served.prefix(1))
    }

    private static func contents(
        of key: ObjectKey, _ store: inout ReplicaStore, _ context: ShardContext
    ) -> Contents {
        guard context.routing.holds(key), let handle = store.peek(key) else { return .unknown }
        let nowMs = context.now.wallMs
        return store.withObject(handle) { object in
            switch object.view(nowMs: nowMs)?.contents {
            case nil: .absent
            case .list(let list): .elements(count: list.count, isSortedSet: false)
            case .sortedSet(let set): .elements(count: set.count, isSortedSet: true)
            case .string, .hash, .set: .otherType
            }
        }
    }
}

extension WaitLine.Waiter {
    fileprivate func envelope(_ step: WaitMessage.Step) -> WaitEnvelope {
        WaitEnvelope(message: message.with(step), node: node, link: link)
    }
}
