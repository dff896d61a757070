internal import MartletEssentials

// The records of a paged collection. On disk. Never reorder or reuse. Each key is the prefix of the
// object and generation (`RecordKey.cells`), a `PageFile.Kind` and a 56-bit number, big endian.
// Each value ends with a checksum.
//
//     root     varint next page number, varint number of tables, and for each:
//                u8 type, u64 digest, varints: payload size, encoded size, cells with a TTL,
//                highest insertion order; for the cells and then the index: u8 whether there
//                are any, and the root node (Page+Coding). If the type has its highest bit set
//                (from feature level 5 on), the varint number of cells with only marks follows it
//     page     a node
//     delta    the cells that one write has changed since the root was written. The outline has
//              the number of deltas

/// A collection as it is stored: immutable pages, and the deltas that are not folded into them yet.
///
/// Only the roots and the nodes that the deltas have changed are held here.
public struct PagedCollection: Sendable {
    /// What the records hold.
    public private(set) var object = Object()
    public let generation: UInt64
    public private(set) var deltaCount = 0
    private var deltaCells = 0
    private var deltaSize = 0
    private var nextPage: UInt64 = 1
    /// What the root record holds.
    private(set) var folded: [CellTable] = []
    private var lease: PageVersion.Lease

    /// An empty one, under a prefix that has no records.
    public init(generation: UInt64, prefix: [UInt8], _ cache: PageCache) {
        self.generation = generation
        lease = PageVersion.Lease(of: PageFile(prefix: prefix, cache))
    }

    var version: PageVersion { lease.version }
    private var file: PageFile { version.file }
    public var prefix: [UInt8] { file.prefix }
    public var isCorrupt: Bool { file.isCorrupt }
    /// The head record.
    public var outline: [UInt8] { object.outline(generation: generation, deltaCount: deltaCount) }

    /// Makes it unusable, with every object that has come from it.
    public func markCorrupt() { file.markCorrupt() }

    /// Whether most of the object's cells come from these records.
    public func holds(_ other: Object) -> Bool {
        other.collections?.tables.max { $0.count < $1.count }?.cells.pages?.file === file
    }

    // MARK: Opening

    /// Reads the root and replays the deltas. The result is corrupt unless it matches the outline.
    public init(opening outline: Object, prefix: [UInt8], _ cache: PageCache) {
        self.init(generation: outline.cellGeneration ?? 0, prefix: prefix, cache)
        do throws(DecodingError) {
            try readRoot()
            // A type that a concurrent write has added may have only deltas so far.
            object = outline.filled { type in
                folded.first { $0.type == type } ?? CellTable(type, pages: version)
            }
            while deltaCount < outline.deltaCount ?? 0, !isCorrupt {
                let record = cache.read(file.key(.delta, UInt64(deltaCount))) ?? []
                var reader = try ByteReader(checking: record, in: record.indices)
                let changes = try CellChanges(from: &reader, of: record, within: nil)
                object = rebased(outline, changes)
                count(changes)
            }
            object = rebased(outline, CellChanges())
            if !object.hasCells(of: outline) { markCorrupt() }
            object.cacheLastLife()
        } catch {
            markCorrupt()
        }
    }

    private mutating func readRoot() throws(DecodingError) {
        let record = file.cache.read(file.key(.root)) ?? []
        var reader = try ByteReader(checking: record, in: record.indices)
        func readTree() throws(DecodingError) -> PackedTree {
            guard try reader.readByte() == 1 else { return PackedTree(root: nil, pages: version) }
            return PackedTree(root: try .init(from: &reader, of: record), pages: version)
        }
        nextPage = try reader.readVarint()
        for _ in 0..<(try reader.readCount(max: CollectionType.allCases.count)) {
            let byte = try reader.readByte()
            guard let type = CollectionType(rawValue: byte & 0x7F) else {
                throw .invalid("collection type")
            }
            let markCount = byte & 0x80 == 0 ? 0 : try reader.readSize()
            let totals = try CellTotals(
                digest: reader.readLittleEndian(), payloadSize: reader.readSize(),
                encodedSize: reader.readSize(), expiringCount: reader.readSize(),
                markCount: markCount, orderMax: reader.readVarint())
            let table = try CellTable(type, cells: readTree(), index: readTree(), totals: totals)
            folded.append(table)
        }
        try reader.finish()
    }

    private var rootRecord: [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendVarint(nextPage)
        bytes.appendVarint(UInt64(folded.count))
        for table in folded {
            let totals = table.totals
            bytes.append(table.type.rawValue | (totals.markCount > 0 ? 0x80 : 0))
            if totals.markCount > 0 { bytes.appendVarint(UInt64(totals.markCount)) }
            bytes.appendLittleEndian(totals.digest)
            for size in [totals.payloadSize, totals.encodedSize, totals.expiringCount] {
                bytes.appendVarint(UInt64(size))
            }
            bytes.appendVarint(totals.orderMax)
            for (tree, type) in [(table.cells, table.type), (table.index, nil)] {
                bytes.append(tree.isEmpty ? 0 : 1)
                tree.root?.node?.encode(as: type, into: &bytes)
            }
        }
        bytes.appendChecksum()
        return bytes
    }

    /// Reads every page, and returns whether all are intact.
    public func verify() -> Bool {
        for tree in folded.flatMap({ [$0.cells, $0.index] }) {
            tree.forEachReadableLeaf(after: nil) { _ in !isCorrupt }
        }
        return !isCorrupt
    }

    // MARK: Writing

    /// The same object on the current pages, so that it holds no earlier version of them.
    public func rebased(_ other: Object) -> Object {
        guard !isCurrent(other), holds(other), let changes = CellChanges(from: object, to: other)
        else { return other }
        return rebased(other, changes)
    }

