internal import MartletEssentials
internal import MartletInjection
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

    /// Looked up and never iterated. No line is empty.
    private var states: [ObjectKey: State] = [:]
    private var timetable = Timetable<ObjectKey>()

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
            // A pop may try at once unless older waiters need all that there is. A stream reader
            // has just tried, and does so again only if this replica cannot tell what it missed.
            let ahead = state.line.waiters.count
            let count = WaitedContents(of: key, &store, &context).count(for: message.want)
            let mayTry =
                message.want.isForStream ? count == nil : ahead == 0 || count ?? .max > ahead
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
            let contents = WaitedContents(of: key, &store, &context)
            if contents.isUnknown || contents.count(for: message.want) ?? 0 > 0 {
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
        advance(&state, &mail, &store, &context)
    }

    mutating func noteChange(
        of key: ObjectKey, _ mail: inout FIFO<WaitEnvelope>, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        // The last waiter has left since.
        guard var state = states.removeValue(forKey: key) else { return }
        (state.hasChanged, state.retryNs) = (true, WaitTiming.retryNs)
        advance(&state, &mail, &store, &context)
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
                advance(&state, &mail, &store, &context)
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
        _ context: inout ShardContext
    ) {
        guard let oldest = state.line.waiters.first else {
            store.reportedKeys.remove(state.key)
            return
        }
        let isDue = state.dueNs <= context.now.monotonicNs
        if state.turns.isEmpty, state.hasChanged || isDue {
            state.hasChanged = false
            let contents = WaitedContents(of: state.key, &store, &context)
            let countMax = context.isOrdered(state.key) ? Self.batchMax : 1
            var next = Self.served(in: state.line, by: contents, countMax: countMax)
            if next.isEmpty, isDue || contents.isUnknown { next = [oldest] }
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

    /// The waiters that get the next turns: for each want that the key satisfies, the oldest.
    private static func served(in line: WaitLine, by contents: WaitedContents, countMax: Int)
        -> [WaitLine.Waiter]
    {
        var served: [WaitLine.Waiter] = []
        for (want, waiters) in candidates(in: line, contents) {
            guard let count = contents.count(for: want), count > 0 else { continue }
            if injected(.wakesNewestWaiter) { return line.waiters.suffix(1) }
            let batch = waiters.prefix(count == .max ? count : min(count, countMax))
            served += count == .max || batch.count > serialMax ? batch : batch.prefix(1)
        }
        return served
    }

    /// The waiters by their wants, oldest first. A long line of pops is not read to its end.
    private static func candidates(in line: WaitLine, _ contents: WaitedContents)
        -> [(want: WaitMessage.Want, waiters: [WaitLine.Waiter])]
    {
        var groups: [(want: WaitMessage.Want, waiters: [WaitLine.Waiter])] = []
        for want in [WaitMessage.Want.list, .sortedSet] where contents.count(for: want) ?? 0 > 0 {
            var waiters: [WaitLine.Waiter] = []
            for waiter in line.waiters where waiter.message.want == want {
                waiters.append(waiter)
                if waiters.count == min(batchMax, contents.count(for: want) ?? 0) { break }
            }
            groups.append((want, waiters))
        }
        guard line.streamReaderCount > 0 else { return groups }
        // Looked up and never iterated.
        var places: [WaitMessage.Want: Int] = [:]
        for waiter in line.waiters where waiter.message.want.isForStream {
            let place = places[waiter.message.want] ?? groups.count
            if place == groups.count {
                places[waiter.message.want] = place
                groups.append((waiter.message.want, []))
            }
            groups[place].waiters.append(waiter)
        }
        return groups
    }
}

extension WaitLine.Waiter {
    fileprivate func envelope(_ step: WaitMessage.Step) -> WaitEnvelope {
        WaitEnvelope(message: message.with(step), node: node, link: link)
    }
}
