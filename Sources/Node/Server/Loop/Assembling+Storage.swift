internal import MartletEngine
internal import MartletObjects
internal import MartletRecords
internal import MartletStorage

extension Assembling {
    /// Reads the cell records. Blocks: never on a loop.
    mutating func read(from storage: any StorageEngine) throws(StorageError) {
        let empty = self
        do throws(StorageError) {
            _ = try storage.scan(.objects, from: start, to: end, limits: .everyRecord) {
                add(key: $0, value: $1)
            }
        } catch {
            guard error.isDamage else { throw error }
            // A scan fails at a corrupt block even if a repair has rewritten all cells in newer
            // files. Skipping the block is safe, since the outline has a hash of the cells.
            self = empty
            _ = try storage.scanReadable(
                .objects, from: start, to: end, limits: .everyRecord, skipped: { _, _, _ in },
                visit: { add(key: $0, value: $1) })
            if object == nil { throw error }
        }
    }
}

extension StorageEngine {
    /// The object of a head record that is an outline; nil if its cells do not match it.
    func assemble(_ head: Record) throws(StorageError) -> Object? {
        var assembling = Assembling(head: head.key, head.value)
        try assembling?.read(from: self)
        return assembling?.object
    }
}
