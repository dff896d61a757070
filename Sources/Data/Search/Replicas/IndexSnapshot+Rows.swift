internal import MartletPlacement
internal import MartletQuery
internal import MartletRecords

extension Span<UInt8> {
    /// Negative if these bytes sort first, and 0 if they are the same.
    ///
    /// - Parameter start: the bytes before it are ignored.
    func compare(_ other: ArraySlice<UInt8>, from start: Int = 0) -> Int {
        let other = other.span
        for index in stride(from: start, to: Swift.min(count, other.count), by: 1)
        where self[index] != other[index] {
            return Int(self[index]) - Int(other[index])
        }
        return count - other.count
    }
}

extension IndexSnapshot {
    /// Visits the rows at these positions, until `body` returns false.
    func scanRows(
        _ keys: IndexKeys, _ positions: ClosedRange<Position>,
        _ body: (_ owner: Span<UInt8>, _ record: Span<UInt8>) -> Bool
    ) throws(ReadFailure) {
        let prefix = keys.rows
        let (from, to) = IndexKeys.range(prefix, positions)
        try scan(IndexKeys.family, from: from, to: to, fillsCache: false) { name, record in
            body(name.extracting(prefix.count..<name.count), record) ? .next : .stop
        }
    }

    /// Reads the records of some owners under one prefix, until `body` returns false.
    ///
    /// - Parameter owner: ascending by its index, which `body` gets.
    func lookUp(
        under prefix: [UInt8], _ indices: Range<Int>, fillsCache: Bool = false,
        owner: (Int) -> ArraySlice<UInt8>,
        _ body: (Int, Span<UInt8>) -> Bool
    ) throws(ReadFailure) {
        // A point read uses filters and the cache. A seek costs as much as a few steps of a scan.
        let (pointReadsMax, stepsMax) = (128, 4)
        guard indices.count > pointReadsMax else {
            for index in indices {
                guard let record = try read(prefix + owner(index), from: IndexKeys.family) else {
                    continue
                }
                guard body(index, record.span) else { return }
            }
            return
        }
        var (index, steps) = (indices.lowerBound, 0)
        let end = prefix + owner(indices.upperBound - 1) + [0]
        try scan(IndexKeys.family, from: prefix + owner(index), to: end, fillsCache: fillsCache) {
            name, record in
            let found = name.extracting(prefix.count..<name.count)
            while index < indices.upperBound {
                let order = found.compare(owner(index))
                if order < 0 { break }
                index += 1
                guard order == 0 else { continue }
                steps = 0
                return body(index - 1, record) ? .next : .stop
            }
            guard index < indices.upperBound else { return .stop }
            steps += 1
            return steps.isMultiple(of: stepsMax) ? .seek(prefix + owner(index)) : .next
        }
    }
}
