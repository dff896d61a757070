public import MartletCausality
internal import MartletCommands
internal import MartletEssentials
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// Builds a page of a scan from stored records, which it is given in order.
public struct PageReader {
    private let scan: PageScan
    private let flushed: Timestamp
    private let nowMs: UInt64
    public private(set) var page = PageScan.Page()
    private var last: ScanCursor?
    /// Records of other databases that were passed over.
    private var foreignCount = 0
    /// The bound on the size of a page's records, and so of its keys.
    static let bytesMax = 4 << 20

    /// - Parameter flushed: entries up to this timestamp are ignored, even if still stored.
    public init(_ scan: PageScan, flushed: Timestamp, nowMs: UInt64) {
        self.scan = scan
        self.flushed = flushed
        self.nowMs = nowMs
    }

    /// Returns false when the page is full: it ends before this record.
    public mutating func add(_ recordKey: [UInt8], _ record: [UInt8]) -> Bool {
        let key: ObjectKey
        switch RecordKind(of: recordKey) {
        case .head(let head): key = head
        // It belongs to the head before it.
        case .unknown: return true
        }
        let isFull =
            page.recordCount >= min(scan.recordsMax, PageScan.pageRecordsMax)
            || page.byteCount >= Self.bytesMax || page.keys.count >= scan.keysMax
            || foreignCount >= PageScan.pageRecordsMax
        let cursor = ScanCursor(before: key.position)
        if isFull, cursor != last {
            page.next = cursor
            return false
        }
        last = cursor
        page.byteCount += recordKey.count + record.count
        guard key.database == scan.database else {
            foreignCount += 1
            return true
        }
        page.recordCount += 1
        guard scan.match?.matches(key.bytes) ?? true else { return true }
        switch isShown(record) {
        case true?: page.keys.append(key.bytes)
        case false?: break
        case nil: page.isDamaged = true
        }
        return true
    }

    /// Whether the record has a live value of the scan's type; nil if it cannot be decoded.
    private func isShown(_ record: [UInt8]) -> Bool? {
        guard var object = try? Object(head: record) else { return nil }
        if object.latestStamp <= flushed { return false }
        object.dropEntries(upTo: flushed)
        return object.isLive(nowMs: nowMs) && (scan.type == nil || scan.type == object.typeName)
    }
}
