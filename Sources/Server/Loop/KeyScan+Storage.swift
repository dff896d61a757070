internal import Causality
internal import Engine
internal import Essentials
internal import Placement
internal import RESP
internal import Records
internal import Storage

extension KeyScan {
    /// Reads one page. Blocks: never on a loop.
    ///
    /// A page ends before records that cannot be read. One that would begin with them is an error
    /// that names the cursor behind them.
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
            guard let last else {
                let next = try storage.readableStart(.objects, after: start, before: end)
                return unreadable(upTo: next.map(RecordKey.position(of:)) ?? positions.upperBound)
            }
            guard !reader.page.isDamaged else { return .unreadable }
            var page = reader.page
            if !isFull { page.next = Self.cursor(after: RecordKey.position(of: last)) }
            return .page(page)
        }
        return reader.page.isDamaged ? .unreadable : .page(reader.page)
    }

    /// Nil at the end of the ring.
    private static func cursor(after position: Position) -> ScanCursor? {
        ScanCursor(rawValue: ScanCursor(before: position).rawValue + 1)
    }

    private func unreadable(upTo last: Position) -> ScanAnswer {
        guard case .error(let text) = ScanAnswer.unreadable.reply else { return .unreadable }
        let first = ScanCursor(before: positions.lowerBound).rawValue
        let rest =
            Self.cursor(after: min(last, positions.upperBound)).map {
                "to \($0.rawValue); SCAN \($0.rawValue) continues behind them"
            } ?? "to the end"
        return .failed(.error("\(text) (unreadable keys from cursor \(first) \(rest))"))
    }
}
