internal import MartletObjects
internal import MartletRecords

extension ShardContext {
    mutating func write(_ writes: PageWrites) {
        for change in writes.changes { write(change) }
        work.noteStored(bytes: writes.records.reduce(0) { $0 + 128 + ($1.value?.count ?? 0) })
    }

    mutating func deleteCells(under prefix: [UInt8]) {
        write(.deleteRange(.objects, from: prefix, to: RecordKey.end(ofCells: prefix)))
    }
}

extension PageWrites {
    var changes: [WriteBatch.Change] {
        records.map { key, value in
            value.map { .put(.objects, key: key, value: $0) } ?? .delete(.objects, key: key)
        }
    }
}
