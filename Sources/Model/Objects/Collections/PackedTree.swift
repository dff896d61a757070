internal import MartletEssentials

/// A sorted sequence of items in a persistent B+ tree, with access by name and by rank.
///
/// Nodes are immutable, and a change copies one path. So a snapshot costs nothing, and two versions
/// are compared in time proportional to their difference. Subtrees may be pages on disk, which are
/// read when they are visited.
struct PackedTree: Sendable {
    /// A leaf has items, and any other node has branches.
    final class Node: Sendable {
        let items: PackedItems
        let branches: [Branch]

        init(_ items: PackedItems, _ branches: [Branch]) {
            self.items = items
            self.branches = branches
        }

        /// About the bytes that it takes in memory.
        var size: Int {
            192 + items.size + items.count * PackedItems.overhead
                + branches.count
                * (MemoryLayout<Branch>.stride + (branches.last?.firstName == nil ? 0 : 64))
        }
    }

    /// A subtree, with what its parent needs to know without visiting it. It is never empty.
    struct Branch: Sendable {
        /// Nil for a page.
        let node: Node?
        private(set) var page: UInt64 = 0
        /// The bytes of its nodes that are no pages.
        private(set) var residentSize = 0
        /// Known only for some pages.
        var firstName: [UInt8]?
        let firstKey: UInt64
        /// The wrapping sum of its items' hashes.
        let hash: UInt64
        let count: Int
        /// 0 for a leaf.
        let height: Int

        init(page: UInt64, firstKey: UInt64, hash: UInt64, count: Int, height: Int) {
            (node, self.page, self.firstKey) = (nil, page, firstKey)
            (self.hash, self.count, self.height) = (hash, count, height)
        }

        init(leaf items: PackedItems) {
            node = Node(items, [])
            (firstKey, hash) = (items.key(at: 0), items.hashSum(of: items.indices))
            (count, height) = (items.count, 0)
            residentSize = node?.size ?? 0
        }

        init(_ branches: [Branch]) {
            node = Node(PackedItems(), branches)
            (firstKey, height) = (branches[0].firstKey, branches[0].height + 1)
            hash = branches.indices.reduce(0) { $0 &+ branches[$1].hash }
            count = branches.indices.reduce(0) { $0 + branches[$1].count }
            residentSize = branches.indices.reduce(node?.size ?? 0) {
                $0 + branches[$1].residentSize
            }
        }
    }

    var root: Branch?
    let pages: PageVersion?

    init(root: Branch? = nil, pages: PageVersion? = nil) {
        self.root = root
        self.pages = pages
    }

    /// - Parameter items: sorted, without repetition.
    init(_ items: PackedItems, pages: PageVersion? = nil) {
        self.pages = pages
        setRoot(over: leaves(of: items))
    }

    var limits: PageLimits { pages?.file.cache.limits ?? PageLimits() }
    /// All items, if they are in one leaf and the tree is not paged.
    var onlyLeaf: PackedItems? { pages == nil && root?.height == 0 ? root?.node?.items : nil }

    var last: PackedItem? { isEmpty ? nil : self[count - 1] }

    var count: Int { root?.count ?? 0 }
    var isEmpty: Bool { root == nil }
    var indices: Range<Int> { 0..<count }
    /// Equal for trees with the same items, whatever their shapes.
    var hash: UInt64 { root?.hash ?? 0 }

    // MARK: Reading

    subscript(rank: Int) -> PackedItem {
        guard let root, indices.contains(rank) || isCorrupt else { fatalError("rank out of range") }
        var (node, rank) = (node(of: root), min(max(rank, 0), count - 1))
        while !node.branches.isEmpty {
            var index = 0
            while rank >= node.branches[index].count {
                rank -= node.branches[index].count
                index += 1
            }
            node = self.node(of: node.branches[index])
        }
        return node.items[rank]
    }

