internal import MartletEssentials

// The cells of a paged string. On disk and on the wire, from feature level 6 on.
//
//     name    u64, big endian: 0 for the root, and otherwise the index of a page plus 1
//     value   empty in the root; otherwise u8 `StringEdits.Kind`, and up to a page of bytes
//
// Missing bytes are zeros. The last page ends where the string does. The root is written once, so
// a table without it has only pages that were written concurrently with the string's removal.

/// New contents for some pages of a string.
public struct StringEdits: Sendable, Equatable {
    /// How a page came to be, which decides how it merges.
    public enum Kind: UInt8, Sendable {
        /// From a whole string. It loses to a concurrent edit.
        case copied = 0
        /// Its edits have only set bits. Concurrent ones of this kind are combined.
        case bitsSet = 1
        case edited = 2
    }

    let pages: [SparseString.Page]
    let kind: Kind
    /// Of the plain string that they convert.
    var original = SparseString()

    public init(_ pages: [SparseString.Page], _ kind: Kind) {
        (self.pages, self.kind) = (pages, kind)
    }

    /// Copies what `Object.elements` has returned; nil if it cannot have.
    init?(cells: [HashField]) {
        var pages: [SparseString.Page] = []
        for cell in cells {
            guard PageEdit.isValid(name: cell.name[...]), cell.value.count <= SparseString.pageSize
            else { return nil }
            let key = Int(Cell.key(of: cell.name.span, in: .string))
            if key > 0 { pages.append(.init(index: key - 1, bytes: cell.value)) }
        }
        self.init(pages, .copied)
    }

    var growthMax: Int {
        pages.reduce(PageEdit.overhead) { $0 + $1.bytes.count + PageEdit.overhead }
    }

    func cellEdits(withRoot: Bool) -> [PageEdit] {
        (withRoot ? [PageEdit(nil, .copied)] : []) + original.pages.map { PageEdit($0, .copied) }
            + pages.map { PageEdit($0, kind) }
    }
}

/// A write to one cell of a paged string.
struct PageEdit: CellEdit {
    static let keyMax = UInt64(SparseString.sizeMax / SparseString.pageSize)
    /// What a cell counts towards size limits beside its page: also its name and its kind.
    static let overhead = CellTable.entryOverhead + 9

    private(set) var name: [UInt8] = []
    private let page: SparseString.Page?
    private let kind: StringEdits.Kind

    /// - Parameter page: nil for the root.
    init(_ page: SparseString.Page?, _ kind: StringEdits.Kind) {
        (self.page, self.kind) = (page, kind)
        name.appendBigEndian(page.map { UInt64($0.index + 1) } ?? 0)
    }

    static func isValid(name: ArraySlice<UInt8>) -> Bool {
        name.count == 8 && Cell.key(of: name.span, in: .string) <= keyMax
    }

    func apply(to cell: inout Cell, _ write: Write, order _: UInt64) {
        let kind = cell.entries.contains { $0.pageKind == .edited } ? .edited : kind
        cell.assign(bytes: page.map { [kind.rawValue] + $0.bytes } ?? [], write.event)
    }
}

extension CellEntry {
    fileprivate var pageKind: StringEdits.Kind {
        bytes.first.flatMap(StringEdits.Kind.init) ?? .copied
    }
}

extension CellTable {
    /// Whether it is a paged string without its root.
    var isRemnant: Bool { type == .string && (outline?.isRemnant ?? (cells.root?.firstKey != 0)) }

    /// The bytes of a string's page. Unless concurrent entries have only set bits, the later is
    /// written over the earlier, which may be longer.
    func page(of item: PackedItem) -> ArraySlice<UInt8> {
        if let plain = PlainCell(item, type: .string) {
            return item.bytes[plain.value].dropFirst().prefix(SparseString.pageSize)
        }
        var entries = Cell(item, type: .string).entries.sorted { $0.isEarlier(than: $1) }
        if entries.contains(where: { $0.pageKind != .copied }) {
            entries.removeAll { $0.pageKind == .copied }
        }
        let isUnion = entries.allSatisfy { $0.pageKind == .bitsSet }
        var page: [UInt8] = []
        for entry in entries {
            page.pad(to: entry.bytes.count)
            for (index, byte) in entry.bytes.enumerated() {
                page[index] = isUnion ? page[index] | byte : byte
            }
        }
        return page.dropFirst().prefix(SparseString.pageSize)
    }
}
