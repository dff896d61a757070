internal import MartletCausality
internal import MartletEssentials
public import MartletObjects
internal import MartletPlacement
public import MartletRecords

/// The records of one member's part of a backup.
public protocol BackupRecords: PageStorage {
    /// Visits them from `start` on until `visit` returns false. Returns false after a failure.
    func scan(_ family: Family, from start: [UInt8], _ visit: (Record) -> Bool) -> Bool
}

/// The keys of a cluster's backup in ring order, each merged from all parts and their hints.
///
/// No one replica will do: it may be the one that has missed an acknowledged write.
public struct BackupMerge {
    /// Reads the head records of a part, or its hints for one member.
    private struct Cursor {
        let part: Int
        let family: Family
        /// Of all its records, before their position.
        let prefix: [UInt8]
        var next: [UInt8]?
        var found = FIFO<(name: [UInt8], record: [UInt8])>()
    }

    private static let readSize = 64 << 10
    private static let cacheSize = 32 << 20
    /// What is skipped of a part after a failure: one hash slot.
    private static let skippedPositions: UInt64 = 1 << 50

    private let parts: [(records: any BackupRecords, pages: PageCache)]
    private let flushStamp: Timestamp

    private let verifiesPages: Bool
    private var cursors: [Cursor] = []
    /// The last part of which something could not be read. The caller takes it after each key.
    public var failedPart: Int?

    /// - Parameter verifiesPages: whether to read each collection twice, so that another part
    ///   supplies a corrupt one. Otherwise the caller checks `Object.isCorrupt` after using it.
    public init(
        _ records: [any BackupRecords], flushStamp: UInt64, verifiesPages: Bool
    ) {

        parts = records.map {
            ($0, PageCache($0, sizeMax: max(1 << 20, Self.cacheSize / records.count)))
        }
        (self.flushStamp, self.verifiesPages) = (Timestamp(rawValue: flushStamp), verifiesPages)
        for part in records.indices {
            cursors.append(Cursor(part: part, family: .objects, prefix: [], next: []))
            var next: [UInt8]? = HintRecord.accountsEnd
            while let start = next.take() {
                let isRead = records[part].scan(.hints, from: start) { record in
                    guard let target = try? HintRecord.parseTarget(record.key) else { return true }
                    let range = HintRecord.range(
                        target, Position(rawValue: 0)...Position(rawValue: .max))
                    cursors.append(
                        Cursor(
                            part: part, family: .hints, prefix: range.start.dropLast(8),
                            next: range.start))
                    if record.key.lexicographicallyPrecedes(range.end) { next = range.end }
                    return false
                }
                if !isRead { failedPart = part }
            }
        }
    }

    /// Nil at the end. The object is nil if the key is not wanted, or no part can supply it.
    ///
    /// - Parameter maySkip: whether to continue with a part after a failure.
    public mutating func next(where isWanted: (ObjectKey) -> Bool, maySkip: (_ part: Int) -> Bool)
        -> (key: ObjectKey, object: Object?)?
    {
        for index in cursors.indices { fill(index, maySkip) }
        guard
            let name = cursors.lazy.compactMap({ $0.found.first?.name }).min(by: {
                $0.lexicographicallyPrecedes($1)
            }),
            let key = RecordKey.owner(of: name)
        else { return nil }
        var versions: [(part: Int, record: [UInt8], isHint: Bool)] = []
        for index in cursors.indices {
            while cursors[index].found.first?.name == name,
                let found = cursors[index].found.popFirst()
            {
                versions.append(
                    (cursors[index].part, found.record, cursors[index].family == .hints))
                fill(index, maySkip)
            }
        }
        return (key, isWanted(key) ? merge(versions, named: name) : nil)
    }

    private mutating func fill(_ index: Int, _ maySkip: (Int) -> Bool) {
        while cursors[index].found.isEmpty, let start = cursors[index].next {
            var (cursor, size, last) = (cursors[index], 0, start)
            cursor.next = nil
            let isRead = parts[cursor.part].records.scan(cursor.family, from: start) { record in
                guard record.key.starts(with: cursor.prefix) else { return false }
                (last, size) = (record.key, size + record.key.count + record.value.count)
                if cursor.family == .objects, let head = RecordKey.head(ofCell: last.span) {
                    cursor.next = RecordKey.allCells(ofHead: head).to
                } else if let entry = Self.entry(record, in: cursor.family) {
                    cursor.found.append(entry)
                    if size >= Self.readSize { cursor.next = record.key + [0] }
                } else {
                    failedPart = cursor.part
                }
                return cursor.next == nil
            }
            if !isRead {
                failedPart = cursor.part
                let (position, isEnd) = RecordKey.position(
                    of: Array(last.dropFirst(cursor.prefix.count))
                ).rawValue.addingReportingOverflow(Self.skippedPositions)
                cursor.next =
                    isEnd || !maySkip(cursor.part)
                    ? nil : cursor.prefix + RecordKey.first(at: Position(rawValue: position))
            }
            cursors[index] = cursor
        }
    }

    private static func entry(_ record: Record, in family: Family) -> (
        name: [UInt8], record: [UInt8]
    )? {
        guard family == .hints else {
            return RecordKey.owner(of: record.key).map { _ in (record.key, record.value) }
        }
        return try? (
            RecordKey.head(of: HintRecord.parseKey(record.key)),
            HintRecord.parseValue(record.value).record
        )
    }

    private mutating func merge(
        _ versions: [(part: Int, record: [UInt8], isHint: Bool)], named name: [UInt8]
    ) -> Object? {
        var (merged, last) = (Object(), [UInt8]?.none)
        var patches: [(part: Int, patch: ObjectPatch)] = []
        for (part, record, isHint) in versions where record != last {
            if isHint, ObjectPatch.isPatch(record), let patch = try? ObjectPatch(decoding: record) {
                patches.append((part, patch))
            } else if let object = object(record, named: name, in: part) {
                _ = merged.merge(object)
                if object.isCorrupt { failedPart = part } else { last = record }
            } else {
                failedPart = part
            }
        }
        for (part, patch) in patches.sorted(by: {
            $0.patch.head.context.eventCount < $1.patch.head.context.eventCount
        }) {
            if let object = patch.completed(with: merged)?.object ?? patch.detached(onto: merged) {
                _ = merged.merge(object)
            } else {
                failedPart = part
            }
        }
        // A member may not have finished a flush.
        if flushStamp > .zero, merged.hasEvent(upTo: flushStamp) {
            merged.dropEntries(upTo: flushStamp)
        }
        return merged.isUnknown ? nil : merged
    }

    private func object(_ record: [UInt8], named name: [UInt8], in part: Int) -> Object? {
        if let paged = PagedHead(name, record)?.open(parts[part].pages) {
            return paged.isCorrupt || verifiesPages && !paged.verify() ? nil : paged.object
        }
        guard var cells = Assembling(head: name, record) else {
            return try? Object(decoding: record)
        }
        let prefix = cells.start
        let isRead = parts[part].records.scan(.objects, from: prefix) { cell in
            let (key, value) = (cell.key, cell.value)
            return key.starts(with: prefix) && cells.add(key: key.span, value: value.span)
        }
        return isRead ? cells.object : nil
    }
}