    /// The rank that an item with this key and name has or would get, and the item if it exists.
    func find(key: UInt64, name: ArraySlice<UInt8>) -> (rank: Int, item: PackedItem?) {
        guard let root else { return (0, nil) }
        var (node, rank) = (node(of: root), 0)
        while !node.branches.isEmpty {
            let branches = node.branches
            let next = (1..<branches.count).partitionPoint { begins(branches[$0], by: key, name) }
            for index in 0..<next - 1 { rank += branches[index].count }
            node = self.node(of: branches[next - 1])
        }
        let index = node.items.lowerBound(key: key, name: name)
        let isFound =
            index < node.items.count && node.items.key(at: index) == key
            && node.items.name(at: index) == name
        return (rank + index, isFound ? node.items[index] : nil)
    }

    /// Whether the subtree's first item sorts no later than this key and name.
    @inline(__always)
    func begins(
        _ branch: borrowing Branch, by key: UInt64, _ name: @autoclosure () -> ArraySlice<UInt8>
    ) -> Bool {
        guard branch.firstKey == key else { return branch.firstKey < key }
        return !name().lexicographicallyPrecedes(firstName(in: branch))
    }

    /// The number of items with a lower key.
    func count(below key: UInt64) -> Int { find(key: key, name: []).rank }

    func count(upTo key: UInt64) -> Int { key == .max ? count : count(below: key + 1) }

    func ranks(of keys: ClosedRange<UInt64>) -> Range<Int> {
        let start = count(below: keys.lowerBound)
        return start..<max(start, count(upTo: keys.upperBound))
    }

    func firstName(in branch: Branch) -> ArraySlice<UInt8> {
        if let name = branch.firstName { return name[...] }
        let node = node(of: branch)
        return branch.height == 0 ? node.items.name(at: 0) : firstName(in: node.branches[0])
    }

    func hashSum(of ranks: Range<Int>) -> UInt64 {
        var sum: UInt64 = 0
        _ = visit(
            root, ranks,
            skips: {
                sum &+= $0.hash
                return true
            }
        ) { items, range in
            sum &+= items.hashSum(of: range)
            return true
        }
        return sum
    }

    func forEach(in ranks: Range<Int>, _ body: (PackedItem) -> Void) {
        _ = contains(in: ranks) {
            body($0)
            return false
        }
    }

    func contains(in ranks: Range<Int>, where isWanted: (PackedItem) -> Bool) -> Bool {
        !visit(root, ranks.clamped(to: indices)) { items, range in
            !range.contains { isWanted(items[$0]) }
        }
    }

    func map<Result>(_ ranks: Range<Int>, _ transform: (PackedItem) -> Result) -> [Result] {
        var results: [Result] = []
        results.reserveCapacity(ranks.count)
        forEach(in: ranks) { results.append(transform($0)) }
        return results
    }

    /// Visits the leaves' parts of `ranks` in order, until `body` returns false.
    ///
    /// - Parameter skips: is offered each subtree that lies wholly in `ranks`.
    private func visit(
        _ branch: Branch?, _ ranks: Range<Int>, skips: (Branch) -> Bool = { _ in false },
        _ body: (PackedItems, Range<Int>) -> Bool
    ) -> Bool {
        guard let branch, !ranks.isEmpty else { return true }
        if ranks.count == branch.count, skips(branch) { return true }
        guard branch.height > 0 else { return body(node(of: branch).items, ranks) }
        var offset = 0
        let branches = node(of: branch).branches
        for index in branches.indices where offset < ranks.upperBound {
            let part = ranks.clamped(to: offset..<offset + branches[index].count)
            if !part.isEmpty, !visit(branches[index], part.shifted(by: -offset), skips: skips, body)
            {
                return false
            }
            offset += branches[index].count
        }
        return true
    }
}

extension Range<Int> {
    func shifted(by offset: Int) -> Range<Int> {
        lowerBound + offset..<upperBound + offset
    }
}
