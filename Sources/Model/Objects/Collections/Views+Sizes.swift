internal import MartletEssentials

// What a command can learn about elements without holding copies of them.

extension KeyView.Contents {
    /// The bytes of all elements, or of a stream's entries.
    public var size: Int {
        switch self {
        case .string(let bytes): bytes.count
        case .pagedString(let string): string.storedSize
        case .hash(let hash):
            hash.table.sum(hash.table.cells.indices) {
                hash.isLive($0) ? $0.nameRange.count + hash.table.valueSize(of: $0) : 0
            }
        case .set(let set): set.table.sum(set.table.cells.indices) { $0.nameRange.count }
        case .sortedSet(let set): set.size(of: 0..<set.count)
        case .list(let list): list.size(of: 0..<list.count)
        case .stream(let stream): stream.extent(of: 0..<stream.count).bytes
        case .document(let document):
            document.table.sum(document.table.cells.indices) {
                $0.nameRange.count + document.table.valueSize(of: $0)
            }
        }
    }
}

extension HashView {
    public func contains(_ name: [UInt8]) -> Bool { table.item(named: name).map(isLive) ?? false }

    /// The name of `field(at:)`.
    public func name(at index: Int) -> [UInt8] { Array(indexed.table.cells[index].name) }
}

extension SortedSetView {
    /// The bytes of the members at `ranks`, which is within `0..<count`.
    public func size(of ranks: Range<Int>) -> Int {
        var size = 0
        table.index.forEach(in: ranks) { size += $0.nameRange.count }
        return size
    }

    /// The score and the length of each member at `ranks`, which is within `0..<count`.
    public func scores(in ranks: Range<Int>) -> [(score: Double, size: Int)] {
        table.index.map(ranks) { (ScoredMember($0).score, $0.nameRange.count) }
    }
}

extension ListView {
    /// The bytes of the elements at `indices`, which is within `0..<count`.
    public func size(of indices: Range<Int>) -> Int { table.sum(indices, table.valueSize) }

    /// Those of `indices` at which the list has `element`.
    public func indices(of element: [UInt8], in indices: Range<Int>) -> [Int] {
        let matches = table.cells.map(indices) {
            table.valueSize(of: $0) == element.count && table.value(of: $0) == element
        }
        return zip(indices, matches).filter(\.1).map(\.0)
    }
}

extension StreamView {
    /// About the bytes of the entries at `indices`, and the number of their names and values.
    public func extent(of indices: Range<Int>) -> (bytes: Int, values: Int) {
        var (bytes, values) = (0, 0)
        let start = ranks.lowerBound
        table.cells.forEach(in: start + indices.lowerBound..<start + indices.upperBound) { item in
            guard let plain = PlainCell(item, type: .stream) else {
                return bytes += item.payloadRange.count
            }
            var reader = ByteReader(item.bytes, in: plain.value)
            let count = (try? reader.readCount()) ?? 0
            // Each has a length of at least one byte.
            bytes += max(0, reader.remaining - count)
            values += count
        }
        return (bytes, values)
    }
}

extension CellTable {
    /// The most bytes in one page of a scan, unless its first cell has more.
    private static let pageSizeMax = 16 << 20

    /// How many of the cells at `ranks` fit a page; at least one.
    func pageCount(of ranks: Range<Int>) -> Int {
        guard totals.encodedSize > Self.pageSizeMax else { return ranks.count }
        var (count, size) = (0, 0)
        _ = cells.contains(in: ranks) { item in
            size += item.nameRange.count + item.payloadRange.count
            if size <= Self.pageSizeMax { count += 1 }
            return size > Self.pageSizeMax
        }
        return max(1, count)
    }

    fileprivate func sum(_ ranks: Range<Int>, _ size: (PackedItem) -> Int) -> Int {
        var total = 0
        cells.forEach(in: ranks) { total += size($0) }
        return total
    }

    fileprivate func valueSize(of item: PackedItem) -> Int {
        PlainCell(item, type: type)?.value.count ?? value(of: item).count
    }
}
