internal import MartletObjects
internal import MartletRecords
internal import MartletSearch

/// Gives queries and backfills their snapshots of a simulated disk. A run has one thread.
struct SimulatedIndexes: IndexStorage, @unchecked Sendable {
    private struct Snapshot: IndexSnapshot {
        let disk: Disk

        var pages: any PageStorage { SimulatedPages(disk.records.cells) }

        func read(_ key: [UInt8], from family: Family) -> [UInt8]? { disk[family, key] }

        func scan(
            _ family: Family, from start: [UInt8], to end: [UInt8], fillsCache: Bool,
            visit: (Span<UInt8>, Span<UInt8>) -> ScanStep
        ) throws(ReadFailure) {
            if family == .objects, disk.hasDamage(from: start, to: end) { throw ReadFailure() }
            var next = start
            for record in disk.scan(family, from: start, to: end, .unlimited).records
            where !record.key.lexicographicallyPrecedes(next) {
                let (key, value) = (record.key, record.value)
                switch visit(key.span, value.span) {
                case .next: break
                case .seek(let later): next = later
                case .stop: return
                }
            }
        }
    }

    unowned let machine: Machine

    func snapshot() -> any IndexSnapshot { Snapshot(disk: machine.disk) }
}