    private func isCurrent(_ other: Object) -> Bool {
        !other.hasTable { $0 !== version }
    }

    /// The head of `other` with the stored cells after `changes`.
    private func rebased(_ other: Object, _ changes: CellChanges) -> Object {
        other.filled { type in
            let (own, theirs) = (object.collections?.table(type), other.collections?.table(type))
            let items = changes.tables.first { $0.type == type }?.items
            guard own != nil || theirs != nil || items != nil else { return nil }
            var table = own ?? CellTable(type, pages: version)
            if let items { table.apply(changes: items) }
            if let theirs { table.setStampBounds(theirs.totals) }
            return table
        }
    }

    /// Stores the next version of the object. Returns false, and changes nothing, after corruption.
    ///
    /// - Parameter changes: its difference from `object`.
    public mutating func store(_ new: Object, _ changes: CellChanges, into writes: inout PageWrites)
        -> Bool
    {
        let result = isCurrent(new) ? new : rebased(new, changes)
        guard !isCorrupt, !new.isCorrupt else { return false }
        object = result
        guard changes.count > 0 else { return true }
        let limits = file.cache.limits
        // Deltas take several times the space of pages, so a small collection has few.
        let isDue =
            deltaCells + changes.count > min(limits.deltaCellsMax, object.cellCount / 2)
            || max(object.residentSize, deltaSize + changes.size) > limits.residentSizeMax
        if isDue, fold(into: &writes) { return true }
        var record: [UInt8] = []
        record.reserveCapacity(changes.size + 4 * changes.count + 16)
        changes.encode(into: &record)
        record.appendChecksum()
        writes.records.append((file.key(.delta, UInt64(deltaCount)), record))
        count(changes)
        return true
    }

    private mutating func count(_ changes: CellChanges) {
        deltaCount += 1
        deltaCells += changes.count
        deltaSize += changes.size
    }

    /// Stores all cells of an object in an empty collection. Returns false after corruption.
    public mutating func fill(with new: Object, into writes: inout PageWrites) -> Bool {
        invariant(folded.isEmpty, "only an empty collection can be filled")
        let copy = new.filled { type in
            new.collections?.table(type).map {
                CellTable(
                    type, cells: $0.cells.copy(in: version), index: $0.index.copy(in: version),
                    totals: $0.totals)
            }
        }
        return !new.isCorrupt && fold(copy, into: &writes)
    }

    /// Replaces the deltas by pages. The outline must be written in the same batch. Returns false,
    /// and changes nothing, after corruption.
    public mutating func fold(into writes: inout PageWrites) -> Bool { fold(object, into: &writes) }

    /// - Parameter new: on the current pages.
    mutating func fold(_ new: Object, into writes: inout PageWrites) -> Bool {
        invariant(isCurrent(new), "a fold refers to pages that may be gone")
        var fold = PageFold(firstPage: nextPage)
        let next = PageVersion.Lease(of: file)
        let tables = (new.collections?.tables ?? []).map { table in
            CellTable(
                table.type, typeEntries: table.typeEntries,
                cells: fold.write(table.cells, as: table.type, in: next.version),
                index: fold.write(table.index, as: nil, in: next.version), totals: table.totals)
        }
        guard release(&fold, into: &writes) else { return false }
        for (number, page) in zip(nextPage..., fold.pages) {
            writes.records.append((file.key(.page, number), page.record))
        }
        file.cache.replace(
            fold.replaced,
            with: .init(batch: writes.batch, firstPage: nextPage, nodes: fold.pages.map(\.node)),
            in: file.id)
        nextPage += UInt64(fold.pages.count)
        (object, folded, lease) = (new, tables, next)
        object.collections?.tables = tables
        (deltaCount, deltaCells, deltaSize) = (0, 0, 0)
        writes.records.append((file.key(.root), rootRecord))
        return true
    }

    /// Deletes each record. Returns false, and deletes nothing, after corruption.
    public func delete(into writes: inout PageWrites) -> Bool {
        var fold = PageFold(firstPage: nextPage)
        guard release(&fold, into: &writes) else { return false }
        writes.records.append((file.key(.root), nil))
        return true
    }

    /// Deletes the deltas, and the pages that the fold has not kept.
    private func release(_ fold: inout PageFold, into writes: inout PageWrites) -> Bool {
        for table in folded {
            fold.release(table.cells)
            fold.release(table.index)
        }
        guard !isCorrupt else { return false }
        version.freeze()
        for page in fold.replaced { writes.records.append((file.key(.page, page), nil)) }
        for delta in 0..<UInt64(deltaCount) {
            writes.records.append((file.key(.delta, delta), nil))
        }
        return true
    }
}

extension Object {
    /// Whether a page of it could not be read. Nothing that was computed from it may then be
    /// stored, sent or shown. Check it after the computation.
    public var isCorrupt: Bool { hasTable { $0?.file.isCorrupt == true } }

    public var isPaged: Bool { hasTable { $0 != nil } }

    /// By index, which copies no table.
    @inline(__always)
    fileprivate func hasTable(on isWanted: (PageVersion?) -> Bool) -> Bool {
        guard let tables = collections?.tables else { return false }
        return tables.indices.contains { isWanted(tables[$0].cells.pages) }
    }

    /// The number of deltas in the outline of a paged collection; otherwise nil.
    public var deltaCount: Int? { collections?.deltaCount }

    /// The bytes of its encoded cells; 0 in an outline.
    public var cellsSize: Int { collections?.sum { $0.totals.encodedSize } ?? 0 }

    /// About the bytes that it holds in memory, apart from the page cache.
    public var residentSize: Int {
        guard let collections else { return payloadSize }
        return payloadSize - collections.payloadSize
            + 256 + collections.sum { $0.cells.residentSize + $0.index.residentSize }
    }
}
