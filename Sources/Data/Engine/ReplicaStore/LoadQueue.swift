internal import MartletEssentials
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// Work that waits until its key is in memory.
struct LoadWaiter: Sendable {
    let token: WaiterToken
    /// The size of the value that it holds meanwhile.
    var bytes = 0
    /// Whether it keeps waiting while an unreadable record is fetched from other replicas.
    var awaitsRepair = false
    let sinceNs: UInt64
}

/// Why waiters do not get their object.
enum LoadFailure: Sendable {
    /// The record is unreadable, and they do not await its repair.
    case unreadable
    /// Too many reads wait for the disk.
    case refused
    /// Too few replicas have sent their copies of an unreadable record. This is their merge.
    case unrepaired(Object, copies: Int)
}

/// The end of a load, with its waiters in order of arrival.
struct LoadResult: Sendable {
    enum Outcome: Sendable {
        /// The entry is pinned once, for the receiver of the report to unpin.
        case loaded(CacheHandle)
        case failed(LoadFailure)
    }

    let key: ObjectKey
    let outcome: Outcome
    let waiters: [LoadWaiter]
    /// Since when the first waiter has waited for the disk; .max if it waited for something else.
    var sinceNs = UInt64.max
}

/// The loads in flight, at most one per key, and their waiters.
struct LoadQueue: Sendable {
    private struct Load: Sendable {
        let key: ObjectKey
        var waiters: [LoadWaiter] = []
        /// Of the cell records that are being read. Such a load outlives its waiters: a collection
        /// that takes longer to read than they wait would otherwise never be loaded.
        var generation: UInt64?
    }

    /// Looked up, or iterated in sorted order.
    private var numbers: [ObjectKey: UInt64] = [:]
    private var loads: [UInt64: Load] = [:]
    private(set) var lastNumber: UInt64 = 0
    /// Totals over the waiters of loads.
    private(set) var count = 0
    private(set) var bytes = 0
    /// The waiters of unreadable records, oldest repair first.
    var awaitingRepair: [(key: ObjectKey, waiters: [LoadWaiter])] = []

    mutating func append(_ waiter: LoadWaiter, for key: ObjectKey) -> (load: UInt64, isNew: Bool) {
        (count, bytes) = (count + 1, bytes + waiter.bytes)
        let known = numbers[key]
        if known == nil {
            lastNumber += 1
            numbers[key] = lastNumber
        }
        loads[known ?? lastNumber, default: Load(key: key)].waiters.append(waiter)
        return (known ?? lastNumber, known == nil)
    }

    /// A number for a read that has no waiters.
    mutating func reserveNumber() -> UInt64 {
        lastNumber += 1
        return lastNumber
    }

    /// Whether the key is being loaded or repaired.
    func contains(_ key: ObjectKey) -> Bool {
        numbers[key] != nil || awaitingRepair.contains { $0.key == key }
    }

    func isAwaited(_ load: UInt64) -> Bool { loads[load] != nil }

    /// Of the keys that are being loaded, in no order.
    var positions: [Position] { numbers.keys.map(\.position) }

    func waiters(of load: UInt64) -> [LoadWaiter] { loads[load]?.waiters ?? [] }

    func key(of load: UInt64) -> ObjectKey? { loads[load]?.key }

    func generation(of load: UInt64) -> UInt64? { loads[load]?.generation }

    mutating func noteAssembly(_ load: UInt64, generation: UInt64) {
        loads[load]?.generation = generation
    }

    /// Ends a load; nil if all its waiters were cancelled.
    mutating func take(_ number: UInt64) -> (key: ObjectKey, waiters: [LoadWaiter])? {
        guard let load = loads.removeValue(forKey: number) else { return nil }
        numbers[load.key] = nil
        invariant(!load.waiters.isEmpty || load.generation != nil, "a load has no waiter")
        forget(load.waiters)
        return (load.key, load.waiters)
    }

    /// Ends the key's load, if there is one, and lets its waiters wait for the key's repair.
    mutating func joinRepair(of key: ObjectKey) {
        guard let index = awaitingRepair.firstIndex(where: { $0.key == key }),
            let load = numbers[key].flatMap({ take($0) })
        else { return }
        awaitingRepair[index].waiters += load.waiters
    }

    /// Takes some waiters from a load. The others keep waiting.
    mutating func cancel(_ number: UInt64, where isCancelled: (WaiterToken) -> Bool) -> [LoadWaiter]
    {
        let all = waiters(of: number)
        let cancelled = all.filter { isCancelled($0.token) }
        guard cancelled.count < all.count || generation(of: number) != nil else {
            return take(number)?.waiters ?? []
        }
        loads[number]?.waiters = all.filter { !isCancelled($0.token) }
        forget(cancelled)
        return cancelled
    }

    /// Ends the loads at such positions and returns their waiters, oldest load first.
    mutating func cancel(at isConcerned: (Position) -> Bool) -> [LoadWaiter] {
        loads.sorted { $0.key < $1.key }.filter { isConcerned(Position(of: $0.value.key.bytes)) }
            .flatMap { take($0.key)?.waiters ?? [] }
    }

    /// Takes the waiters of repairs at such positions. The caller abandons those repairs.
    mutating func cancelRepairs(at isConcerned: (Position) -> Bool) -> [LoadWaiter] {
        defer { awaitingRepair.removeAll { isConcerned($0.key.position) } }
        return awaitingRepair.filter { isConcerned($0.key.position) }.flatMap(\.waiters)
    }

    private mutating func forget(_ waiters: [LoadWaiter]) {
        count -= waiters.count
        for waiter in waiters { bytes -= waiter.bytes }
        invariant(count >= 0 && bytes >= 0, "more waiters left than arrived")
    }
}
