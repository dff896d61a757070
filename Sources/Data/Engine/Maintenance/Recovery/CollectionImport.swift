internal import MartletCausality
public import MartletObjects
public import MartletRecords

/// Merges the members' versions of a large collection into a database that a restore is filling,
/// in bounded steps.
public struct CollectionImport {
    private let name: [UInt8]
    private let cache: PageCache
    private let stored: PagedCollection?
    private let object: Object

    /// - Parameter own: the head record that the database has under `name`.
    public init(_ name: [UInt8], own: [UInt8]?, _ cache: PageCache) {
        (self.name, self.cache) = (name, cache)
        stored = own.flatMap { PagedHead(name, $0) }?.open(cache)
        object = stored?.object ?? own.flatMap { try? Object(decoding: $0) } ?? Object()
    }

    /// What a hint's patch adds. All members' objects must have been merged before.
    public func object(of patch: ObjectPatch) -> Object? {
        patch.completed(with: object)?.object ?? patch.detached(onto: object)
    }

    /// The head record for the new cluster, once all is merged; nil if a page is corrupt.
    public var headWithoutRetiredActors: [UInt8]? {
        let result = object.withoutRetiredActors
        guard let stored else { return result.encoded() }
        return stored.isCorrupt
            ? nil : result.outline(generation: stored.generation, deltaCount: stored.deltaCount)
    }

    /// Returns false if a page is corrupt, in which case the key stays as it was.
    ///
    /// - Parameter write: applies a batch.
    public func merge<Failure>(
        _ other: Object, _ write: ([WriteBatch.Change]) throws(Failure) -> Void
    ) throws(Failure) -> Bool {
        var (merged, writes) = (object, PageWrites(batch: 0))
        let isChanged = merged.merge(other)
        guard !object.isCorrupt, !other.isCorrupt else { return false }
        guard isChanged else { return true }
        let head: [UInt8]
        var replaced = stored?.prefix
        if !merged.isPaged || merged.cellsSize <= cache.limits.leafSizeMax {
            head = merged.encoded()
        } else if var stored, stored.holds(merged),
            let changes = CellChanges(from: object, to: merged)
        {
            guard stored.store(merged, changes, into: &writes), stored.fold(into: &writes) else {
                return false
            }
            (head, replaced) = (stored.outline, nil)
        } else {
            let generation = Dot(actor: .log, counter: stored?.generation ?? 0).fingerprint(
                salt: merged.fingerprint)
            let empty = PagedCollection(
                generation: generation,
                prefix: RecordKey.cells(ofHead: name, generation: generation), cache)
            var (copy, source) = (
                CollectionCopy(into: empty, reusing: nil), CopySource(merged, cache.limits)
            )
            while !copy.isComplete {
                guard copy.advance(from: &source, current: merged, into: &writes) else {
                    return false
                }
                try write(exchange(&writes, with: PageWrites(batch: 0)).changes)
                cache.noteWritten(0)
            }
            head = copy.pages.outline
        }
        guard !merged.isCorrupt else { return false }
        let deletion = replaced.map {
            [WriteBatch.Change.deleteRange(.objects, from: $0, to: RecordKey.end(ofCells: $0))]
        }
        try write(writes.changes + [.put(.objects, key: name, value: head)] + (deletion ?? []))
        return true
    }
}
