/// The journals of the change stream.
extension DataPlane {
    /// Nil while this shard's journals cannot be read.
    public var journalExtents: [JournalExtent]? { store.journals.extents(context) }

    /// The size of the journals, and the entries that this run has added.
    public var journalUsage: (bytes: Int, entries: Int) {
        (store.journals.bytes, store.journals.entryCount)
    }
}
