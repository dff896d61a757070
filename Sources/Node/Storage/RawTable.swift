internal import MartletEssentials
internal import MartletRecords

/// An SST file read without RocksDB, whose `SstFileReader` hides deletions and sequence numbers and
/// gives up on a file whose footer or index is damaged.
struct RawTable {
    let file: BlockFile
    /// In key order.
    let dataBlocks: [BlockHandle]
    let rangeDeletions: [TableEntry]
    /// Whether footer, index, properties and range deletions were all readable.
    let isStructureWhole: Bool
    /// Nil if they are unreadable.
    private let properties: [String: [UInt8]]?

    /// Nil if the file cannot be opened.
    init?(_ path: String) {
        guard let file = BlockFile(path) else { return nil }
        let footer = file.footer
        let indexed = file.dataBlocks
        var metaindex = footer.flatMap { file.block($0.metaindex)?.fields }
        let isIndexed = indexed != nil && metaindex != nil
        let walked = isIndexed ? [] : file.walk()
        // It is the last block of a file.
        metaindex = metaindex ?? walked.last.flatMap { file.block($0)?.fields }
        func metaBlock(_ name: String) -> TableBlock? {
            var reader = ByteReader(metaindex?[name] ?? [])
            return (try? BlockHandle(from: &reader)).flatMap { file.block($0) }
        }
        let deletionsName = "rocksdb.range_del"
        let deletions =
            metaindex?[deletionsName] == nil ? [] : metaBlock(deletionsName)?.rangeDeletions
        self.file = file
        dataBlocks = indexed ?? Array(walked.prefix { file.block($0)?.records != nil })
        rangeDeletions = deletions ?? []
        properties = metaBlock("rocksdb.properties")?.fields
        isStructureWhole = isIndexed && properties != nil && deletions != nil
    }

    /// Of the first readable record.
    var firstKey: [UInt8]? {
        for handle in dataBlocks {
            if let key = file.block(handle)?.records?.first?.key { return key }
        }
        return nil
    }

    /// Nil if the file does not tell, or names one that this build does not know.
    var family: Family? {
        guard let properties else {
            // Only an object's key begins with the hash of what follows.
            guard let name = firstKey, let key = RecordKey.owner(of: name) else { return nil }
            return RecordKey.head(of: ObjectKey(key.bytes, in: key.database)) == name
                ? .objects : nil
        }
        // An ingested file names none, and only objects are ingested.
        guard let name = properties["rocksdb.column.family.name"], !name.isEmpty else {
            return .objects
        }
        return Family.allCases.first { $0.name.utf8.elementsEqual(name) }
    }

    var kind: TableOrigin.Kind {
        guard let properties, properties["rocksdb.external_sst_file.version"] == nil else {
            return .ingested
        }
        // Only a flush knows when its oldest key was written.
        return properties["rocksdb.oldest.key.time", default: [0]] == [0] ? .rewritten : .flushed
    }
}
