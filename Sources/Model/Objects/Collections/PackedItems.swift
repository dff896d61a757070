internal import MartletCausality
internal import MartletEssentials
internal import MartletHashing

/// One item of a `PackedItems`. Items sort by key and then by name.
struct PackedItem: Sendable {
    let key: UInt64
    /// Of the name and the payload, and in an index also of the key.
    let hash: UInt64
    /// The buffer that the item shares with its neighbors.
    let bytes: [UInt8]
    let nameRange: Range<Int>
    let payloadRange: Range<Int>

    var name: ArraySlice<UInt8> { bytes[nameRange] }
    var payload: ArraySlice<UInt8> { bytes[payloadRange] }

    func precedes(_ other: PackedItem) -> Bool {
        key == other.key ? name.lexicographicallyPrecedes(other.name) : key < other.key
    }
}

/// A sequence of named byte strings in two allocations, however many there are.
struct PackedItems: Sendable {
    private struct Slot: Sendable {
        let key: UInt64
        let hash: UInt64
        var nameEnd: UInt32
        var end: UInt32
    }

    /// What an item takes in memory besides its name and payload.
    static let overhead = MemoryLayout<Slot>.stride

    private var slots: [Slot] = []
    private var bytes: [UInt8] = []

    init() {}

    init(count: Int, size: Int) {
        slots.reserveCapacity(count)
        bytes.reserveCapacity(size)
    }

    var count: Int { slots.count }
    var isEmpty: Bool { slots.isEmpty }
    var indices: Range<Int> { slots.indices }
    /// Of all names and payloads.
    var size: Int { bytes.count }

    func key(at index: Int) -> UInt64 { slots[index].key }
    func hash(at index: Int) -> UInt64 { slots[index].hash }
    func name(at index: Int) -> ArraySlice<UInt8> {
        bytes[start(of: index)..<Int(slots[index].nameEnd)]
    }
    func hasPayload(at index: Int) -> Bool { slots[index].nameEnd < slots[index].end }

    /// - Parameter item: a name and then a payload, as long as the item at `index`.
    func has(_ item: Span<UInt8>, nameSize: Int, at index: Int) -> Bool {
        Int(slots[index].nameEnd) - start(of: index) == nameSize
            && slots[index].hash == xxh3(item) &+ UInt64(nameSize)
    }

    func size(of range: Range<Int>) -> Int {
        start(of: range.upperBound) - start(of: range.lowerBound)
    }
    func hashSum(of range: Range<Int>) -> UInt64 { range.reduce(0) { $0 &+ slots[$1].hash } }

    private func start(of index: Int) -> Int { index == 0 ? 0 : Int(slots[index - 1].end) }

    subscript(index: Int) -> PackedItem {
        let slot = slots[index]
        return PackedItem(
            key: slot.key, hash: slot.hash, bytes: bytes,
            nameRange: start(of: index)..<Int(slot.nameEnd),
            payloadRange: Int(slot.nameEnd)..<Int(slot.end))
    }

    /// The number of items that sort before this key and name. The items must be sorted.
    func lowerBound(key: UInt64, name: ArraySlice<UInt8>) -> Int {
        indices.partitionPoint { index in
            slots[index].key == key
                ? self.name(at: index).lexicographicallyPrecedes(name) : slots[index].key < key
        }
    }

    /// - Parameter payload: appends the payload to the buffer.
    mutating func append(
        key: UInt64, name: Span<UInt8>, hashesKey: Bool = false,
        payload: (inout [UInt8]) -> Void = { _ in }
    ) {
        let start = bytes.count
        bytes.append(copying: name)
        payload(&bytes)
        appendSlot(key: key, start: start, nameEnd: start + name.count, hashesKey: hashesKey)
    }

    /// - Parameter item: the name and then the payload.
    mutating func append(key: UInt64, nameSize: Int, of item: Span<UInt8>) {
        let start = bytes.count
        bytes.append(copying: item)
        appendSlot(key: key, start: start, nameEnd: start + nameSize, hashesKey: false)
    }

