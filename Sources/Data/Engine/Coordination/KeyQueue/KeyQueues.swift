internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// All key queues of a shard, with their totals and timers. It stores and orders commands;
/// `Coordination.advance` runs them.
///
/// Invariant: between events every lane has a command and waits for something, and every queue has
/// a lane or a read in flight.
struct KeyQueues: Sendable {
    /// Commands of one lane that one read serves. It bounds the work that is repeated when most of
    /// them turn out to need another read.
    static let servedMax = 4096
    /// The longest wait for transactions.
    static let waitMsMax: UInt32 = 60_000

    private var queues = Slab<KeyQueue>()
    private var lanes = Slab<KeyLane>()
    private var entries = Slab<QueueEntry>()
    private var queueIndex = SlabIndex<KeyQueue>()
    private var laneIndex = SlabIndex<KeyLane>()
    /// Without empty ones. Looked up and never iterated.
    private var lines: [Line: SlabList<KeyLane>] = [:]
    /// No timer is earlier.
    private var firstTimerNs = UInt64.max
    /// Left in freed elements, so that they retain nothing.
    private let vacant = PendingCommand(
        request: Request(
            origin: .client(0), key: ObjectKey([]), operation: .get,
            consistency: Consistency(r: 1, w: 1, timeoutMs: 0)), arrivedNs: 0, sequence: 0)

    /// Queued commands, and the size of their values.
    private(set) var count = 0
    private(set) var bytes = 0
    /// Queues whose state is `loading`.
    private(set) var loadingCount = 0

    /// Whether nothing at all is left.
    var isEmpty: Bool {
        count + bytes + loadingCount + entries.count + lanes.count + queues.count + lines.count == 0
    }

    // MARK: Finding

    subscript(id: QueueID) -> KeyQueue { @inline(__always) _read { yield queues[id] } }
    subscript(id: LaneID) -> KeyLane { @inline(__always) _read { yield lanes[id] } }
    subscript(id: EntryID) -> QueueEntry { @inline(__always) _read { yield entries[id] } }

    subscript(batchOf id: LaneID) -> ForwardedBatch {
        @inline(__always) get { lanes[id].batch }
        @inline(__always) _modify { yield &lanes[id].batch }
    }

    subscript(lockOf id: EntryID) -> LockState {
        @inline(__always) get { entries[id].command.lock }
        @inline(__always) _modify { yield &entries[id].command.lock }
    }

    @inline(__always) func next(after id: LaneID) -> LaneID? { lanes.next(after: id) }
    @inline(__always) func next(after id: EntryID) -> EntryID? { entries.next(after: id) }

    @inline(__always)
    func first(in line: Line) -> LaneID? { lines.isEmpty ? nil : lines[line]?.first }

    @inline(__always)
    func count(in line: Line) -> Int { lines[line]?.count ?? 0 }

    @inline(__always)
    func head(of lane: LaneID) -> EntryID {
        guard let head = lanes[lane].commands.first else { fatalError("the lane is empty") }
        return head
    }

    @inline(__always)
    func queue(of key: ObjectKey) -> QueueID? {
        queueIndex.first(hash: Self.hash(key)) { queues[$0].key == key }
    }

    /// The lane that a request has to join; nil if nothing of its connection waits on its key.
    @inline(__always)
    func lane(for request: Request) -> LaneID? {
        guard let queue = queue(of: request.key) else { return nil }
        let (source, purpose) = (request.origin.source, Self.purpose(of: request))
        return laneIndex.first(hash: Self.hash(queue, source)) {
            lanes[$0].queue == queue && lanes[$0].source == source && lanes[$0].purpose == purpose
        }
    }

    /// Whether no other command waits for the request's key.
    @inline(__always)
    func isAlone(_ request: Request) -> Bool {
        guard let queue = queue(of: request.key) else { return true }
        return queues[queue].laneCount == 1
            && lane(for: request).map { lanes[$0].commands.count } == 1
    }
    @inline(__always)
    private static func purpose(of request: Request) -> KeyLane.Purpose {
        if injected(.queuesStepsBehindWaiters), request.continuesBranch { return .commands }
        if request.isHosted { return .transactions }
        return request.continuesBranch ? .steps : request.isRecovery ? .recoveries : .commands
    }

