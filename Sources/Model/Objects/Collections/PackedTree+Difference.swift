extension PackedTree {
    /// Visits, in order, the items that only one tree has or whose payloads differ. Equal subtrees
    /// are skipped by their hashes. Returns false if `body` has stopped the walk by returning
    /// false.
    @discardableResult
    func forEachDifference(
        to other: PackedTree, _ body: (_ mine: PackedItem?, _ theirs: PackedItem?) -> Bool
    ) -> Bool {
        guard hash != other.hash || count != other.count else { return true }
        var (mine, theirs) = (Cursor(self), Cursor(other))
        while true {
            if !mine.isInLeaf, !theirs.isInLeaf, let left = mine.next(), let right = theirs.next() {
                if left.hash == right.hash {
                    mine.skip()
                    theirs.skip()
                    continue
                }
                if left.height >= right.height { mine.open() }
                if right.height >= left.height { theirs.open() }
                continue
            }
            let (hasMine, hasTheirs) = (mine.enterLeaf(), theirs.enterLeaf())
            guard hasMine || hasTheirs else { return true }
            if hasMine, hasTheirs, mine.hash == theirs.hash {
                mine.index += 1
                theirs.index += 1
                continue
            }
            var (left, right) = (hasMine ? mine.item : nil, hasTheirs ? theirs.item : nil)
            if let first = left, let second = right {
                if first.precedes(second) { right = nil }
                if second.precedes(first) { left = nil }
            }
            if left != nil { mine.index += 1 }
            if right != nil { theirs.index += 1 }
            guard body(left, right) else { return false }
        }
    }

    /// A position in a walk that opens a subtree only when asked to.
    private struct Cursor {
        private let tree: PackedTree
        private var outer: [(branches: [Branch], place: Int)] = []
        private var branches: [Branch]
        private var place = 0
        private var leaf = PackedItems()
        var index = 0

        init(_ tree: PackedTree) {
            self.tree = tree
            let root = tree.root.map(tree.node(of:))
            branches = root?.branches ?? []
            leaf = root?.items ?? leaf
        }

        var isInLeaf: Bool { index < leaf.count }
        var hash: UInt64 { leaf.hash(at: index) }
        var item: PackedItem { leaf[index] }

        /// Describes the next unopened subtree; nil at the end.
        mutating func next() -> (hash: UInt64, height: Int)? {
            while place == branches.count {
                guard let frame = outer.popLast() else { return nil }
                (branches, place) = frame
            }
            return (branches[place].hash, branches[place].height)
        }

        mutating func skip() { place += 1 }

        mutating func open() {
            let node = tree.node(of: branches[place])
            place += 1
            guard !node.branches.isEmpty else { return (leaf, index) = (node.items, 0) }
            outer.append((branches, place))
            (branches, place) = (node.branches, 0)
        }

        /// Returns false at the end.
        mutating func enterLeaf() -> Bool {
            while !isInLeaf, next() != nil { open() }
            return isInLeaf
        }
    }
}