    private mutating func appendSlot(key: UInt64, start: Int, nameEnd: Int, hashesKey: Bool) {
        var hash = xxh3(bytes.span.extracting(start..<bytes.count)) &+ UInt64(nameEnd - start)
        if hashesKey { hash = Dot(actor: Actor(rawValue: key), counter: 0).fingerprint(salt: hash) }
        slots.append(Slot(key: key, hash: hash, nameEnd: UInt32(nameEnd), end: UInt32(bytes.count)))
    }

    mutating func append(_ item: PackedItem) {
        let nameEnd = bytes.count + item.nameRange.count
        bytes += item.bytes[item.nameRange.lowerBound..<item.payloadRange.upperBound]
        slots.append(
            Slot(key: item.key, hash: item.hash, nameEnd: UInt32(nameEnd), end: UInt32(bytes.count))
        )
    }

    /// Appends the item's key and name without its payload.
    mutating func appendName(of item: PackedItem) {
        let buffer = item.bytes
        append(key: item.key, name: buffer.span.extracting(item.nameRange))
    }

    mutating func append(_ range: Range<Int>, of other: PackedItems) {
        let source = other.start(of: range.lowerBound)..<other.start(of: range.upperBound)
        let shift = UInt32(truncatingIfNeeded: bytes.count - source.lowerBound)
        bytes += other.bytes[source]
        let first = slots.count
        slots += other.slots[range]
        for index in first..<slots.count where shift != 0 {
            slots[index].nameEnd &+= shift
            slots[index].end &+= shift
        }
    }

    /// Appends each item's sized name and sized payload.
    func appendItems(withKeys: Bool, to output: inout [UInt8]) {
        let bytes = bytes
        for index in indices {
            let slot = slots[index]
            let (name, payload) = (
                start(of: index)..<Int(slot.nameEnd), Int(slot.nameEnd)..<Int(slot.end)
            )
            if withKeys { output.appendLittleEndian(slot.key) }
            output.appendVarint(UInt64(name.count))
            output.append(copying: bytes.span.extracting(name))
            output.appendVarint(UInt64(payload.count))
            output.append(copying: bytes.span.extracting(payload))
        }
    }

    /// Ascending, without repetition.
    var isSorted: Bool { indices.allSatisfy(isInOrder) }

    /// Whether the item sorts after the one before it.
    func isInOrder(at index: Int) -> Bool {
        index == 0 || key(at: index - 1) < key(at: index) || self[index - 1].precedes(self[index])
    }

    /// Whether `isWanted` holds for each item that `other` lacks or has with another payload. Both
    /// must be sorted.
    func allSatisfy(beyond other: PackedItems, _ isWanted: (PackedItem) -> Bool) -> Bool {
        var next = 0
        for index in indices {
            let hash = hash(at: index)
            if let same = (next..<other.count).first(where: { other.hash(at: $0) == hash }) {
                next = same + 1
            } else if !isWanted(self[index]) {
                return false
            }
        }
        return true
    }

    func sorted() -> PackedItems {
        guard count > 1 else { return self }
        var order = indices.map { (key: slots[$0].key, index: $0) }
        order.sort { left, right in
            guard left.key == right.key else { return left.key < right.key }
            return name(at: left.index).lexicographicallyPrecedes(name(at: right.index))
        }
        var result = PackedItems(count: count, size: size)
        for (_, index) in order { result.append(index..<index + 1, of: self) }
        return result
    }
}

extension RandomAccessCollection where Index == Int {
    /// The first index whose element fails `isBefore`, by binary search.
    func partitionPoint(_ isBefore: (Element) -> Bool) -> Int {
        var (low, high) = (startIndex, endIndex)
        while low < high {
            let middle = (low + high) / 2
            if isBefore(self[middle]) { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
