/// A string that is read by ranges, at the cost of the pages in them.
public struct PagedStringView: Sendable {
    private let plain: [UInt8]
    private let table: CellTable?

    /// Gives a plain string the same interface.
    public init(plain: [UInt8]) { (self.plain, table) = (plain, nil) }

    init(table: CellTable) { (plain, self.table) = ([], table) }

    public var isPaged: Bool { table != nil }

    public var count: Int {
        guard let table, let last = table.cells.last else { return plain.count }
        return max(0, Self.offset(of: last) + table.page(of: last).count)
    }

    /// About the bytes that it has, without its pages of zeros.
    var storedSize: Int { table?.totals.encodedSize ?? plain.count }

    /// Passes the stored bytes of a range in order, each run with its offset, until `body` returns
    /// false. Zeros lie between them.
    public func scan(_ range: Range<Int>, _ body: (Int, ArraySlice<UInt8>) -> Bool) {
        var next = range.lowerBound
        func visit(_ offset: Int, _ bytes: ArraySlice<UInt8>) -> Bool {
            let part = (offset..<offset + bytes.count).clamped(to: next..<range.upperBound)
            guard !part.isEmpty else { return true }
            next = part.upperBound
            return body(
                part.lowerBound, bytes.dropFirst(part.lowerBound - offset).prefix(part.count))
        }
        guard let table, let last = range.last else { return _ = visit(0, plain[...]) }
        let keys = Self.key(at: range.lowerBound)...Self.key(at: last)
        _ = table.cells.contains(in: table.cells.ranks(of: keys)) {
            !visit(Self.offset(of: $0), table.page(of: $0))
        }
    }

    /// With zeros beyond the end.
    public func bytes(in range: Range<Int>) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(range.count)
        scan(range) { offset, run in
            bytes.pad(to: offset - range.lowerBound)
            bytes += run
            return true
        }
        bytes.pad(to: range.count)
        return bytes
    }

    public var sparse: SparseString {
        var string = SparseString()
        scan(0..<count) { offset, run in
            string.append(run, at: offset)
            return true
        }
        return string
    }

    private static func key(at offset: Int) -> UInt64 { UInt64(offset / SparseString.pageSize + 1) }

    /// The placeholder for a corrupt cell can have any key.
    private static func offset(of item: PackedItem) -> Int {
        (Int(min(item.key, PageEdit.keyMax)) - 1) * SparseString.pageSize
    }
}

extension Object {
    /// Nil unless that is what it shows, expired or not.
    public var pagedString: PagedStringView? {
        collectionType == .string ? shownTable.map(PagedStringView.init(table:)) : nil
    }
}
