internal import MartletEssentials

extension PackedTree {
    /// Replaces the items at `ranks`. The caller keeps the order.
    mutating func replace(_ ranks: Range<Int>, with new: PackedItems) {
        invariant(ranks.clamped(to: indices) == ranks, "ranks out of range")
        setRoot(over: root.map { splice($0, ranks, new) } ?? leaves(of: new))
    }

    /// Stores or removes items by name. Each affected node is read and copied once.
    ///
    /// - Parameters:
    ///   - changes: sorted, without repetition.
    ///   - isRemoval: takes an index of `changes`.
    ///   - changed: is told of each change that has an effect.
    mutating func apply(
        _ changes: PackedItems, isRemoval: (Int) -> Bool,
        changed: (_ old: PackedItem?, _ new: PackedItem?) -> Void = { _, _ in }
    ) {
        guard !changes.isEmpty else { return }
        if let parts = update(root, changes.indices, of: changes, isRemoval, changed) {
            setRoot(over: parts)
        }
    }

    /// Returns the subtrees that take the place of `branch`; nil if it is unchanged.
    private func update(
        _ branch: Branch?, _ places: Range<Int>, of changes: PackedItems,
        _ isRemoval: (Int) -> Bool, _ changed: (PackedItem?, PackedItem?) -> Void
    ) -> InlineFirst<Branch>? {
        guard let branch, branch.height > 0 else {
            let old = branch.map { node(of: $0).items } ?? PackedItems()
            return old.applying(places, of: changes, isRemoval, changed).map(leaves)
        }
        let old = node(of: branch).branches
        func reaches(_ place: Int, _ child: Int) -> Bool {
            child < old.count
                && begins(old[child], by: changes.key(at: place), changes.name(at: place))
        }
        var (branches, shrunk) = ([Branch](), InlineFirst<Int>())
        var (start, next, copied) = (places.lowerBound, 0, 0)
        branches.reserveCapacity(old.count + 1)
        while start < places.upperBound {
            next = (next + 1..<old.count).partitionPoint { reaches(start, $0) }
            let end = (start + 1..<places.upperBound).partitionPoint { !reaches($0, next) }
            defer { start = end }
            guard let parts = update(old[next - 1], start..<end, of: changes, isRemoval, changed)
            else { continue }
            branches += old[copied..<next - 1]
            if parts.count <= 1, parts.first?.count ?? 0 < old[next - 1].count {
                shrunk.append(branches.count)
            }
            parts.forEach { branches.append($0) }
            copied = next
        }
        guard copied > 0 else { return nil }
        branches += old[copied...]
        for index in shrunk.reversed() { unite(&branches, at: index) }
        return parents(of: branches)
    }

    mutating func setRoot(over branches: InlineFirst<Branch>) {
        var branches = branches
        while branches.count > 1 { branches = parents(of: Array(branches)) }
        root = branches.first
        while let only = root, only.height > 0, node(of: only).branches.count == 1 {
            root = node(of: only).branches[0]
        }
    }

    /// Returns the subtrees that take the place of `branch`, at the same height.
    private func splice(_ branch: Branch, _ ranks: Range<Int>, _ new: PackedItems)
        -> InlineFirst<Branch>
    {
        guard branch.height > 0 else {
            let old = node(of: branch).items
            var items = PackedItems(
                count: old.count - ranks.count + new.count,
                size: old.size - old.size(of: ranks) + new.size)
            items.append(0..<ranks.lowerBound, of: old)
            items.append(new.indices, of: new)
            items.append(ranks.upperBound..<old.count, of: old)
            return leaves(of: items)
        }
        let old = node(of: branch).branches
        var (first, offset) = (0, 0)
        while first < old.count - 1, ranks.lowerBound >= offset + old[first].count {
            offset += old[first].count
            first += 1
        }
        var (last, end) = (first, offset + old[first].count)
        var parts = splice(old[first], ranks.clamped(to: offset..<end).shifted(by: -offset), new)
        while ranks.upperBound > end {
            last += 1
            let removed = ranks.upperBound - end
            if removed < old[last].count { parts += splice(old[last], 0..<removed, PackedItems()) }
            end += old[last].count
        }
        var branches: [Branch] = []
        branches.reserveCapacity(old.count + parts.count - 1)
        branches += old[..<first]
        parts.forEach { branches.append($0) }
        branches += old[(last + 1)...]
        if ranks.count > new.count { unite(&branches, at: first) }
        return parents(of: branches)
    }

