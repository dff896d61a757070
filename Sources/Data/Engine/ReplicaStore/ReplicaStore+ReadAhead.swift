internal import MartletEssentials
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// One read of many neighbouring keys that background work is about to need.
///
/// It is only an optimization. No request waits for it, and a key that it does not bring is loaded
/// in the usual way.
///
/// A record changes only while its key is cached, or with its whole partition. So the result is
/// current for each key that has not been in the cache since the read began.
struct ReadAhead: Sendable {
    let load: UInt64
    let epoch: UInt64
    /// Ascending by position.
    let keys: [ObjectKey]
    /// For each key, whether it has entered the cache since.
    fileprivate var isOvertaken: [Bool]

    fileprivate mutating func noteCached(at position: Position) {
        var (low, high) = (0, keys.count)
        while low < high {
            let middle = (low + high) / 2
            if keys[middle].position < position { low = middle + 1 } else { high = middle }
        }
        if low < keys.count, keys[low].position == position { isOvertaken[low] = true }
    }
}

extension ReplicaStore {
    /// Starts reading the keys that are not cached, leaving out any that is not in ring order.
    /// Returns the number of the load; nil if fewer than two keys are left.
    mutating func readAhead(_ wanted: some Sequence<ObjectKey>, _ context: inout ShardContext)
        -> UInt64?
    {
        var keys: [ObjectKey] = []
        for key in wanted where keys.last.map({ $0.position < key.position }) ?? true {
            guard peek(key) == nil, !context.routing.isStreaming(key),
                !ingestions.isFenced(key.position),
                context.routing.allReplicas(of: key).isStoredHere
            else { continue }
            keys.append(key)
        }
        guard keys.count > 1 else { return nil }
        let load = loads.reserveNumber()
        readsAhead.append(
            ReadAhead(
                load: load, epoch: context.routing.epoch, keys: keys,
                isOvertaken: Array(repeating: false, count: keys.count)))
        let names = InlineFirst(keys.lazy.map { RecordKey.head(of: $0) })
        context.effects.append(.read(names, ReadToken(.objects, load), for: nil, after: .none))
        return load
    }

    func isReadingAhead(_ load: UInt64) -> Bool { readsAhead.contains { $0.load == load } }

    /// Must be called for each key that enters the cache.
    mutating func noteCaching(at position: Position) {
        ingestions.noteCached(at: position)
        for index in readsAhead.indices { readsAhead[index].noteCached(at: position) }
    }

    /// Caches what was read. Outlines and corrupt records are left to `load`.
    mutating func finishReadAhead(
        _ load: UInt64, _ outcome: ReadOutcome, _ context: inout ShardContext
    ) {
        guard let index = readsAhead.firstIndex(where: { $0.load == load }) else {
            fatalError("a read-ahead has ended twice")
        }
        let read = readsAhead.remove(at: index)
        guard case .values(let values) = outcome, read.epoch == context.routing.epoch else {
            return
        }
        for place in values.indices where !read.isOvertaken[place] {
            let key = read.keys[place]
            guard !loads.contains(key), !suspects.contains(key),
                !vnodes.isStale(load, of: context.routing.partition(of: key))
            else { continue }
            invariant(peek(key) == nil, "a key has entered the cache unnoticed")
            let object = values[place].flatMap { try? Object(decoding: $0) }
            guard object != nil || values[place] == nil else { continue }
            let handle = admit(key, object, &context)
            cache.look(handle) { $0.isReadAhead = true }
        }
    }
}
