public import MartletRecords

extension RocksDBStorage {
    public func scan(
        _ family: Family, from start: [UInt8], to end: [UInt8]?, limits: ScanLimits,
        visit: (_ key: Span<UInt8>, _ value: Span<UInt8>) -> Bool
    ) throws(StorageError) -> ScanEnd {
        checkOpen()
        // RocksDB wants bounds in order.
        if let end, !start.lexicographicallyPrecedes(end) { return .finished }
        var iterator = RocksDBIterator(handles, family, from: start, to: end)
        var entries = 0
        var bytes = 0
        var goesOn = true
        let skipsCells = family == .objects && limits.cells != .visited
        var cpu = CPUYield()
        while iterator.isValid {
            cpu.step()
            if skipsCells, let head = iterator.withEntry({ key, _ in RecordKey.head(ofCell: key) })
            {
                iterator.seek(RecordKey.allCells(ofHead: head).to)
                continue
            }
            guard goesOn, entries < limits.entriesMax, bytes < limits.bytesMax else {
                return .more(next: iterator.key)
            }
            goesOn = iterator.withEntry { key, value in
                entries += 1
                bytes += key.count + value.count
                return visit(key, value)
            }
            iterator.next()
        }
        do throws(StorageError) {
            try iterator.checkStatus()
        } catch {
            suspectTable(of: error.reason)
            throw error
        }
        return .finished
    }
}
