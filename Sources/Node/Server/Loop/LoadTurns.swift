internal import MartletEngine
internal import MartletEssentials
internal import MartletRecords
internal import Synchronization

/// The reads that a shard asks workers for, in turns by who waits for them.
///
/// A client may ask for a hundred thousand records at once, and nobody knows how large one is
/// before it is read. So few are with the workers at a time, and who wants little does not wait for
/// all that others have asked for before.
///
/// A worker gets several at once where many wait: to hand over one and wake somebody for it costs
/// more than to read a record that the system has in memory. Confined to its loop.
struct LoadTurns {
    struct Load {
        let keys: InlineFirst<[UInt8]>
        let token: ReadToken
        /// See `MemoryOdds`.
        var fillsCache = true
        /// Of a record that was read, and dropped for lack of room; 0 where that is not known.
        var bytes = 0
    }

    /// What a worker says of one load.
    enum Answer {
        /// - Parameter reserved: the room that the record takes until it is served.
        case read(ReadToken, ReadOutcome, reserved: Int)
        /// It was not come to, or found no room: it is to be asked for again.
        case postponed(Load)
    }

    /// As many as `NodeServices` has threads for it.
    static let workers = 4
    /// Twice as many as there are workers: none of them waits for the loop.
    private static let jobsMax = 8
    /// What a worker gets at once.
    static let jobLoadsMax = 16
    /// What a source gets in a turn: a client's replies leave by one system call where they come
    /// together.
    private static let turnLoadsMax = 8

    let room = LoadRoom()
    /// Looked up, never iterated.
    private var waiting: [RequestSource?: FIFO<Load>] = [:]
    private var waitingCount = 0
    /// Whose turn is next. Each has one entry, as long as anything of it waits.
    private var sources = FIFO<RequestSource?>()
    /// What a worker has not come to: it was their turn.
    private var returned = FIFO<Load>()
    /// Large ones for which there was no room when they had been read.
    private var postponed = FIFO<Load>()
    private var isPostponedNext = false
    private var jobs = 0

    /// Whether a worker could have more than it gets at once.
    var isPlenty: Bool {
        jobs < Self.jobsMax && waitingCount >= Self.workers * Self.jobLoadsMax
    }

    /// Whether there is something for a worker to do.
    var canBegin: Bool { jobs < Self.jobsMax && waitingCount + returned.count > 0 }

    mutating func append(_ load: Load, for source: RequestSource?) {
        if waiting[source] == nil { sources.append(source) }
        waiting[source, default: FIFO()].append(load)
        waitingCount += 1
    }

    /// The next job for a worker, to be followed by `noteEnd`; nil when none can begin. A large
    /// record comes alone, and there is room for it from then on.
    ///
    /// - Parameter isAwaited: whoever has asked for a record may have given up.
    mutating func popJob(_ isAwaited: (ReadToken) -> Bool) -> [Load]? {
        guard canBegin || jobs < Self.jobsMax && !postponed.isEmpty else { return nil }
        isPostponedNext.toggle()
        var job = isPostponedNext ? popPostponed(isAwaited) : []
        if job.isEmpty { job = popSmall(isAwaited) }
        if job.isEmpty { job = popPostponed(isAwaited) }
        guard !job.isEmpty else { return nil }
        jobs += 1
        return job
    }

    /// A job has come back.
    mutating func noteEnd() { jobs -= 1 }

    /// What a worker could not do comes again: at once, or when there is room.
    mutating func postpone(_ load: Load) {
        if load.bytes > 0 { postponed.append(load) } else { returned.append(load) }
    }

    private mutating func popPostponed(_ isAwaited: (ReadToken) -> Bool) -> [Load] {
        while let next = postponed.first, room.reserve(next.bytes) {
            _ = postponed.popFirst()
            if isAwaited(next.token) { return [next] }
            room.release(next.bytes)
        }
        return []
    }

    /// A worker's share of those that wait: all workers begin with as many.
    private mutating func popSmall(_ isAwaited: (ReadToken) -> Bool) -> [Load] {
        let share = (waitingCount + returned.count) / Self.workers
        let countMax = min(max(share, 1), Self.jobLoadsMax)
        var job: [Load] = []
        while job.count < countMax {
            if let next = returned.popFirst() {
                if isAwaited(next.token) { job.append(next) }
            } else if !popOfNextSource(into: &job, countMax, isAwaited) {
                break
            }
        }
        return job
    }

    /// What a source gets in its turn; false when nobody waits.
    private mutating func popOfNextSource(
        into job: inout [Load], _ countMax: Int, _ isAwaited: (ReadToken) -> Bool
    ) -> Bool {
        guard let source = sources.popFirst(), var own = waiting.removeValue(forKey: source) else {
            return false
        }
        var left = Self.turnLoadsMax
        while left > 0, job.count < countMax, let next = own.popFirst() {
            left -= 1
            waitingCount -= 1
            if isAwaited(next.token) { job.append(next) }
        }
        if !own.isEmpty {
            waiting[source] = own
            sources.append(source)
        }
        return true
    }
}

/// Room for large records that workers have read and a loop has not taken yet. To read one is
/// faster than to serve it, so without a bound the memory fills with them.
///
/// A worker does not wait for room, since the next read may be a small one: it drops what it has
/// read, and the loop asks for it again in its turn. Any thread.
final class LoadRoom: Sendable {
    private static let bytesMax = 32 << 20
    /// Smaller records need none.
    static let recordSizeMin = 256 << 10

    private let bytes = Atomic(0)

    /// One finds room always.
    func reserve(_ size: Int) -> Bool {
        guard size > 0 else { return true }
        let before = bytes.add(size, ordering: .relaxed).oldValue
        guard before > 0, before + size > Self.bytesMax else { return true }
        release(size)
        return false
    }

    func release(_ size: Int) { bytes.subtract(size, ordering: .relaxed) }
}
