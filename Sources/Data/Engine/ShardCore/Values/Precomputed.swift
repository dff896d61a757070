internal import MartletCausality
internal import MartletCommands
internal import MartletObjects
internal import MartletRecords

/// What a worker has made of a long command, or of a peer's large record.
///
/// Nothing has taken effect: the command or the write takes its usual path afterwards, and uses the
/// parts that still apply. Any part may be missing.
public struct Precomputed: Sendable {
    enum Subject: Sendable, Equatable {
        case command(Operation)
        case record([UInt8])
    }

    let key: ObjectKey
    let subject: Subject
    /// The fingerprint of the object, and the time, that the worker has seen.
    let base: UInt64
    let nowMs: UInt64
    let startedNs: UInt64

    var outcome: Outcome?
    /// Of the command's write.
    var event: (dot: Dot, stamp: Timestamp)?
    /// The object after the command's write, or the one that the record stands for.
    var object: Object?
    /// The command's write, for the other replicas.
    var record: [UInt8]?
    /// A new generation that holds `object`, and its records, last first.
    var pages: PagedCollection?
    var pageChanges: [WriteBatch.Change] = []

    /// Whether a record changes so much of a collection with `size` bytes of cells that a worker
    /// should write all of it anew. The factor bounds the extra writes, the cap the extra memory.
    static func isWorthRewriting(size: Int, for record: [UInt8], _ settings: ShardSettings) -> Bool
    {
        // An element takes about half of its counted size in a record.
        guard !Object.isWholeCollection(record: record.span) else {
            return record.count > settings.loopSizeMax / 2
        }
        return ObjectPatch.changeCount(in: record) * Value.elementOverhead > settings.loopSizeMax
            && size <= record.count + min(8 * record.count, 64 << 20)
    }

    /// Takes `new` as the object, on pages of its own if that is worth it.
    mutating func rewrite(
        _ new: Object, for record: [UInt8], into empty: PagedCollection, _ settings: ShardSettings
    ) {
        object = new
        guard new.cellCount > 1, record.count <= settings.recordSizeMax,
            new.cellCount > settings.inlineCellsMax || new.cellsSize > settings.pageLimits.stepSize,
            Self.isWorthRewriting(size: new.cellsSize, for: record, settings)
        else { return }
        // Nothing reads the pages before they are written, so the cache need not pin them.
        var (filled, writes) = (empty, PageWrites(batch: 0))
        guard filled.fill(with: new, into: &writes) else { return object = nil }
        (object, pages, pageChanges) = (filled.object, filled, writes.changes.reversed())
    }
}
