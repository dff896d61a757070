internal import MartletRecords

/// Chooses the SST file whose key range is worth compacting, from estimates of each file's garbage.
///
/// Compacting a range rewrites all files that overlap it, so their garbage and their live data
/// count too, each by the part of its own range that lies inside.
struct GarbagePlan: Sendable {
    struct Choice: Equatable {
        let table: LiveTable
        /// The live data that is rewritten, about.
        let keptBytes: UInt64
    }

    /// The least share of garbage in a range. Under steady writes a tenth is normal, and RocksDB's
    /// own compactions remove it for less.
    static let quietShareMin = 0.09
    private static let busyShareMin = 0.33
    private static let gainBytesMin = Double(16 << 10)

    private var tables: [LiveTable] = []
    /// By file name; absent for no garbage, as far as is known.
    private var shares: [String: Double] = [:]

    /// The database consists of these files now.
    mutating func follow(_ tables: [LiveTable]) {
        self.tables = tables
        let names = Set(tables.map(\.name))
        shares = shares.filter { names.contains($0.key) }
    }

    mutating func note(_ share: Double, of table: LiveTable) {
        shares[table.name] = share > 0 ? share : nil
    }

    /// Of the ranges that pay, the smallest: space comes back step by step.
    func next(isQuiet: Bool) -> Choice? {
        let shareMin = isQuiet ? Self.quietShareMin : Self.busyShareMin
        var best: (choice: Choice, bytes: Double)?
        for table in tables where shares[table.name, default: 0] >= shareMin {
            var (bytes, gain) = (0.0, 0.0)
            for other in tables where other.family == table.family {
                let inside = Double(other.size) * Self.part(of: other, inside: table)
                bytes += inside
                gain += inside * shares[other.name, default: 0]
            }
            guard gain >= max(Self.gainBytesMin, bytes * shareMin), bytes < best?.bytes ?? .infinity
            else { continue }
            best = (Choice(table: table, keptBytes: UInt64(max(0, bytes - gain))), bytes)
        }
        return best?.choice
    }

    /// As if its keys were spread evenly.
    private static func part(of table: LiveTable, inside range: LiveTable) -> Double {
        guard !table.last.lexicographicallyPrecedes(range.first),
            !range.last.lexicographicallyPrecedes(table.first)
        else { return 0 }
        let (first, last) = (KeyNumber(table.first).value, KeyNumber(table.last).value)
        guard first < last else { return 1 }
        let start = max(first, KeyNumber(range.first).value)
        let end = min(last, KeyNumber(range.last).value)
        return Double(end - start) / Double(last - first)
    }
}
