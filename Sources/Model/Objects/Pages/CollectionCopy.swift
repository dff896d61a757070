internal import MartletCausality
public import MartletEssentials

/// Copies a collection of any size into a new generation of pages, in bounded steps.
///
/// The index is copied too, since building it would take a random write for each cell. The receiver
/// offers the readable leaves of an earlier copy, and the source sends only what these lack.
/// Nothing refers to the new pages until the copy is complete and has been merged.
public struct CollectionCopy: Sendable {
    /// Its object is meaningful only once the copy is complete.
    public private(set) var pages: PagedCollection
    private let earlier: [CellTable]
    private var stage = CopyStage.start
    public private(set) var step = 0
    private var offered: [PackedItems] = []
    /// The hash that the indexes must have, by the cells so far.
    private var indexHash: UInt64 = 0

    /// - Parameter earlier: it may be outdated or corrupt.
    public init(into pages: PagedCollection, reusing earlier: PagedCollection?) {
        self.pages = pages
        self.earlier = earlier?.folded ?? []
    }

    /// One that was made at once.
    public init(complete pages: PagedCollection) {
        self.init(into: pages, reusing: nil)
        stage = .done
    }

    public var isComplete: Bool { stage == .done }
    /// Whether it has the snapshot, and now competes with the writers.
    public var isCatchingUp: Bool { stage == .changes }

    public mutating func nextRequest() -> CopyRequest {
        var request = CopyRequest(copy: pages.generation, step: step)
        offered = []
        guard case .tree(let type, let isIndex) = stage,
            let table = earlier.first(where: { $0.type == type })
        else { return request }
        var room = pages.version.file.cache.limits.stepSize
        let last = pages.object.tree(type, isIndex: isIndex).last
        (isIndex ? table.index : table.cells).forEachReadableLeaf(after: last) { items in
            let end = items[items.count - 1]
            guard last?.precedes(items[0]) ?? true else { return true }
            request.offers.append(
                .init(
                    lastKey: end.key, lastName: Array(end.name), count: items.count,
                    hash: items.hashSum(of: items.indices)))
            offered.append(items)
            room -= items.size + PackedItems.overhead * items.count
            return room > 0
        }
        return request
    }

    /// After an error the copy must be dropped.
    public mutating func receive(_ response: [UInt8], into writes: inout PageWrites)
        throws(DecodingError)
    {
        var reader = try ByteReader(checking: response, in: response.indices)
        guard try reader.readByte() == CopyStage.responseMarker else {
            throw .invalid("step of a copy")
        }
        let outline = try Object(head: reader.readSized())
        var tables = CollectionType.allCases.map {
            pages.object.collections?.table($0) ?? CellTable($0, pages: pages.version)
        }
        switch stage {
        case .start, .done: break
        case .tree(let type, let isIndex):
            let items = try readParts(as: isIndex ? nil : type, from: &reader, of: response)
            for place in tables.indices where tables[place].type == type {
                try append(items, isIndex: isIndex, to: &tables[place], within: outline.context)
            }
        case .changes:
            let changes = try CellChanges(from: &reader, of: response, within: outline.context)
            for (type, items) in changes.tables {
                for place in tables.indices where tables[place].type == type {
                    tables[place].apply(changes: items)
                }
            }
        }
        let object = outline.filled { type in tables.first { $0.type == type } }
        guard let next = CopyStage.all.dropFirst(Int(try reader.readByte())).first else {
            throw .invalid("stage of a copy")
        }
        try reader.finish()
        let isValid =
            switch next {
            case .start: false
            case .tree: !isCatchingUp
            case .changes: isCatchingUp || tables.reduce(0) { $0 &+ $1.index.hash } == indexHash
            case .done: isCatchingUp && object.hasCells(of: outline)
            }
        guard isValid, pages.fold(object, into: &writes) else {
            throw .invalid("copy of a collection")
        }
        (stage, step) = (next, step + 1)
    }

    private func readParts(
        as type: CollectionType?, from reader: inout ByteReader, of bytes: [UInt8]
    )
        throws(DecodingError) -> PackedItems
    {
        var all = PackedItems()
        while case let part = try reader.readSize(), part > 0 {
            guard part - 2 < offered.count else { throw .invalid("number of an offer") }
            let (found, items) =
                part == 1
                ? try PackedItems.decode(from: &reader, of: bytes) : (type, offered[part - 2])
            guard found == type, !items.isEmpty, items.isSorted,
                all.isEmpty || all[all.count - 1].precedes(items[0])
            else { throw .invalid("order of cells") }
            all.append(items.indices, of: items)
        }
        return all
    }

    private mutating func append(
        _ items: PackedItems, isIndex: Bool, to table: inout CellTable,
        within context: CausalContext
    ) throws(DecodingError) {
        var (tree, totals, index) = (
            isIndex ? table.index : table.cells, table.totals, PackedItems()
        )
        guard !items.isEmpty, tree.last?.precedes(items[0]) ?? true else {
            throw .invalid("order of cells")
        }
        for place in items.indices where !isIndex {
            let facts = try CellFacts(items[place], type: table.type, within: context)
            totals.add(facts.totals)
            facts.appendIndex(of: items[place], to: &index)
        }
        indexHash &+= index.hashSum(of: index.indices)
        tree.replace(tree.count..<tree.count, with: items)
        table = CellTable(
            table.type, cells: isIndex ? table.cells : tree, index: isIndex ? tree : table.index,
            totals: totals)
    }

    /// Takes a step from a source in this process. Returns false if the copy must be dropped.
    public mutating func advance(
        from source: inout CopySource, current: Object, into writes: inout PageWrites
    ) -> Bool {
        guard let response = source.respond(to: nextRequest(), current: current) else {
            return false
        }
        return (try? receive(response, into: &writes)) != nil
    }
}