    /// All lanes, in the order in which their heads arrived. Scans the slab.
    var allLanes: [LaneID] {
        lanes.allIDs.filter { lanes[$0].commands.count > 0 }
            .map { (id: $0, sequence: entries[head(of: $0)].command.sequence) }
            .sorted { $0.sequence < $1.sequence }.map(\.id)
    }

    /// The lanes that wait for the key, in order.
    func waitingLanes(of queue: QueueID) -> [LaneID] { lanes.ids(in: queues[queue].waiting) }

    func commands(in lane: LaneID) -> [EntryID] { entries.ids(in: lanes[lane].commands) }

    /// Cleared commands that may write. Scans the slab.
    var clearedWritesCount: Int {
        entries.allIDs.count {
            entries[$0].command.request.operation.kind != .read && isCleared($0)
        }
    }

    private static func hash(_ key: ObjectKey) -> Int {
        Int(truncatingIfNeeded: key.position.rawValue)
    }

    private static func hash(_ queue: QueueID, _ source: RequestSource) -> Int {
        let number: UInt64 =
            switch source {
            case .client(let number): number
            case .peer(let link): UInt64(truncatingIfNeeded: link.rawValue)
            case .shard: 0
            }
        // Fibonacci hashing: the upper half of the product is well mixed.
        return Int((number &* 0x9E37_79B9_7F4A_7C15) >> 32) &+ queue.index
    }

    // MARK: Adding and removing

    /// Opens an empty lane for a request that has none, and the key's queue if need be.
    mutating func openLane(for request: Request) -> LaneID {
        let queue = queue(of: request.key) ?? openQueue(request.key)
        let source = request.origin.source
        let lane = lanes.insert(
            KeyLane(queue: queue, source: source, purpose: Self.purpose(of: request)))
        laneIndex.insert(lane, hash: Self.hash(queue, source))
        queues[queue].laneCount += 1
        return lane
    }

    private mutating func openQueue(_ key: ObjectKey) -> QueueID {
        let queue = queues.insert(KeyQueue(key: key))
        queueIndex.insert(queue, hash: Self.hash(key))
        return queue
    }

    @discardableResult
    mutating func add(
        _ command: consuming PendingCommand, to lane: LaneID, atFront: Bool = false
    ) -> EntryID {
        var timerNs = command.deadlineNs
        // Its sender must hear in time if it waits for a transaction.
        if case .peer = command.request.origin { timerNs -= (timerNs - command.arrivedNs) / 2 }
        count += 1
        bytes += command.request.operation.payloadSize
        firstTimerNs = min(firstTimerNs, timerNs)
        let id = entries.insert(QueueEntry(command: command, lane: lane, timerNs: timerNs))
        entries.link(id, into: &lanes[lane].commands, atFront: atFront)
        return id
    }

    /// Puts a command that has run before ahead of what its connection has sent since.
    mutating func prepend(_ command: PendingCommand) -> LaneID {
        let lane = lane(for: command.request) ?? openLane(for: command.request)
        add(command, to: lane, atFront: true)
        return lane
    }
    /// Takes a command out. Its lane stays open, even if it is empty now.
    mutating func remove(_ id: EntryID) -> PendingCommand {
        let command = exchange(&entries[id].command, with: vacant)
        invariant(command.sequence != 0, "a command has left its queue twice")
        entries[id].timerNs = .max
        entries.unlink(id, from: &lanes[entries[id].lane].commands)
        entries.free(id)
        count -= 1
        bytes -= command.request.operation.payloadSize
        invariant(count > 0 || bytes == 0, "empty queues hold bytes")
        return command
    }

    /// Closes an empty lane. An idle queue goes with its last lane.
    mutating func close(_ lane: LaneID) {
        invariant(lanes[lane].commands.count == 0, "a lane with commands was closed")
        invariant(lanes[lane].batch.inFlightCount == 0, "a lane with a batch in flight was closed")
        park(lane, .nothing)
        let queue = lanes[lane].queue
        laneIndex.remove(lane)
        lanes.free(lane)
        queues[queue].laneCount -= 1
        closeIfUnused(queue)
    }

