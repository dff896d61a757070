internal import MartletEngine
internal import MartletRecords

/// When something has happened to keys.
struct KeyTimes {
    /// Ascending. Looked up and never iterated.
    private var timesNs: [ObjectKey: [UInt64]] = [:]
    /// For keys that are not known.
    private var anyNs: [UInt64] = []

    mutating func note(_ key: ObjectKey?, atNs timeNs: UInt64) {
        guard let key else { return anyNs.append(timeNs) }
        timesNs[key, default: []].append(timeNs)
    }

    func firstNs(of key: ObjectKey, from startNs: UInt64) -> UInt64? {
        [timesNs[key] ?? [], anyNs].compactMap { Self.first(of: $0, from: startNs) }.min()
    }

    func contains(_ key: ObjectKey, from startNs: UInt64, to endNs: UInt64) -> Bool {
        firstNs(of: key, from: startNs).map { $0 <= endNs } ?? false
    }

    private static func first(of times: [UInt64], from startNs: UInt64) -> UInt64? {
        var (low, high) = (0, times.count)
        while low < high {
            let middle = (low + high) / 2
            if times[middle] < startNs { low = middle + 1 } else { high = middle }
        }
        return low < times.count ? times[low] : nil
    }
}
