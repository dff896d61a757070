extension PackedTree {
    var isCorrupt: Bool { pages?.file.isCorrupt ?? false }
    var residentSize: Int { root?.residentSize ?? 0 }

    @inline(__always)
    func node(of branch: Branch) -> Node {
        branch.node ?? pages?.node(of: branch) ?? .placeholder(for: branch)
    }

    /// The same items, all in memory, for another file.
    func copy(in version: PageVersion) -> PackedTree {
        // Nodes are immutable, so a tree without pages can share them.
        if pages == nil, limits.hasNodes(like: version.file.cache.limits) {
            return PackedTree(root: root, pages: version)
        }
        var (copy, items) = (PackedTree(root: nil, pages: version), PackedItems())
        forEachReadableLeaf(after: nil) { leaf in
            if items.size > 1 << 20 {
                copy.replace(copy.count..<copy.count, with: items)
                items = PackedItems()
            }
            items.append(leaf.indices, of: leaf)
            return true
        }
        copy.replace(copy.count..<copy.count, with: items)
        return copy
    }

    /// Visits leaves in order, from that of `item` on, until `body` returns false.
    func forEachReadableLeaf(after item: PackedItem?, _ body: (PackedItems) -> Bool) {
        var skipped = item.map { find(key: $0.key, name: $0.name).rank } ?? 0
        var open = root.map { [$0] } ?? []
        while let branch = open.popLast() {
            guard branch.count > skipped, let node = branch.node ?? pages?.node(of: branch) else {
                skipped = max(0, skipped - branch.count)
                continue
            }
            open += node.branches.reversed()
            guard branch.height == 0 else { continue }
            skipped = 0
            guard body(node.items) else { return }
        }
    }
}