    private mutating func closeIfUnused(_ queue: QueueID) {
        guard queues[queue].laneCount == 0, queues[queue].state == .idle else { return }
        queues[queue].key = vacant.request.key
        queueIndex.remove(queue)
        queues.free(queue)
    }

    // MARK: States

    mutating func begin(_ state: KeyQueue.State, on queue: QueueID) {
        invariant(queues[queue].state == .idle && state != .idle, "the queue is not idle")
        if case .loading = state { loadingCount += 1 }
        queues[queue].state = state
    }

    /// Makes the queue idle. The caller resumes or moves the lanes that wait for the key.
    mutating func endState(of queue: QueueID) {
        invariant(queues[queue].state != .idle, "the queue is idle already")
        if case .loading = queues[queue].state { loadingCount -= 1 }
        queues[queue].state = .idle
        closeIfUnused(queue)
    }

    /// Moves a lane to the end of those that wait for the same.
    mutating func park(_ lane: LaneID, _ wait: KeyLane.Wait) {
        let queue = lanes[lane].queue
        switch exchange(&lanes[lane].wait, with: wait) {
        case .nothing, .forwardedBatch: break
        case .key, .read: lanes.unlink(lane, from: &queues[queue].waiting)
        case .line(let line):
            lanes.unlink(lane, from: &lines[line, default: SlabList()])
            if lines[line]?.count == 0 { lines[line] = nil }
        }
        switch wait {
        case .nothing, .forwardedBatch: break
        case .key, .read: lanes.link(lane, into: &queues[queue].waiting)
        case .line(let line):
            lanes.link(lane, into: &lines[line, default: SlabList()])
            lanes[lane].clearedThrough = 0
        }
    }

    @inline(__always)
    func isCleared(_ id: EntryID) -> Bool {
        entries[id].command.sequence <= lanes[entries[id].lane].clearedThrough
    }

    /// Clears a command and those before it in its lane; for nil, revokes the lane's clearance.
    mutating func clear(_ lane: LaneID, through id: EntryID?) {
        lanes[lane].clearedThrough = id.map { entries[$0].command.sequence } ?? 0
    }

    mutating func setForward(_ request: UInt64, of id: EntryID) { entries[id].forward = request }

    /// `body` must leave the request's key, origin and operation as they are.
    mutating func update(_ id: EntryID, _ body: (inout Request) -> Void) {
        body(&entries[id].command.request)
    }

    /// Changes what the head of each lane that waits for the key has learned.
    mutating func updateLocks(ofHeadsIn queue: QueueID, _ body: (inout LockState) -> Void) {
        for lane in waitingLanes(of: queue) { body(&entries[head(of: lane)].command.lock) }
    }

    /// For an injected bug.
    mutating func letReadOvertake(in lane: LaneID) {
        guard let second = next(after: head(of: lane)), isServed(second),
            entries[second].command.request.operation.kind == .read,
            entries[head(of: lane)].command.request.operation.kind != .read
        else { return }
        swapFirstTwo(in: lane)
    }
    /// For an injected bug: the first two commands of the lane change places.
    mutating func swapFirstTwo(in lane: LaneID) {
        let first = head(of: lane)
        guard let second = next(after: first), entries[first].forward + entries[second].forward == 0
        else { return }
        let request = entries[first].command.request
        entries[first].command.request = exchange(&entries[second].command.request, with: request)
    }

    // MARK: Sharing a read

    /// Marks the commands that a read which starts now serves: in each waiting lane, a run that
    /// begins with a read at this consistency. Returns the latest deadline of those that need it.
    mutating func assignRead(
        on queue: QueueID, _ consistency: Consistency, isLocking: Bool, _ replicas: ReplicaSet
    ) -> UInt64 {
        var deadlineNs: UInt64 = 0
        var nextLane = queues[queue].waiting.first
        while let lane = nextLane {
            nextLane = next(after: lane)
            var (nextEntry, served) = (lanes[lane].commands.first, 0)
            while let id = nextEntry, served < Self.servedMax, isCleared(id),

                !entries[id].command.request.isTransactionStep
            {
                if entries[id].command.needsRead(replicas) {
                    guard entries[id].command.request.consistency.readsLike(consistency),
                        isLocking || !entries[id].command.needsLock(replicas)
                    else { break }
                    deadlineNs = max(deadlineNs, entries[id].command.deadlineNs)
                } else if served == 0 {
                    break
                }
                lanes[lane].wait = .read(through: entries[id].command.sequence)
                (nextEntry, served) = (next(after: id), served + 1)
            }
        }
        return deadlineNs
    }

