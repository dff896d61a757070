internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Commands on large values that wait for another pass of the loop.
///
/// Most commands take microseconds. To count the bits of 16 MiB, or to store them anew for one that
/// changes, takes as long as thousands of others and a few bytes to ask for, and whoever else the
/// loop serves waits meanwhile. So once a pass has gone through so many bytes (`WorkMeter`), those
/// that would go on with that wait, in their order; all others go on. From then on, until there was
/// none for a while, the largest wait in any case: they come at the end of a pass, when others have
/// their answers.
///
/// Writes that wait for the disk as well stand in a line of their own, so that whoever else had to
/// wait does not wait for it, too.
///
/// Invariant: no command overtakes one of the same source on the same key that waits here. Of
/// those, the ones that wait for the disk came first.
struct HeavyWork: Sendable {
    /// How long the rest waits, so that others come to their turn: as finely as timers go.
    static let pauseNs: UInt64 = 1_000_000

    /// Whose commands on which key keep their order.
    private struct Lane: Hashable {
        let source: Request.Origin.Source
        let key: ObjectKey

        init(_ request: Request) {
            source = request.origin.source
            key = request.key
        }
    }

    /// How many wait in a lane.
    private struct Waiters {
        var count = 0
        /// Of those, the ones that wait for the disk.
        var forDisk = 0
    }

    private var line = FIFO<Arrival>()
    private var diskLine = FIFO<Arrival>()
    /// Looked up and never iterated.
    private var lanes: [Lane: Waiters] = [:]
    /// Bytes of values that wait with their commands.
    private(set) var payloadBytes = 0
    /// Of those that wait, the ones that write, or may.
    private(set) var writesCount = 0
    /// When the next ones have their turn; .max while none waits.
    private(set) var wakeNs = UInt64.max
    private var pausesUntilNs: UInt64 = 0

    /// What those that went on in this turn come to: one that begins with a read spends nothing
    /// before that has ended.
    private var planned = 0

    var count: Int { line.count + diskLine.count }

    /// Whether a command that has just come waits for another pass.
    ///
    /// - Parameter size: of its object; nil while that is not in memory.
    func mustWait(_ request: Request, size: Int?, _ context: inout ShardContext) -> Bool {
        guard context.work.isPressed || wakeNs != .max else { return false }
        if isBehind(request) { return !injected(.overtakesInTurns) }
        // Of what is not in memory nobody knows how large it is: it is read first, and then waits
        // if it must. But a few bytes may make much of nothing.
        let work = request.operation.workload(onValueOf: size ?? 0)
        if mustWaitForDisk(request, work, &context) { return true }
        guard context.work.isSpent else {
            return context.work.isWary && size != nil && work >= context.work.bounds.lastMin
        }
        return work >= context.work.bounds.workMin
    }

    private func mustWaitForDisk(
        _ request: Request, _ work: Int, _ context: inout ShardContext
    ) -> Bool {
        request.operation.kind != .read && work >= context.work.writeMax
    }

    /// Lets a command wait for another pass. Its client is told to send no more meanwhile: what it
    /// has sent stays where it is, and costs nobody anything.
    @inline(never)
    mutating func postpone(
        _ request: Request, _ shared: inout CoordinationContext, _ context: inout ShardContext
    ) {
        let hasRoom =
            shared.inFlightCount < context.settings.inFlightMax
            && payloadBytes < context.settings.parkedBytesMax
        guard hasRoom else { return shared.turnAway(request, &context) }
        context.counters.postponements += 1
        append(Arrival(request: request, atNs: context.now.monotonicNs), &context)
        if case .client(let number) = request.origin { context.effects.append(.heldBack(number)) }
    }

    // MARK: Turns

    /// Begins a turn if it is time for one: `next` gives those that go on, and `endTurn` ends it.
    mutating func beginTurn(_ context: inout ShardContext) -> Bool {
        guard wakeNs <= context.now.monotonicNs else { return false }
        planned = context.work.spent
        return true
    }

