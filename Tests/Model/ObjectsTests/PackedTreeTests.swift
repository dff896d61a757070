import MartletEssentials
import Testing

@testable import MartletObjects

/// The B+ tree beside a sorted array.
struct PackedTreeTests {
    private func items(_ keys: some Sequence<UInt64>, size: Int = 3) -> PackedItems {
        var items = PackedItems()
        for key in keys {
            let name = Array("\(key)".utf8)
            items.append(key: key, name: name.span) { $0 += [UInt8](repeating: 7, count: size) }
        }
        return items
    }

    @Test(arguments: [3, 900])
    func `a batch stores and removes items by name, and reports what has changed`(size: Int) {
        var random = SeededRandom(seed: 2)
        var (tree, keys) = (PackedTree(), Set<UInt64>())
        for round in 0..<200 {
            let draws = (0..<(random.oneIn(3) ? 3000 : 2)).map { _ in
                UInt64.random(in: 0..<3000, using: &random)
            }
            let named = Set(draws).sorted()
            let removes = named.map { _ in random.oneIn(200) == (round / 20 % 2 == 0) }
            var reported = keys
            for (key, isRemoved) in zip(named, removes) {
                if isRemoved { keys.remove(key) } else { keys.insert(key) }
            }
            tree.apply(
                items(named, size: size), isRemoval: { removes[$0] },
                changed: { reported.formSymmetricDifference([($0 ?? $1)?.key ?? .max]) })
            #expect(tree.map(tree.indices, \.key) == keys.sorted() && reported == keys)
            #expect(tree.hash == PackedTree(items(keys.sorted(), size: size)).hash)
        }
    }

    @Test(arguments: [3, 900])
    func `ranks, hashes and differences follow any replacement`(size: Int) {
        var random = SeededRandom(seed: 1)
        var keys = (1...3000).map { UInt64($0) << 40 }
        var tree = PackedTree(items(keys, size: size))
        for _ in 0..<300 {
            let (oldTree, oldKeys) = (tree, Set(keys))
            let most = random.oneIn(10) ? 900 : 3
            let start = Int.random(in: 0...keys.count, using: &random)
            let end = min(keys.count, start + Int.random(in: 0..<most, using: &random))
            let gap = (start > 0 ? keys[start - 1] + 1 : 0)..<(end < keys.count ? keys[end] : .max)
            let count = gap.isEmpty ? 0 : Int.random(in: 0..<most, using: &random)
            let new = Set((0..<count).map { _ in UInt64.random(in: gap, using: &random) }).sorted()
            keys.replaceSubrange(start..<end, with: new)
            tree.replace(start..<end, with: items(new, size: size))

            #expect(tree.map(tree.indices, \.key) == keys)
            #expect(oldTree.count == oldKeys.count)
            let ranks = min(start, keys.count / 2)..<max(start, keys.count / 2)
            #expect(tree.hashSum(of: ranks) == PackedTree(items(keys[ranks], size: size)).hash)
            if let key = new.last { #expect(tree.count(below: key) == start + new.count - 1) }
            var changed: Set<UInt64> = []
            _ = oldTree.forEachDifference(to: tree) { old, new in
                changed.formUnion([old?.key, new?.key].compactMap { $0 })
                return true
            }
            #expect(changed == oldKeys.symmetricDifference(keys))
        }
    }
}
