/// The figures of a stream from which a group's `entries-read` and `lag` are derived. Both are
/// unknown where a deleted entry may lie in the range that would have to be counted.
public struct StreamCounters: Sendable {
    public let metadata: StreamMetadata
    public let length: Int
    /// Zero in an empty stream.
    public let firstID: StreamID

    public init(_ metadata: StreamMetadata, length: Int, firstID: StreamID?) {
        self.metadata = metadata
        self.length = length
        self.firstID = firstID ?? .zero
    }

    /// How many entries were ever added up to `id`; nil if that is unknown.
    public func entriesAdded(upTo id: StreamID) -> Int64? {
        let added = metadata.entriesAdded
        if added == 0 || id == metadata.lastID { return added }
        guard id < metadata.lastID else { return nil }
        if length == 0 { return added }
        guard !hasGap(from: .zero), id <= firstID else { return nil }
        return added - Int64(length) + (id == firstID ? 1 : 0)
    }

    /// How many entries the group has yet to read; nil if that is unknown.
    public func lag(of group: StreamGroup) -> Int64? {
        guard metadata.entriesAdded > 0, length > 0 else { return 0 }
        // Entries that were trimmed before the group read them are not counted.
        if group.lastDeliveredID < firstID, !hasGap(from: .zero) { return Int64(length) }
        let counted = hasGap(from: group.lastDeliveredID) ? nil : group.entriesRead
        let read = counted ?? entriesAdded(upTo: group.lastDeliveredID)
        return read.map { metadata.entriesAdded - $0 }
    }

    /// Moves the group to the entry that follows its position. Its count goes on only if no entry
    /// can have been removed in between, and is corrected at the stream's end.
    public func advance(_ group: inout StreamGroup, to id: StreamID) {
        if let read = group.entriesRead, read < .max, id != metadata.lastID,
            group.lastDeliveredID >= firstID, !hasGap(from: group.lastDeliveredID)
        {
            group.entriesRead = read + 1
        } else {
            group.entriesRead = entriesAdded(upTo: id)
        }
        group.lastDeliveredID = id
    }

    private func hasGap(from id: StreamID) -> Bool {
        length > 0 && metadata.maxDeletedID != .zero && max(firstID, id) <= metadata.maxDeletedID
    }
}
