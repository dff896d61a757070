internal import MartletEssentials

/// Turns the changed nodes of a file's trees into pages, and finds the pages that they replace.
struct PageFold {
    /// A longer name is read from its leaf when a search needs it.
    private static let separatorSizeMax = 160

    let firstPage: UInt64
    private(set) var pages: [(node: PackedTree.Node, record: [UInt8])] = []
    private(set) var replaced: [UInt64] = []
    /// The existing pages that the new trees refer to directly.
    private var kept: Set<UInt64> = []

    init(firstPage: UInt64) { self.firstPage = firstPage }

    /// Returns the tree with only its root in memory.
    ///
    /// - Parameter type: nil for an index.
    mutating func write(_ tree: PackedTree, as type: CollectionType?, in version: PageVersion)
        -> PackedTree
    {
        PackedTree(root: tree.root.map { writeChildren(of: $0, tree, type) }, pages: version)
    }

    private mutating func writeChildren(
        of parent: PackedTree.Branch, _ tree: PackedTree, _ type: CollectionType?
    ) -> PackedTree.Branch {
        let node = tree.node(of: parent)
        guard parent.height > 0 else { return PackedTree.Branch(leaf: node.items) }
        var branches = node.branches
        for (index, child) in node.branches.enumerated() {
            guard child.node != nil else {
                kept.insert(child.page)
                continue
            }
            let written = child.height == 0 ? child : writeChildren(of: child, tree, type)
            branches[index] = PackedTree.Branch(
                page: firstPage + UInt64(pages.count), firstKey: child.firstKey, hash: child.hash,
                count: child.count, height: child.height)
            append(tree.node(of: written), type)
            // Where keys differ, as hashes and most scores do, a search needs no names.
            let isTied =
                node.branches[max(0, index - 1)...].prefix(3)
                .count { $0.firstKey == child.firstKey } > 1
            if isTied || type == .stream, case let name = tree.firstName(in: child),
                name.count <= Self.separatorSizeMax
            {
                branches[index].firstName = Array(name)
            }
        }
        return PackedTree.Branch(branches)
    }

    private mutating func append(_ node: PackedTree.Node, _ type: CollectionType?) {
        var record: [UInt8] = []
        record.reserveCapacity(node.size)
        node.encode(as: type, into: &record)
        record.appendChecksum()
        pages.append((node, record))
    }

    /// Notes the pages of an earlier tree that the written ones do not use.
    mutating func release(_ tree: PackedTree) {
        var open = tree.root?.node?.branches ?? []
        while let branch = open.popLast() {
            guard !kept.contains(branch.page) else { continue }
            replaced.append(branch.page)
            if branch.height > 0 { open += tree.pages?.node(of: branch)?.branches ?? [] }
        }
    }
}
