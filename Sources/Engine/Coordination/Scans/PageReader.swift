public import MartletCausality
internal import MartletCommands
internal import MartletEssentials
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// Makes a page of a scan from the records that a walk over the disk shows it, in their order.
public struct PageReader {
    private let scan: PageScan
    private let flushed: Timestamp
    private let nowMs: UInt64
    public private(set) var page = PageScan.Page()
    private var last: ScanCursor?
    /// Bytes of records, and so of keys, of one page.
    static let bytesMax = 4 << 20

    /// - Parameter flushed: what was written up to this stamp is dropped, though its record may be
    ///   there yet.
    public init(_ scan: PageScan, flushed: Timestamp, nowMs: UInt64) {
        self.scan = scan
        self.flushed = flushed
        self.nowMs = nowMs
    }

    /// Some records were passed that cannot be read.
    public mutating func noteDamage() { page.isDamaged = true }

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
        let cursor = ScanCursor(before: key.position)
        if isFull, cursor != last {
            page.next = cursor
            return false
        }
        last = cursor
        page.recordCount += 1
        page.byteCount += recordKey.count + record.count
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
        guard var object = try? Object(decoding: record) else { return nil }
        if object.latestStamp <= flushed { return false }
        object.dropEntries(upTo: flushed)
        return object.isLive(nowMs: nowMs) && (scan.type == nil || scan.type == object.typeName)
    }
}
