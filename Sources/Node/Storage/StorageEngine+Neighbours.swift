internal import MartletRecords

extension StorageEngine {
    /// A point read costs about as much as stepping over this many records.
    private static var stepsPerRead: Int { 8 }

    /// The head records with these ascending keys, nil where there is none. It scans for as long as
    /// they lie close together, and reads the rest one by one. Blocks.
    ///
    /// - Parameter bytesMax: the result ends with the value that reaches this total.
    public func readHeads(_ keys: [[UInt8]], bytesMax: Int) throws(StorageError) -> [[UInt8]?] {
        guard let first = keys.first, let last = keys.last else { return [] }
        var (values, bytes, steps) = ([[UInt8]?](), 0, 0)
        values.reserveCapacity(keys.count)
        let limits = ScanLimits(entriesMax: .max, bytesMax: bytesMax)
        let ending = try scan(.objects, from: first, to: last + [0], limits: limits) { key, value in
            while values.count < keys.count, case let order = keys[values.count].order(to: key),
                order <= 0
            {
                let copy =
                    unsafe order < 0 ? nil : value.withUnsafeBufferPointer { unsafe Array($0) }
                bytes += copy?.count ?? 0
                values.append(copy)
            }
            steps += 1
            return steps < Self.stepsPerRead * (values.count + 4)
        }
        guard case .more = ending else {
            return values + repeatElement(nil, count: keys.count - values.count)
        }
        var cpu = CPUYield()
        for key in keys[values.count...] where bytes < bytesMax {
            cpu.step()
            switch try read(key, from: .objects, mayBlock: true, fillsCache: false) {
            case .found(let value):
                bytes += value.count
                values.append(value)
            case .absent: values.append(nil)
            case .notInMemory: return values
            }
        }
        return values
    }
}

extension [UInt8] {
    /// Like the result of `memcmp`.
    fileprivate func order(to other: Span<UInt8>) -> Int {
        for index in 0..<Swift.min(count, other.count) where self[index] != other[index] {
            return Int(self[index]) - Int(other[index])
        }
        return count - other.count
    }
}
