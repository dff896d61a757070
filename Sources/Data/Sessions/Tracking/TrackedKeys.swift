internal import MartletEssentials

/// What a tracking client must drop from its cache.
enum Invalidation: Sendable {
    /// - Parameter prefixSize: of the prefix that has matched, in broadcast mode.
    /// - Parameter writer: the number of the request, if a client of this node has made it.
    case key([UInt8], prefixSize: Int?, writer: UInt64?)
    case everything

    /// About the memory that it takes in a queue.
    var size: Int { if case .key(let key, _, _) = self { key.count + 96 } else { 96 } }
}

/// The keys and prefixes that the clients of all loops of a node track, in any database.
///
/// A method that invalidates returns the loops whose inbox was empty: they must be woken to
/// `take` it. May be used from any thread.
public final class TrackedKeys: Sendable {
    /// Invalidations that a loop has yet to take.
    struct Inbox {
        /// A loop empties its inbox in every pass, so only a stalled one gets here.
        fileprivate static let sizeMax = 16 << 20

        fileprivate(set) var items: [(client: Int64, Invalidation)] = []
        fileprivate var size = 0
        /// Stands for `everything` for each client, in place of the items.
        fileprivate(set) var invalidatesAll = false
    }

    public struct Counts: Sendable {
        public var clients = 0
        public var keys = 0
        public var items = 0
        public var prefixes = 0
    }

    /// The readers of each key. Those that have stopped tracking stay until the key goes.
    struct Table: Sendable {
        fileprivate var readers: [[UInt8]: Set<Int64>] = [:]
        fileprivate var itemCount = 0
        fileprivate var keyBytes = 0

        /// Whatever `tracking-table-max-keys` says; a million short keys take about half.
        private static let sizeMax = 384 << 20

        fileprivate func isOver(keysMax: Int) -> Bool {
            keysMax > 0 && readers.count > keysMax
                || keyBytes + 144 * readers.count + 16 * itemCount > Self.sizeMax
        }
    }

    private struct State {
        var clients: [Int64: (loop: Int, isBroadcast: Bool)] = [:]
        var table = Table()
        var prefixes: [[UInt8]: Set<Int64>] = [:]
        /// The number of prefixes by their size; never 0.
        var prefixSizes: [Int: Int] = [:]
        var inboxes: [Int: Inbox] = [:]
        /// The last `FLUSHALL` that each loop has carried out.
        var flushStamps: [Int: UInt64] = [:]

        mutating func post(_ item: Invalidation, to client: Int64, waking loops: inout [Int]) {
            guard let loop = clients[client]?.loop else { return }
            if inboxes[loop] == nil { loops.append(loop) }
            inboxes[loop, default: Inbox()].append(item, for: client)
        }

        mutating func remove(_ key: [UInt8], by writer: UInt64?, waking loops: inout [Int]) {
            guard let readers = table.readers.removeValue(forKey: key) else { return }
            table.itemCount -= readers.count
            table.keyBytes -= key.count
            for client in readers where clients[client]?.isBroadcast == false {
                post(.key(key, prefixSize: nil, writer: writer), to: client, waking: &loops)
            }
        }

        /// Evicts the neighbor of `key` in the table. Always taking the first key would leave ever
        /// more empty buckets to skip.
        mutating func evict(beside key: [UInt8], waking loops: inout [Int]) {
            let next = table.readers.index(forKey: key).map { table.readers.index(after: $0) }
            let index = next.flatMap { $0 == table.readers.endIndex ? nil : $0 }
            remove(table.readers[index ?? table.readers.startIndex].key, by: nil, waking: &loops)
        }
    }

    /// Evictions in one call of `trim`, which holds the lock.
    private static let trimCountMax = 20_000

    private let state: any Protected<State>

    init(_ locks: any LockProvider) { state = locks.protect(State()) }

    public var counts: Counts {
        state.withLock {
            Counts(
                clients: $0.clients.count, keys: $0.table.readers.count, items: $0.table.itemCount,
                prefixes: $0.prefixes.count)
        }
    }

