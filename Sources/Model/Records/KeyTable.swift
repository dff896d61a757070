public import MartletPlacement

/// A hash table by key, whose values are changed in place and stay in one array.
///
/// A position is a hash already, so a lookup hashes nothing. Unlike a dictionary's, its order is
/// deterministic: that of insertion, except that the last entry takes the index of a removed one.
public struct KeyTable<Value> {
    public var keys: [ObjectKey] = []
    /// By the index of their keys.
    public var values: [Value] = []
    /// Linear probing, at most half full. Each holds an index plus one, or 0.
    @usableFromInline var slots: [Int32] = []

    @inlinable public init() {}

    @inlinable public var count: Int { keys.count }
    @inlinable public var isEmpty: Bool { keys.isEmpty }

    @inlinable
    public func index(of key: ObjectKey) -> Int? {
        guard !isEmpty else { return nil }
        var slot = home(key.position)
        while case let index = Int(slots[slot]) - 1, index >= 0 {
            if keys[index].position == key.position, keys[index].bytes == key.bytes { return index }
            slot = next(slot)
        }
        return nil
    }

    @inlinable public func contains(_ key: ObjectKey) -> Bool { index(of: key) != nil }

    /// Adds a key that it does not contain, and returns its index.
    @inlinable @discardableResult
    public mutating func insert(_ value: consuming Value, for key: ObjectKey) -> Int {
        if 2 * count >= slots.count {
            slots = Array(repeating: 0, count: max(16, 4 * count))
            for index in keys.indices { link(index) }
        }
        keys.append(key)
        values.append(value)
        link(count - 1)
        return count - 1
    }

    @inlinable @discardableResult
    public mutating func remove(at index: Int) -> Value {
        var hole = slot(of: index)
        var slot = next(hole)
        while slots[slot] != 0 {
            let mask = slots.count - 1
            if (slot - home(keys[Int(slots[slot]) - 1].position)) & mask >= (slot - hole) & mask {
                slots[hole] = slots[slot]
                hole = slot
            }
            slot = next(slot)
        }
        slots[hole] = 0
        if index != count - 1 { slots[self.slot(of: count - 1)] = Int32(index + 1) }
        let key = keys.removeLast()
        var value = values.removeLast()
        if index < count {
            keys[index] = key
            swap(&values[index], &value)
        }
        // Frees the memory of a large transaction.
        if isEmpty, slots.count > 16_384 { self = KeyTable() }
        return value
    }

    @inlinable
    func home(_ position: Position) -> Int {
        Int(truncatingIfNeeded: position.rawValue) & (slots.count - 1)
    }

    @inlinable func next(_ slot: Int) -> Int { (slot + 1) & (slots.count - 1) }

    @inlinable
    func slot(of index: Int) -> Int {
        var slot = home(keys[index].position)
        while slots[slot] != index + 1 { slot = next(slot) }
        return slot
    }

    @inlinable
    mutating func link(_ index: Int) {
        var slot = home(keys[index].position)
        while slots[slot] != 0 { slot = next(slot) }
        slots[slot] = Int32(index + 1)
    }
}

extension KeyTable: Sendable where Value: Sendable {}
