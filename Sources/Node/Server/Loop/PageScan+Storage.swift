internal import MartletCausality
internal import MartletEngine
internal import MartletEssentials
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletStorage

extension PageScan {
    /// Reads one page. Blocks: never on a loop.
    ///
    /// A page ends before records that cannot be read. One that would begin with them is an error
    /// that names the cursor from which all readable keys follow.
    ///
    /// - Parameter flushed: see `PageReader`.
    func readPage(
        _ storage: any StorageEngine, flushed: Timestamp, nowMs: UInt64,
        damaged: (StorageError) -> Void
    ) throws(StorageError) -> ScanAnswer {
        var reader = PageReader(self, flushed: flushed, nowMs: nowMs)
        let (start, end) = (
            RecordKey.first(at: positions.lowerBound), RecordKey.end(of: positions.upperBound)
        )
        var last: [UInt8]?
        var isFull = false
        do throws(StorageError) {
            _ = try storage.scan(.objects, from: start, to: end, limits: .unlimited) { key, value in
                let key = RecordReading.copy(of: key)
                isFull = !reader.add(key, RecordReading.copy(of: value))
                last = key
                return !isFull
            }
        } catch {
            guard error.isDamage else { throw error }
            damaged(error)
            guard let last else { return try readGap(storage, &reader) }
            guard !reader.page.isDamaged else { return .unreadable }
            var page = reader.page
            if !isFull { page.next = Self.cursor(after: RecordKey.position(of: last)) }
            return .page(page)
        }
        return reader.page.isDamaged ? .unreadable : .page(reader.page)
    }

    /// Reads a page that begins in the key range of a corrupt block: a gap. Other files may have
    /// readable keys there.
    ///
    /// These are returned only after the error, or the scan would pass for complete. The error
    /// names the cursor one before the first of them, and a page that begins exactly there returns
    /// them. Cursors have 39 bits of a hash, so in practice no other page does.
    private func readGap(
        _ storage: any StorageEngine, _ reader: inout PageReader
    ) throws(StorageError) -> ScanAnswer {
        let (start, end) = (
            RecordKey.first(at: positions.lowerBound), RecordKey.end(of: positions.upperBound)
        )
        let next = try storage.readableStart(.objects, after: start, before: end)
        let last = next.map(RecordKey.position(of:)) ?? positions.upperBound
        let behind = Self.cursor(after: min(last, positions.upperBound))
        func read(before stop: ScanCursor?, _ visit: ([UInt8], [UInt8]) -> Bool)
            throws(StorageError)
        {
            _ = try storage.scanReadable(
                .objects, from: start, to: stop.map { RecordKey.first(at: $0.position) } ?? end,
                limits: .unlimited, skipped: { _, _, _ in },
                visit: { visit(RecordReading.copy(of: $0), RecordReading.copy(of: $1)) })
        }
        var found: ScanCursor?
        try read(before: behind) { key, _ in
            found = ScanCursor(before: RecordKey.position(of: key))
            return false
        }
        let own = ScanCursor(before: positions.lowerBound)
        guard let found, found.rawValue <= own.rawValue + 1 else {
            return unreadable(before: behind, readable: found)
        }
        // Any page may begin at a key. It gets only that one, and the next page the error.
        let stop = found == own ? Self.cursor(after: positions.lowerBound) : behind
        try read(before: stop) { reader.add($0, $1) }
        guard !reader.page.isDamaged else { return .unreadable }
        var page = reader.page
        page.next = page.next.map { ScanCursor(rawValue: $0.rawValue - 1) } ?? stop
        return .page(page)
    }

    /// Nil at the end of the ring.
    private static func cursor(after position: Position) -> ScanCursor? {
        ScanCursor(rawValue: ScanCursor(before: position).rawValue + 1)
    }

    /// - Parameter readable: the cursor of the gap's first readable key.
    private func unreadable(before behind: ScanCursor?, readable: ScanCursor?) -> ScanAnswer {
        guard case .error(let text) = ScanAnswer.unreadable.reply else { return .unreadable }
        let first = ScanCursor(before: positions.lowerBound).rawValue
        let last = behind.map { "\($0.rawValue)" } ?? "the end"
        let advice = (readable.map { $0.rawValue - 1 } ?? behind?.rawValue).map {
            "; SCAN \($0) continues without them"
        }
        return .failed(
            .error("\(text) (unreadable keys from cursor \(first) to \(last)\(advice ?? ""))"))
    }
}
