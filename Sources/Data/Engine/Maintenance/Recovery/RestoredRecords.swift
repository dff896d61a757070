internal import MartletCausality
public import MartletObjects
public import MartletRecords

/// Stores the merged objects of a backup in the database of a new cluster.
public enum RestoredRecords {
    /// Returns the head record; nil if a page is corrupt.
    ///
    /// - Parameters:
    ///   - cache: reads the new database.
    ///   - write: applies a batch of pages.
    public static func head<Failure>(
        of object: Object, named name: [UInt8], _ cache: PageCache,
        write: ([WriteBatch.Change]) throws(Failure) -> Void
    ) throws(Failure) -> [UInt8]? {
        let object = object.context.hasRetiredActors ? object.withoutRetiredActors : object
        guard object.isPaged, object.cellsSize > cache.limits.leafSizeMax else {
            let record = object.encoded()
            return object.isCorrupt ? nil : record
        }
        let generation = Dot(actor: .log, counter: 0).fingerprint(salt: object.fingerprint)
        let empty = PagedCollection(
            generation: generation, prefix: RecordKey.cells(ofHead: name, generation: generation),
            cache)
        var (copy, source) = (
            CollectionCopy(into: empty, reusing: nil), CopySource(object, cache.limits)
        )
        while !copy.isComplete {
            var writes = PageWrites(batch: 0)
            guard copy.advance(from: &source, current: object, into: &writes) else { return nil }
            try write(writes.changes)
            cache.noteWritten(0)
        }
        return object.isCorrupt ? nil : copy.pages.outline
    }
}
