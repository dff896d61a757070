internal import MartletEssentials

// The elements of any type of collection in one form, to write a large one in parts. A score is the
// value of its member, and the elements of a stream are its cells.

extension Object {
    /// The live elements from the cell `start` on, of about `sizeMax` bytes, and the next cell.
    public func elements(from start: Int, sizeMax: Int, nowMs: UInt64) -> (
        elements: [HashField], next: Int?
    ) {
        guard let table = shownTable else { return ([], nil) }
        var (elements, next, size) = ([HashField](), start, 0)
        _ = table.cells.contains(in: start..<table.count) { item in
            let cell = Cell(item, type: table.type)
            var element = HashField(name: cell.name, value: cell.bytes, deadlineMs: cell.deadlineMs)
            if table.type == .sortedSet { element.value = Array(cell.score.description.utf8) }
            if table.type == .stream, cell.name.starts(with: StreamName.entries) {
                element.value = Array(table.values(of: item).joined())
            }
            if table.type == .stream, cell.name == StreamName.metadata {
                element.value = StreamView(table: table).metadata.cell
            }
            if table.type == .string { element.value = Array(table.page(of: item)) }
            if cell.isLive(nowMs: nowMs) { elements.append(element) }
            next += 1
            size += element.name.count + element.value.count + CellTable.entryOverhead
            return size >= sizeMax
        }
        return (elements, next < table.count ? next : nil)
    }
}

extension Edits {
    /// Adds what `Object.elements` has returned; nil if it cannot have.
    public init?(adding elements: [HashField], to type: CollectionType) {
        switch type {
        case .hash:
            self = .hash(
                elements.map {
                    .set(
                        $0.name, value: $0.value,
                        deadline: $0.deadlineMs.map(DeadlineChange.set) ?? .remove)
                })
        case .document:
            self = .document(elements.map { .set($0.name, value: $0.value, deadline: .remove) })
        case .set: self = .set(elements.map { .add($0.name) })
        case .list: self = .list([.pushLast(elements.map(\.value))])
        case .sortedSet:
            let scores = elements.map { Double(String(decoding: $0.value, as: UTF8.self)) ?? .nan }
            guard !scores.contains(where: \.isNaN) else { return nil }
            self = .sortedSet(zip(elements, scores).map { .set($0.name, score: $1) })
        case .stream:
            guard elements.allSatisfy({ StreamName.isValid($0.name[...]) }) else { return nil }
            self = .stream(StreamEdits(cells: elements))
        case .string:
            guard let edits = StringEdits(cells: elements) else { return nil }
            self = .string(edits)
        case .hyperLogLog: return nil
        }
    }
}