    /// Lets the read serve one lane's head and nothing else. Returns its deadline.
    mutating func assignRead(onlyTo id: EntryID) -> UInt64 {
        lanes[entries[id].lane].wait = .read(through: entries[id].command.sequence)
        return entries[id].command.deadlineNs
    }

    @inline(__always)
    func isServed(_ id: EntryID) -> Bool {
        guard case .read(let last) = lanes[entries[id].lane].wait else { return false }
        return entries[id].command.sequence <= last
    }

    /// The head of the lane, if the read in flight serves it.
    @inline(__always)
    func servedHead(of lane: LaneID) -> EntryID? {
        lanes[lane].commands.first.flatMap { isServed($0) ? $0 : nil }
    }

    /// The read serves the lane no longer. The lane keeps its place.
    mutating func unassignRead(from lane: LaneID) {
        invariant(lanes[lane].wait.isForKey, "the lane does not wait for its key")
        lanes[lane].wait = .key
    }

    @inline(__always)
    mutating func unassignRead(on queue: QueueID) {
        var next = queues[queue].waiting.first
        while let lane = next {
            next = self.next(after: lane)
            lanes[lane].wait = .key
        }
    }
    // MARK: Timers

    /// A timer starts at its command's deadline.
    mutating func setTimer(of id: EntryID, atNs: UInt64) {
        entries[id].timerNs = atNs
        firstTimerNs = min(firstTimerNs, atNs)
    }

    /// Has a command that may wait for a transaction looked at well before its deadline, so that it
    /// has time to run whenever its turn comes.
    mutating func setTimerToOutwait(_ id: EntryID, _ context: borrowing ShardContext) {
        let leftMs =
            min(entries[id].command.request.consistency.timeoutMs, context.settings.extensionMs) / 2
        setTimer(
            of: id,
            atNs: min(
                entries[id].command.deadlineNs - UInt64(leftMs) * 1_000_000, entries[id].timerNs))
    }
    mutating func restartTimeout(of id: EntryID, nowNs: UInt64) {
        entries[id].command.arrivedNs = nowNs
    }

    /// Leaves each of the lane's commands at least this long from now.
    mutating func extendTimeouts(in lane: LaneID, by ms: UInt32, _ now: Now) {
        for id in commands(in: lane) {
            let waitedMs = (now.monotonicNs - entries[id].command.arrivedNs) / 1_000_000
            let waitMs = min(UInt32(clamping: waitedMs + UInt64(ms)), Self.waitMsMax)
            update(id) { $0.consistency.timeoutMs += waitMs - min(waitMs, $0.consistency.waitMs) }
        }
    }

    /// Stops the timers that ran out before the current tick, and returns their commands in order
    /// of arrival.
    ///
    /// Nearly all commands leave long before their timeout, so setting a timer only lowers a
    /// minimum. The slab is scanned when that is reached, at most once per tick.
    mutating func takeDueTimers(nowNs: UInt64) -> [(id: EntryID, sequence: UInt64)] {
        let tickNs = nowNs - nowNs % (ShardContext.tickMs * 1_000_000)
        guard firstTimerNs < tickNs else { return [] }
        var due: [(id: EntryID, sequence: UInt64)] = []
        firstTimerNs = .max
        for id in entries.allIDs {
            if entries[id].timerNs < tickNs {
                entries[id].timerNs = .max
                due.append((id, entries[id].command.sequence))
            }
            firstTimerNs = min(firstTimerNs, entries[id].timerNs)
        }
        return due.sorted { $0.sequence < $1.sequence }
    }
}
