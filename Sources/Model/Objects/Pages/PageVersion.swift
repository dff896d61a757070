internal import MartletEssentials
internal import MartletHashing

/// The records of one generation of a paged collection.
final class PageFile: Sendable {
    /// The byte after the prefix. Those of cell records are lower. On disk.
    enum Kind: UInt8 {
        case root = 0x10
        case page, delta
    }

    let cache: PageCache
    let prefix: [UInt8]
    let id: UInt64
    private let corruption = Locked(false)

    init(prefix: [UInt8], _ cache: PageCache) {
        self.cache = cache
        self.prefix = prefix
        id = xxh3(prefix)
    }

    /// Whether some read has failed. Whatever was computed from the file may then be wrong.
    var isCorrupt: Bool { corruption.update { $0 } }

    func markCorrupt() {
        if !corruption.update({ exchange(&$0, with: true) }) { cache.noteCorruption(under: prefix) }
    }

    func key(_ kind: Kind, _ number: UInt64 = 0) -> [UInt8] {
        var key: [UInt8] = []
        key.reserveCapacity(prefix.count + 8)
        key += prefix
        key.appendBigEndian(UInt64(kind.rawValue) << 56 | number)
        return key
    }
}

/// The pages of a file between two folds. Trees read through it.
///
/// A fold deletes the pages that it replaces. The earlier version is frozen first: it reads from a
/// snapshot of the storage from then on, until the last tree that uses it is gone.
final class PageVersion: Sendable {
    /// Held by the only writer of a file. Its end freezes the version, so neither a fold nor a
    /// deletion nor an eviction can forget to.
    final class Lease: Sendable {
        let version: PageVersion

        init(of file: PageFile) { version = PageVersion(file) }
        deinit { version.freeze() }
    }

    private struct Frozen {
        let unwritten: [PageCache.Unwritten]
        let storage: any PageStorage
    }

    let file: PageFile
    private let frozen = Locked<Frozen?>(nil)

    private init(_ file: PageFile) { self.file = file }

    func freeze() {
        frozen.update {
            $0 =
                $0
                ?? Frozen(
                    unwritten: file.cache.unwritten(of: file.id),
                    storage: file.cache.storage.snapshot())
        }
    }

    /// Nil, after marking the file, if the page is missing or is not what its parent describes.
    func node(of branch: PackedTree.Branch) -> PackedTree.Node? {
        let key = PageCache.Key(file: file.id, page: branch.page)
        if let node = file.cache.find(key) { return node }
        // The version may be frozen, and its page deleted, during a worker's first attempt.
        guard branch.page != 0, let node = read(branch) ?? read(branch) else {
            file.markCorrupt()
            return nil
        }
        file.cache.insert(node, for: key)
        return node
    }

    private func read(_ branch: PackedTree.Branch) -> PackedTree.Node? {
        let frozen = frozen.update { $0 }
        if let node = frozen?.unwritten[page: branch.page] { return node }
        guard let record = file.cache.read(file.key(.page, branch.page), from: frozen?.storage),
            var reader = try? ByteReader(checking: record, in: record.indices),
            let found = try? PackedTree.Branch(from: &reader, of: record),
            (found.hash, found.count, found.height) == (branch.hash, branch.count, branch.height)
        else { return nil }
        return found.node
    }
}

extension PackedTree.Node {
    /// It reads as an assignment of any type.
    static let placeholderBody: [UInt8] = [2] + (0..<26).map { $0 == 8 ? 1 : 0 }

    /// Stands for a corrupt page, with the right number of meaningless items. A computation can
    /// then run to its end, after which its caller checks `Object.isCorrupt` and drops the result.
    static func placeholder(for branch: PackedTree.Branch) -> PackedTree.Node {
        guard branch.height > 0 else {
            var items = PackedItems()
            let name: [UInt8] = []
            for _ in 0..<branch.count {
                items.append(key: branch.firstKey, name: name.span) { $0 += placeholderBody }
            }
            return PackedTree.Node(items, [])
        }
        let parts = min(branch.count, 32)
        let branches = (0..<parts).map {
            PackedTree.Branch(
                page: 0, firstKey: branch.firstKey, hash: 0, count: (branch.count + $0) / parts,
                height: branch.height - 1)
        }
        return PackedTree.Node(PackedItems(), branches)
    }
}
