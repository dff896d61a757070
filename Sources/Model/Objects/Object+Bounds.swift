internal import MartletCausality
internal import MartletEssentials

// How large an object may become.
//
// What counts is what results, and not what comes: many small steps lead as far as a large one.
// Clients' writes end far below what can be carried, since coordinators that do not see each other
// each let their copy grow, and what they hold is joined later.

extension Object {
    /// Bytes of values in one object that frames between nodes, hints and batches carry, with all
    /// that goes with them. Only a paged collection can be larger.
    public static let payloadSizeMax = 384 << 20

    /// What is too much for a client's write to leave behind.
    public enum Excess: Sendable, Equatable {
        /// So many bytes that the writer has not seen would lie beside its value.
        case siblings(bytes: Int)
        /// The context names single events that no replica is likely to have.
        case events
    }

    /// What speaks against replacing what `seen` covers by `value`, or by nothing.
    ///
    /// - Parameter siblingBytesMax: of all values together; one alone may always be there.
    public func excess(
        writing value: [UInt8]?, seen: Sighting, siblingBytesMax: Int
    ) -> Excess? {
        if let value {
            var beside = 0
            for index in entries.indices where !seen.context.contains(entries[index].dot) {
                if case .register(let bytes) = entries[index].content { beside += bytes.count }
            }
            if beside > 0, beside + value.count > siblingBytesMax {
                return .siblings(bytes: beside)
            }
        }
        return context.hasRoom(for: seen.context) ? nil : .events
    }

    /// Whether what comes of a join with `other` can be stored, sent and read again.
    ///
    /// - Parameter isPaged: whether cells are stored and moved as pages, and so do not count.
    public func canJoin(_ other: Object, isPaged: Bool = false) -> Bool {
        func size(of object: Object) -> Int {
            object.payloadSize - (isPaged ? object.collections?.payloadSize ?? 0 : 0)
        }
        if size(of: self) + size(of: other) <= Self.payloadSizeMax,
            context.isDecodable(with: other.context)
        {
            return true
        }
        var joined = self
        _ = joined.merge(other)
        return size(of: joined) <= Self.payloadSizeMax && joined.context.isDecodable
    }
}
