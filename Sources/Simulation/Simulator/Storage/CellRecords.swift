internal import MartletEngine
internal import MartletEssentials
internal import MartletHashing
internal import MartletObjects
internal import MartletRecords

/// The cell records and pages of large collections on a simulated disk.
struct CellRecords {
    /// By the name of their head. Looked up, and sorted before it is iterated.
    private var records: [[UInt8]: [[UInt8]: [UInt8]]] = [:]

    /// Returns true if the change concerns nothing but cells.
    mutating func apply(_ change: WriteBatch.Change) -> Bool {
        switch change {
        case .put(.objects, let key, let value):
            guard let head = RecordKey.head(ofCell: key.span) else { return false }
            records[head, default: [:]][key] = value
        case .delete(.objects, let key):
            guard let head = RecordKey.head(ofCell: key.span) else { return false }
            records[head]?[key] = nil
        case .deleteRange(.objects, let start, let end):
            records = records.mapValues { cells in
                cells.filter { key, _ in
                    key.lexicographicallyPrecedes(start) || !key.lexicographicallyPrecedes(end)
                }
            }
            return Self.isOfCells(range: start)
        case .put, .delete, .deleteRange: return false
        }
        return true
    }

    /// A partition's range begins with a position alone.
    static func isOfCells(range start: [UInt8]) -> Bool { start.count > 8 }

    subscript(key: [UInt8]) -> [UInt8]? {
        RecordKey.head(ofCell: key.span).flatMap { records[$0]?[key] }
    }

    /// Ascending.
    func names(ofHead name: [UInt8]) -> [[UInt8]] {
        records[name]?.keys.sorted { $0.lexicographicallyPrecedes($1) } ?? []
    }

    func fill(_ assembling: inout Assembling) {
        let start = assembling.start
        let cells = RecordKey.head(ofCell: start.span).flatMap { records[$0] } ?? [:]
        for (key, value) in cells.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) })
        where key.starts(with: start) {
            guard assembling.add(key: key.span, value: value.span) else { return }
        }
    }

    /// The record itself unless it is an outline. Empty if the cells do not match that.
    func whole(_ record: [UInt8], named name: [UInt8]) -> [UInt8] {
        if let head = PagedHead(name, record) {
            let paged = head.open(PageCache(SimulatedPages(self), sizeMax: .max))
            return paged.verify() ? paged.object.encoded() : []
        }
        guard var assembling = Assembling(head: name, record) else { return record }
        fill(&assembling)
        return assembling.object?.encoded() ?? []
    }
}

/// A simulated disk as paged collections see it.
final class SimulatedPages: PageStorage {
    let records: Locked<CellRecords>

    init(_ records: CellRecords) { self.records = Locked(records) }

    /// The kernel's cache lacks a few records.
    func read(_ key: [UInt8], mayBlock: Bool) -> [UInt8]? {
        mayBlock || xxh3(key) % 64 != 0 ? records.update { $0[key] } : nil
    }

    func snapshot() -> any PageStorage { SimulatedPages(records.update { $0 }) }
}
