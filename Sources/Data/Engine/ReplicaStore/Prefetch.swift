internal import MartletObjects
public import MartletPlacement
internal import MartletRecords

/// Group prefetching (Chen et al., 2004).
///
/// Finding an object follows three or four pointers, and each of them misses the processor's caches
/// if there are many keys. Taking one step for a whole group in a tight loop lets the processor
/// wait for those loads together. They are plain loads, which need no unsafe code.
public struct Prefetch: Sendable {
    /// What an event is about to look up.
    public enum Lookup: Sendable {
        case read(Position)
        case write(Position)
        /// The request that a peer has responded to.
        case response(id: UInt64)
    }

    /// The group's entries that have been located so far.
    var handles: [CacheHandle] = []
    /// Of all that was loaded. It is stored only so that the compiler keeps the loads.
    var sum = 0
}

extension ReplicaStore {
    /// Loads the hash table's slots and the Merkle leaves, and adds the entries that they lead to.
    mutating func locate(_ lookups: [Prefetch.Lookup], for prefetch: inout Prefetch) {
        var sum = 0
        for lookup in lookups {
            switch lookup {
            case .read(let position): sum &+= cache.readFirstProbe(for: position)
            case .write(let position):
                sum &+= cache.readFirstProbe(for: position) &+ trees.whole.readLeaf(at: position)
            case .response: break
            }
        }
        for lookup in lookups {
            switch lookup {
            case .read(let position), .write(let position):
                if let handle = cache.guess(at: position) { prefetch.handles.append(handle) }
            case .response: break
            }
        }
        prefetch.sum &+= sum
    }

    /// Loads the located entries, and then their keys and values.
    mutating func finish(_ prefetch: inout Prefetch) {
        var sum = 0
        for handle in prefetch.handles { sum &+= cache.look(handle) { $0.readFields() } }
        for handle in prefetch.handles {
            sum &+= cache.look(handle) { Int($0.key.bytes.last ?? 0) &+ $0.object.readBuffers() }
        }
        prefetch.handles.removeAll(keepingCapacity: true)
        prefetch.sum &+= sum
    }
}

extension CacheEntry {
    /// Reads a field in each of the entry's cache lines.
    fileprivate mutating func readFields() -> Int {
        Int(truncatingIfNeeded: key.position.rawValue &+ batch) &+ object.readFields()
            &+ Int(usedSeconds)
    }
}