    // MARK: Clients

    /// - Parameter prefixes: those to add in broadcast mode; nil in the other modes.
    func add(_ client: Int64, on loop: Int, prefixes: [[UInt8]]?) {
        state.withLock { state in
            state.clients[client] = (loop, prefixes != nil)
            for prefix in prefixes ?? [] {
                if state.prefixes[prefix] == nil {
                    state.prefixSizes[prefix.count, default: 0] += 1
                }
                state.prefixes[prefix, default: []].insert(client)
            }
        }
    }

    /// The last client takes the table with it, which is returned to be freed off the loop.
    func remove(_ client: Int64, prefixes: [[UInt8]]) -> Table? {
        state.withLock { state in
            state.clients[client] = nil
            for prefix in prefixes {
                state.prefixes[prefix]?.remove(client)
                guard state.prefixes[prefix]?.isEmpty == true else { continue }
                state.prefixes[prefix] = nil
                let count = state.prefixSizes[prefix.count, default: 0]
                state.prefixSizes[prefix.count] = count > 1 ? count - 1 : nil
            }
            return state.clients.isEmpty ? exchange(&state.table, with: Table()) : nil
        }
    }

    /// Registers keys that a client is about to read, and evicts others if the table is full.
    func track(_ keys: [[UInt8]], for client: Int64, keysMax: Int) -> [Int] {
        state.withLock { state in
            var loops: [Int] = []
            for key in keys {
                if state.table.readers[key] == nil { state.table.keyBytes += key.count }
                guard state.table.readers[key, default: []].insert(client).inserted else {
                    continue
                }
                state.table.itemCount += 1
                // Two for one, so that the table shrinks also if the new keys are larger.
                for _ in 0..<2 where state.table.isOver(keysMax: keysMax) {
                    state.evict(beside: key, waking: &loops)
                }
            }
            return loops
        }
    }

    // MARK: Invalidating

    func invalidate(_ key: [UInt8], by writer: UInt64?) -> [Int] {
        state.withLock { state in
            var loops: [Int] = []
            state.remove(key, by: writer, waking: &loops)
            for size in state.prefixSizes.keys where size <= key.count {
                for client in state.prefixes[Array(key[..<size])] ?? [] {
                    state.post(
                        .key(key, prefixSize: size, writer: writer), to: client, waking: &loops)
                }
            }
            return loops
        }
    }

    /// Also returns the former table, to be freed off the loop.
    func invalidateAll() -> (loops: [Int], Table) {
        state.withLock { state in
            let loops: [Int] = Set(state.clients.lazy.map(\.value.loop)).sorted()
            for loop in loops { state.inboxes[loop] = Inbox(invalidatesAll: true) }
            return (loops, exchange(&state.table, with: Table()))
        }
    }

    /// Evicts keys above the limit.
    func trim(keysMax: Int) -> [Int] {
        state.withLock { state in
            var loops: [Int] = []
            guard state.table.isOver(keysMax: keysMax) else { return loops }
            for key in Array(state.table.readers.keys.prefix(Self.trimCountMax))
            where state.table.isOver(keysMax: keysMax) {
                state.remove(key, by: nil, waking: &loops)
            }
            return loops
        }
    }

    /// Returns whether the loop is the last to carry out a `FLUSHALL`.
    func noteFlush(stamp: UInt64, on loop: Int, of loopCount: Int) -> Bool {
        state.withLock { state in
            let former = exchange(&state.flushStamps[loop], with: stamp) ?? 0
            return (0..<loopCount).allSatisfy { state.flushStamps[$0] ?? 0 > former }
        }
    }

    func take(_ loop: Int) -> Inbox? { state.withLock { $0.inboxes.removeValue(forKey: loop) } }
}

extension TrackedKeys.Inbox {
    fileprivate mutating func append(_ item: Invalidation, for client: Int64) {
        if size > Self.sizeMax { self = Self(invalidatesAll: true) }
        guard !invalidatesAll else { return }
        size += item.size
        items.append((client, item))
    }
}