    /// The next command that goes on in this turn.
    mutating func next(
        _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Request? {
        while planned < context.work.bounds.passMax, let arrival = popNext(&store, &context) {
            let handle = store.peek(arrival.request.key)
            let isLate = arrival.deadlineNs <= context.now.monotonicNs
            var request = arrival.request
            guard !isLate else {
                end(request, &shared, &context)
                continue
            }
            if case .peer = request.origin {
                // Whoever handed it over has counted on.
                request.consistency.timeoutMs = context.remainingMs(until: arrival.deadlineNs)
            }
            let work = request.operation.workload(onValueOf: store.size(of: handle))
            let bounds = context.work.bounds
            planned += max(work, handle == nil ? bounds.workMin : bounds.leastOfOne)
            return request
        }
        return nil
    }

    private func end(
        _ request: Request, _ shared: inout CoordinationContext, _ context: inout ShardContext
    ) {
        if case .peer(let link, let id) = request.origin {
            return shared.dropLate(id, link, &context)
        }
        context.counters.overloads += 1
        let text = "commands on large values had their turn before this one"
        shared.respond(to: request.origin, .error("OVERLOADED", .notDone, text), &context)
    }

    private mutating func popNext(
        _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Arrival? {
        while let next = line.first,
            mustWaitForDisk(next, &store, &context) || isBehindDisk(next)
        {
            moveFirstToDisk()
        }
        let mayStore = diskLine.first.map { !mustWaitForDisk($0, &store, &context) } ?? false
        return popFirst(mayStore: mayStore)
    }

    /// One that is late is only answered.
    private func mustWaitForDisk(
        _ arrival: Arrival, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        guard arrival.deadlineNs > context.now.monotonicNs, context.work.isDiskBehind else {
            return false
        }
        let size = store.size(of: store.peek(arrival.request.key))
        let work = arrival.request.operation.workload(onValueOf: size)
        return mustWaitForDisk(arrival.request, work, &context)
    }

    // MARK: Lines

    /// The disk takes more than before: those that wait for it may go on.
    mutating func noteDiskCaughtUp(nowNs: UInt64) {
        if diskLine.count > 0 { wakeNs = min(wakeNs, nowNs) }
    }

    /// Whether a command of the same source waits for its turn on the same key.
    private func isBehind(_ request: Request) -> Bool {
        wakeNs != .max && lanes[Lane(request)] != nil
    }

    mutating func append(_ arrival: Arrival, _ context: inout ShardContext) {
        context.work.noteWaiting(nowNs: context.now.monotonicNs)
        if note(arrival, nowNs: context.now.monotonicNs) {
            diskLine.append(arrival)
        } else {
            line.append(arrival)
        }
    }

    /// Puts those back that had their turn and came to a pass that has done its part.
    mutating func putBack(_ arrivals: [Arrival], _ context: inout ShardContext) {
        context.work.noteWaiting(nowNs: context.now.monotonicNs)
        putBack(arrivals, nowNs: context.now.monotonicNs)
    }

    private mutating func putBack(_ arrivals: [Arrival], nowNs: UInt64) {
        for arrival in arrivals.reversed() {
            if note(arrival, nowNs: nowNs) {
                diskLine.prepend(arrival)
            } else {
                line.prepend(arrival)
            }
        }
    }

    /// Returns whether it belongs to those that wait for the disk.
    private mutating func note(_ arrival: Arrival, nowNs: UInt64) -> Bool {
        let isForDisk = join(Lane(arrival.request), forDisk: false)
        payloadBytes += arrival.request.operation.payloadSize
        if arrival.request.operation.kind != .read { writesCount += 1 }
        if wakeNs == .max { wakeNs = max(nowNs, pausesUntilNs) }
        return isForDisk
    }

    /// Returns whether the newcomer is behind one that waits for the disk, or waits itself.
    @discardableResult
    private mutating func join(_ lane: Lane, forDisk: Bool) -> Bool {
        var waiters = lanes[lane] ?? Waiters()
        let isForDisk = forDisk || waiters.forDisk > 0
        waiters.count += 1
        if isForDisk { waiters.forDisk += 1 }
        lanes[lane] = waiters
        return isForDisk
    }

    private mutating func leave(_ lane: Lane, forDisk: Bool) {
        guard var waiters = lanes[lane] else { return }
        waiters.count -= 1
        if forDisk { waiters.forDisk -= 1 }
        lanes[lane] = waiters.count > 0 ? waiters : nil
    }

    /// Whether one of the same source on the same key waits for the disk.
    private func isBehindDisk(_ arrival: Arrival) -> Bool {
        lanes[Lane(arrival.request)]?.forDisk ?? 0 > 0
    }

    /// Lets the first one wait for the disk.
    private mutating func moveFirstToDisk() {
        guard let next = line.popFirst() else { return }
        leave(Lane(next.request), forDisk: false)
        join(Lane(next.request), forDisk: true)
        diskLine.append(next)
    }

    /// Takes the next one, the older of both lines; nil when there is none.
    ///
    /// - Parameter mayStore: whether the first of those that wait for the disk may go on.
    private mutating func popFirst(mayStore: Bool) -> Arrival? {
        let next = line.first
        guard mayStore, let writer = diskLine.first, next.map({ writer.atNs <= $0.atNs }) ?? true
        else { return next.map { take($0, forDisk: false) } }
        return take(writer, forDisk: true)
    }

    private mutating func take(_ arrival: Arrival, forDisk: Bool) -> Arrival {
        _ = forDisk ? diskLine.popFirst() : line.popFirst()
        leave(Lane(arrival.request), forDisk: forDisk)
        payloadBytes -= arrival.request.operation.payloadSize
        if arrival.request.operation.kind != .read { writesCount -= 1 }
        return arrival
    }

    /// Takes all; those of the same source on the same key in their order.
    private mutating func takeAll() -> [Arrival] {
        var all: [Arrival] = []
        while let next = diskLine.first { all.append(take(next, forDisk: true)) }
        while let next = line.first { all.append(take(next, forDisk: false)) }
        wakeNs = .max
        return all
    }

    /// Takes those on keys at such positions, in their order.
    mutating func takeAll(where isConcerned: (Position) -> Bool) -> [Arrival] {
        guard wakeNs != .max else { return [] }
        let wakeNs = wakeNs
        let all = takeAll()
        putBack(all.filter { !isConcerned($0.request.key.position) }, nowNs: 0)
        self.wakeNs = count > 0 ? wakeNs : .max
        return all.filter { isConcerned($0.request.key.position) }
    }

    /// A pass has taken those whose turn it was.
    mutating func endTurn(nowNs: UInt64) {
        let isForDisk = line.count == 0 && diskLine.count > 0
        pausesUntilNs = nowNs + (isForDisk ? 10 * Self.pauseNs : Self.pauseNs)
        wakeNs = count > 0 ? pausesUntilNs : .max
    }
}
