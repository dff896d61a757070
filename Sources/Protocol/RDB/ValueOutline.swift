public import MartletObjects

/// What the RDB format states about a collection before or after its elements, summed over parts.
///
/// A part is a `Value` with some of the elements, in order. Entries with one stream ID are in one
/// part, and only a stream's last part has its metadata and groups.
public struct ValueOutline: Sendable {
    public private(set) var partCount = 0
    /// Of elements, or of a stream's nodes.
    private(set) var count = 0
    private(set) var earliestFieldExpiryMs: UInt64?
    private(set) var entryCount = 0
    private(set) var firstID: StreamID?
    /// Whether it is a stream with counters that do not follow from its entries.
    public private(set) var hasStreamCounters = false

    public init() {}

    public init(_ whole: Value) { add(whole) }

    public var hasFieldExpiry: Bool { earliestFieldExpiryMs != nil }

    /// The oldest version that holds all of it.
    var versionMin: RDBVersion { hasFieldExpiry ? .redis74 : hasStreamCounters ? .redis7 : .redis5 }

    public mutating func add(_ part: Value) {
        partCount += 1
        switch part {
        case .string, .sparseString, .document: break
        case .list(let elements), .set(let elements): count += elements.count
        case .sortedSet(let members): count += members.count
        case .hash(let fields):
            count += fields.count
            for case let expiryMs? in fields.lazy.map(\.deadlineMs) {
                earliestFieldExpiryMs = min(expiryMs, earliestFieldExpiryMs ?? .max)
            }
        case .stream(let stream):
            count += [UInt8].nodes(of: stream.entries).count
            entryCount += stream.entries.count
            firstID = firstID ?? stream.entries.first?.id
            let derived = StreamCounters(
                StreamMetadata(lastID: stream.metadata.lastID, entriesAdded: Int64(entryCount)),
                length: entryCount, firstID: firstID)
            hasStreamCounters =
                stream.metadata.maxDeletedID != .zero || stream.metadata.entriesAdded > entryCount
                || stream.groups.map(\.state).contains {
                    ![nil, derived.entriesAdded(upTo: $0.lastDeliveredID)].contains($0.entriesRead)
                }
        }
    }
}

/// Receives all but the last part of a collection that is too large to be decoded into memory.
///
/// Duplicate elements are detected, and members sorted, only within each part.
public struct PartSink {
    let partSize: Int
    let take: (Value) throws -> Void

    /// - Parameter partSize: counted about as in `Value.storedSize`.
    public init(partSize: Int, take: @escaping (Value) throws -> Void) {
        self.partSize = partSize
        self.take = take
    }
}