    /// Joins a subtree that has shrunk with its neighbor, if both are small.
    private func unite(_ branches: inout [Branch], at index: Int) {
        let left = min(index, branches.count - 2)
        guard left >= 0, let both = union(branches[left], branches[left + 1]) else { return }
        branches.replaceSubrange(left...left + 1, with: CollectionOfOne(both))
    }

    /// One node for two neighbors that together fill at most half of one.
    private func union(_ left: Branch, _ right: Branch) -> Branch? {
        // Reading a page only to find it too full would add a read to every removal.
        guard left.height == 0 else {
            guard
                [left, right].contains(where: {
                    $0.node?.branches.count ?? .max <= limits.branchesMax / 4
                })
            else { return nil }
            let count = node(of: left).branches.count + node(of: right).branches.count
            return count <= limits.branchesMax / 2
                ? Branch(node(of: left).branches + node(of: right).branches) : nil
        }
        guard left.count + right.count <= limits.leafCountMax / 2,
            node(of: left).items.size + node(of: right).items.size <= limits.leafSizeMax / 2
        else { return nil }
        var items = node(of: left).items
        items.append(0..<right.count, of: node(of: right).items)
        return Branch(leaf: items)
    }

    func leaves(of items: PackedItems) -> InlineFirst<Branch> {
        var leaves = InlineFirst<Branch>()
        let limits = limits
        func split(_ range: Range<Int>) {
            let size = items.size(of: range)
            guard
                range.count == 1 || range.count <= limits.leafCountMax && size <= limits.leafSizeMax
            else {
                split(range.prefix(range.count / 2))
                return split(range.dropFirst(range.count / 2))
            }
            guard range.count < items.count else { return leaves.append(Branch(leaf: items)) }
            var part = PackedItems(count: range.count, size: size)
            part.append(range, of: items)
            leaves.append(Branch(leaf: part))
        }
        if !items.isEmpty { split(items.indices) }
        return leaves
    }

    private func parents(of branches: [Branch]) -> InlineFirst<Branch> {
        var parents = InlineFirst<Branch>()
        let count = (branches.count + limits.branchesMax - 1) / limits.branchesMax
        for part in 0..<count {
            let range = branches.count * part / count..<branches.count * (part + 1) / count
            parents.append(Branch(count == 1 ? branches : Array(branches[range])))
        }
        return parents
    }
}

extension PackedItems {
    /// `PackedTree.apply` for one leaf; nil if it is unchanged.
    fileprivate func applying(
        _ places: Range<Int>, of changes: PackedItems, _ isRemoval: (Int) -> Bool,
        _ changed: (PackedItem?, PackedItem?) -> Void
    ) -> PackedItems? {
        var items = PackedItems(count: count + places.count, size: size + changes.size(of: places))
        var copied = 0
        for place in places {
            let change = changes[place]
            // The placeholders of a corrupt page are not sorted.
            let index = max(copied, lowerBound(key: change.key, name: change.name))
            let isFound =
                index < count && key(at: index) == change.key && name(at: index) == change.name
            let (old, new) = (isFound ? self[index] : nil, isRemoval(place) ? nil : change)
            guard old?.hash != new?.hash else { continue }
            items.append(copied..<index, of: self)
            if let new { items.append(new) }
            copied = index + (isFound ? 1 : 0)
            changed(old, new)
        }
        guard copied > 0 || !items.isEmpty else { return nil }
        items.append(copied..<count, of: self)
        return items
    }
}
