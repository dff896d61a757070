public import MartletRecords

extension StorageEngine {
    /// Scans like `scan`, and goes on past what cannot be read. `skipped` is told between which
    /// keys that was; the second is nil when nothing is readable any more. What lies there in
    /// tables that are whole, or in memory, is visited all the same.
    public func scanReadable(
        _ family: Family, from start: [UInt8], to end: [UInt8]?, limits: ScanLimits,
        skipped: (_ last: [UInt8], _ next: [UInt8]?, StorageError) -> Void,
        visit: (_ key: Span<UInt8>, _ value: Span<UInt8>) -> Bool
    ) throws(StorageError) -> ScanEnd {
        var from = start
        var left = limits
        while true {
            var last = from
            var hasVisited = false
            do throws(StorageError) {
                return try scan(family, from: from, to: end, limits: left) { key, value in
                    last.removeAll(keepingCapacity: true)
                    unsafe key.withUnsafeBufferPointer { unsafe last.append(contentsOf: $0) }
                    hasVisited = true
                    left.spend(key.count + value.count)
                    return visit(key, value)
                }
            } catch {
                guard error.isDamage else { throw error }
                let next = try readableStart(family, after: last, before: end)
                skipped(last, next, error)
                let ending = try visitEach(
                    family, from: hasVisited ? last + [0] : from, to: next ?? end, &left, visit)
                guard let next, case .finished = ending else { return ending }
                from = next
            }
        }
    }

    /// The first keys that cannot be read for these blocks, and of which other tables have older
    /// records. Blocks: never on a loop.
    public func hiddenKeys(behind blocks: DamagedBlocks) throws(StorageError) -> [[UInt8]] {
        try hiddenKeys(blocks.family, from: blocks.start, to: blocks.end) { _ in true }
    }

    func hiddenKeys(
        _ family: Family, from start: [UInt8], to end: [UInt8], where isWanted: ([UInt8]) -> Bool
    ) throws(StorageError) -> [[UInt8]] {
        let countMax = 1024
        var from = start
        while true {
            let keys = try readableKeys(family, from: from, to: end, countMax: countMax)
            let hidden = keys.filter {
                isWanted($0) && (try? read($0, from: family, mayBlock: true)) == nil
            }
            guard hidden.isEmpty, keys.count == countMax else { return hidden }
            from = keys[countMax - 1] + [0]
        }
    }

    /// Reads each key by itself, where a scan cannot.
    private func visitEach(
        _ family: Family, from start: [UInt8], to end: [UInt8]?, _ left: inout ScanLimits,
        _ visit: (_ key: Span<UInt8>, _ value: Span<UInt8>) -> Bool
    ) throws(StorageError) -> ScanEnd {
        let countMax = 1024
        var from = start
        while true {
            let keys = try readableKeys(family, from: from, to: end, countMax: countMax)
            for key in keys {
                let isCell = family == .objects && RecordKey.head(ofCell: key.span) != nil
                if isCell, left.cells != .visited { continue }
                guard !left.isSpent else { return .more(next: key) }
                guard let value = try readable(key, from: family) else { continue }
                left.spend(key.count + value.count)
                guard visit(key.span, value.span) else { return .more(next: key + [0]) }
            }
            guard keys.count == countMax, let last = keys.last else { return .finished }
            from = last + [0]
        }
    }

    /// The newest record of a key; nil where there is none, or it cannot be read.
    private func readable(
        _ key: [UInt8], from family: Family
    ) throws(StorageError) -> [UInt8]? {
        do throws(StorageError) {
            guard case .found(let value) = try read(key, from: family, mayBlock: true) else {
                return nil
            }
            return value
        } catch {
            guard error.isDamage else { throw error }
        }
        // A read that a table's filter lets in by mistake may run on into a damaged block, where a
        // scan that ends before it does not. Whether a key is seen must not depend on the range: a
        // tree would lack it for ever, and no comparison of keys would miss it.
        var found: [UInt8]?
        // Where this fails, too, the key is lost here.
        _ = try? scan(family, from: key, to: key + [0], limits: .everyRecord) { _, value in
            found = unsafe value.withUnsafeBufferPointer { unsafe Array($0) }
            return true
        }
        return found
    }
}

/// The first 16 bytes of a key as a number, so that places between keys can be named.
struct KeyNumber {
    static let size = 16

    let value: UInt128

    init(_ value: UInt128) { self.value = value }

    init(_ key: [UInt8]) {
        var value: UInt128 = 0
        for index in 0..<Self.size {
            value = value << 8 | UInt128(index < key.count ? key[index] : 0)
        }
        self.value = value
    }

    /// The first key with these bytes.
    var key: [UInt8] {
        (0..<Self.size).map { UInt8(truncatingIfNeeded: value >> (8 * (Self.size - 1 - $0))) }
    }

    /// The least number after this one for which `isReadable` holds, if places that are not
    /// readable lie together; some such number if not. Nil when there is none up to `last`.
    func next(upTo last: KeyNumber, isReadable: (KeyNumber) -> Bool) -> KeyNumber? {
        guard value < last.value else { return nil }
        var bad = value
        var step: UInt128 = 1
        var good: UInt128
        repeat {
            let (sum, isOverflow) = bad.addingReportingOverflow(step)
            good = isOverflow ? last.value : min(sum, last.value)
            if isReadable(KeyNumber(good)) { break }
            guard good < last.value else { return nil }
            bad = good
            step = step > .max / 2 ? step : step * 2
        } while true
        while good - bad > 1 {
            let middle = bad + (good - bad) / 2
            if isReadable(KeyNumber(middle)) { good = middle } else { bad = middle }
        }
        return KeyNumber(good)
    }
}
