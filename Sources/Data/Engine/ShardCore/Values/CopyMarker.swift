internal import MartletObjects
public import MartletRecords

/// Names pages that no head refers to yet, so that a start can delete what a crash has left. It is
/// deleted in the batch that drops the pages or stores their head.
///
/// On disk, in `Family.meta`. Never reorder or reuse.
///
///     key      "copy-", the prefix of the pages (`RecordKey.cells`)
///     value    empty
public enum CopyMarker {
    public static let keysStart = Array("copy-".utf8)
    public static let keysEnd = Array("copy.".utf8)

    static func key(of prefix: [UInt8]) -> [UInt8] { keysStart + prefix }

    /// Deletes the marker with this key, and its pages. A salvaged directory can have both a marker
    /// and the head that came later, so pages stay unless their head is known not to use them.
    ///
    /// - Parameter read: returns a record of `Family.objects`, or nil if there is none.
    public static func cleanup(of key: [UInt8], read: ([UInt8]) throws -> [UInt8]?)
        -> [WriteBatch.Change]
    {
        let prefix = Array(key.dropFirst(keysStart.count))
        let deletion = WriteBatch.Change.delete(.meta, key: key)
        guard let name = RecordKey.head(ofCell: prefix.span) else { return [deletion] }
        do {
            if let generation = try read(name).map(Object.init(head:))?.cellGeneration,
                RecordKey.cells(ofHead: name, generation: generation) == prefix
            {
                return [deletion]
            }
        } catch {
            // The repair of the head deletes all of the key's other pages.
            return [deletion]
        }
        return [deletion, .deleteRange(.objects, from: prefix, to: RecordKey.end(ofCells: prefix))]
    }
}
