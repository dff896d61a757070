internal import MartletEngine
internal import MartletEssentials
internal import MartletObjects
internal import MartletRecords

/// The cell records of large collections on a simulated disk.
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

    mutating func removeFirst(ofHead name: [UInt8]) {
        let first = records[name]?.keys.sorted { $0.lexicographicallyPrecedes($1) }.first
        if let first { records[name]?[first] = nil }
    }

    mutating func copy(_ assembling: Assembling, from other: CellRecords) {
        let start = assembling.start
        if let head = RecordKey.head(ofCell: start.span) { records[head] = other.records[head] }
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
        guard var assembling = Assembling(head: name, record) else { return record }
        fill(&assembling)
        return assembling.object?.encoded() ?? []
    }
}
