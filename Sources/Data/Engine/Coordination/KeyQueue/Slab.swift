/// Names an element of a `Slab` until it is freed.
struct SlabID<Element>: Equatable, Sendable {
    fileprivate let raw: Int32

    var index: Int { Int(raw) }
}

/// A doubly linked list of the elements of one `Slab`, which holds the links.
struct SlabList<Element>: Sendable {
    fileprivate(set) var first: SlabID<Element>?
    fileprivate(set) var last: SlabID<Element>?
    fileprivate(set) var count = 0
}

/// Reusable storage for list elements. Every operation is O(1), and none allocates once the slab
/// has reached its working size. An element is in at most one list.
struct Slab<Element: Sendable>: Sendable {
    typealias ID = SlabID<Element>

    private var elements: [Element] = []
    private var links: [(previous: ID?, next: ID?)] = []
    private var unused: [ID] = []

    var count: Int { elements.count - unused.count }

    /// Includes freed elements, which keep their last value.
    var allIDs: some Sequence<ID> { elements.indices.lazy.map { ID(raw: Int32($0)) } }

    subscript(id: ID) -> Element {
        @inline(__always) _read { yield elements[id.index] }
        @inline(__always) _modify { yield &elements[id.index] }
    }

    @inline(__always)
    mutating func insert(_ element: consuming Element) -> ID {
        if let id = unused.popLast() {
            elements[id.index] = element
            return id
        }
        elements.append(element)
        links.append((nil, nil))
        return ID(raw: Int32(elements.count - 1))
    }

    @inline(__always)
    mutating func free(_ id: ID) { unused.append(id) }

    @inline(__always)
    func next(after id: ID) -> ID? { links[id.index].next }

    func ids(in list: SlabList<Element>) -> [ID] {
        list.first.map { Array(sequence(first: $0, next: next(after:))) } ?? []
    }

    @inline(__always)
    mutating func link(_ id: ID, into list: inout SlabList<Element>, atFront: Bool = false) {
        let (previous, next): (ID?, ID?) = atFront ? (nil, list.first) : (list.last, nil)
        links[id.index] = (previous, next)
        if let previous { links[previous.index].next = id } else { list.first = id }
        if let next { links[next.index].previous = id } else { list.last = id }
        list.count += 1
    }

    @inline(__always)
    mutating func unlink(_ id: ID, from list: inout SlabList<Element>) {
        let (previous, next) = links[id.index]
        if let previous { links[previous.index].next = next } else { list.first = next }
        if let next { links[next.index].previous = previous } else { list.last = previous }
        list.count -= 1
    }
}

/// Finds the elements of a `Slab` by a hash that the caller already has. A `Dictionary` would hash
/// it again, at several times the cost of this lookup.
struct SlabIndex<Element>: Sendable {
    typealias ID = SlabID<Element>

    private var buckets = [ID?](repeating: nil, count: 256)
    /// By element: its hash, and the next element in its bucket.
    private var chain: [(hash: Int, next: ID?)] = []

    @inline(__always)
    func first(hash: Int, where matches: (ID) -> Bool) -> ID? {
        var candidate = buckets[hash & (buckets.count - 1)]
        while let id = candidate {
            if chain[id.index].hash == hash, matches(id) { return id }
            candidate = chain[id.index].next
        }
        return nil
    }

    mutating func insert(_ id: ID, hash: Int) {
        if id.index >= chain.count { grow(toHold: id) }
        let bucket = hash & (buckets.count - 1)
        chain[id.index] = (hash, buckets[bucket])
        buckets[bucket] = id
    }

    mutating func remove(_ id: ID) {
        let (hash, next) = chain[id.index]
        let bucket = hash & (buckets.count - 1)
        guard var previous = buckets[bucket], previous != id else { return buckets[bucket] = next }
        while let other = chain[previous.index].next, other != id { previous = other }
        chain[previous.index].next = next
    }

    @inline(never)
    private mutating func grow(toHold id: ID) {
        while chain.count <= id.index { chain.append((0, nil)) }
        guard 2 * chain.count > buckets.count else { return }
        let old = buckets
        buckets = [ID?](repeating: nil, count: 4 * old.count)
        for var candidate in old {
            while let moved = candidate {
                candidate = chain[moved.index].next
                insert(moved, hash: chain[moved.index].hash)
            }
        }
    }
}
