import MartletCausality
import MartletEssentials
import Testing

@testable import MartletObjects

private final class Records: PageStorage {
    let all: Locked<[[UInt8]: [UInt8]]>
    let reads = Locked(0)

    init(_ all: [[UInt8]: [UInt8]] = [:]) { self.all = Locked(all) }

    func read(_ key: [UInt8], mayBlock: Bool) -> [UInt8]? {
        reads.update { $0 += 1 }
        return all.update { $0[key] }
    }

    func snapshot() -> any PageStorage { Records(all.update { $0 }) }
}

/// A replica that stores each write, by default with pages of three cells and a cache of two.
private struct PagedSite {
    let records = Records()
    let cache: PageCache
    var site: Site
    var paged: PagedCollection

    init(_ site: Site, prefix: UInt8 = 1, isTiny: Bool = true) {
        var limits = PageLimits()
        if isTiny { (limits.leafCountMax, limits.branchesMax, limits.stepSize) = (3, 4, 512) }
        if isTiny { limits.residentSizeMax = 4096 }
        cache = PageCache(records, sizeMax: isTiny ? 1024 : 64 << 10, limits: limits)
        self.site = site
        paged = PagedCollection(generation: 1, prefix: [prefix], cache)
        var writes = PageWrites(batch: 1)
        let isFilled = paged.fill(with: site.object, into: &writes)
        #expect(isFilled)
        commit(writes)
        self.site.object = paged.object
    }

    func commit(_ writes: PageWrites) {
        records.all.update { all in for (key, value) in writes.records { all[key] = value } }
        cache.noteWritten(1)
    }

    @discardableResult
    mutating func write(_ edits: Edits) -> Bool {
        site.write(.edit(edits))
        var writes = PageWrites(batch: 1)
        let changes = CellChanges(from: paged.object, to: site.object) ?? CellChanges()
        let isStored = paged.store(site.object, changes, into: &writes)
        commit(writes)
        site.object = paged.object
        return isStored
    }

    func reopened() throws -> PagedCollection {
        let cache = PageCache(records, sizeMax: 64 << 10, limits: cache.limits)
        return PagedCollection(
            opening: try Object(head: paged.outline), prefix: paged.prefix, cache)
    }

    var pageKeys: [[UInt8]] {
        records.all.update { $0.keys.filter { $0[1] == 0x11 } }.sorted {
            $0.lexicographicallyPrecedes($1)
        }
    }
}

struct PagedCollectionTests {
    private static let types = CollectionType.allCases.filter { $0 != .hyperLogLog }

    private func leaderboard(_ count: Int) -> Site {
        var site = Site(1)
        site.write(
            .edit(.sortedSet((0..<count).map { .set(Site.bytes("m\($0)"), score: Double($0 / 3)) }))
        )
        return site
    }

    @Test(arguments: types)
    func `pages and their snapshots equal a collection in memory, and leave no garbage`(
        _ type: CollectionType
    ) throws {
        var model = CollectionModel(random: SeededRandom(seed: 5))
        var plain = leaderboard(1)
        plain.write(.delete)
        var stored = PagedSite(plain)
        var snapshots: [(Object, [UInt8])] = []
        for step in 0..<400 {
            var value = plain.value
            let edits = model.edit(type, &value, nowMs: plain.nowMs)
            plain.write(.edit(edits))
            stored.write(edits)
            #expect(stored.site.value == plain.value)
            #expect(try stored.reopened().object.encoded() == plain.object.encoded())
            if step % 40 == 0 { snapshots.append((stored.site.object, plain.object.encoded())) }
        }
        var writes = PageWrites(batch: 1)
        _ = stored.paged.delete(into: &writes)
        stored.commit(writes)
        #expect(stored.records.all.update { $0.isEmpty })
        #expect(snapshots.allSatisfy { $0.encoded() == $1 })
    }

    @Test func `the first write and rank among 100,000 members read a few pages`() throws {
        let stored = PagedSite(leaderboard(100_000), isTiny: false)
        let paged = try stored.reopened()
        var site = stored.site
        site.object = paged.object
        site.score(.set(Site.bytes("m5000"), score: -1))
        guard case .sortedSet(let set) = site.object.view(nowMs: 0)?.contents else {
            throw DecodingError.truncated
        }
        #expect(set.rank(of: Site.bytes("m5000")) == 0)
        #expect(stored.records.reads.update { $0 } < 20)
        #expect(site.object.residentSize < 64 << 10)
    }

    @Test func `a concurrent type that has only deltas is folded after a restart`() throws {
        var (stored, other) = (PagedSite(leaderboard(100), isTiny: false), Site(2))
        other.add("x")
        try stored.site.take(other)
        var writes = PageWrites(batch: 1)
        let changes = try #require(CellChanges(from: stored.paged.object, to: stored.site.object))
        let isStored = stored.paged.store(stored.site.object, changes, into: &writes)
        stored.commit(writes)
        var paged = try stored.reopened()
        #expect(isStored && paged.deltaCount == 1)
        let isFolded = paged.fold(into: &writes)
        #expect(isFolded && paged.object.encoded() == stored.site.object.encoded())
    }

    @Test func `a new collection is stored without a copy of its nodes`() throws {
        let site = leaderboard(500)
        let (stored, tree) = (PagedSite(site, isTiny: false), site.object.tree(.sortedSet))
        #expect(tree.copy(in: stored.paged.version).root?.node === tree.root?.node)
        #expect(try stored.reopened().object.encoded() == site.object.encoded())
    }

    @Test(arguments: types)
    func `a lost page is never taken for removed elements`(_ type: CollectionType) throws {
        var model = CollectionModel(random: SeededRandom(seed: 9))
        var plain = type == .sortedSet ? leaderboard(12) : Site(1)
        for _ in 0..<2000 where plain.object.cellCount < 12 {
            var value = plain.value
            plain.write(.edit(model.edit(type, &value, nowMs: plain.nowMs)))
        }
        let keys = PagedSite(plain).pageKeys
        #expect(!keys.isEmpty)
        for key in keys {
            var (stored, expected) = (PagedSite(plain), plain)
            stored.records.all.update { $0[key] = nil }
            #expect(try !stored.reopened().verify())
            stored.paged = try stored.reopened()
            stored.site.object = stored.paged.object
            for _ in 0..<10 {
                var value = expected.value
                let edits = model.edit(type, &value, nowMs: plain.nowMs)
                if stored.write(edits) { expected.write(.edit(edits)) }
            }
            #expect(stored.paged.object.fingerprint == expected.object.fingerprint)
            _ = stored.site.value
            #expect(
                [expected.object.encoded(), Object.invalidRecord].contains(
                    stored.site.object.encoded()))
        }
    }

    /// Returns the bytes of each response.
    private func copy(
        from sender: inout PagedSite, to receiver: PagedSite, reusing earlier: PagedCollection?,
        meanwhile: (inout PagedSite, Int) -> Void
    ) throws -> [Int] {
        let empty = PagedCollection(generation: 2, prefix: [9], receiver.cache)
        var copy = CollectionCopy(into: empty, reusing: earlier)
        var (source, sizes) = (CopySource(sender.site.object, sender.cache.limits), [Int]())
        while !copy.isComplete {
            meanwhile(&sender, copy.step)
            let request = try CopyRequest(decoding: copy.nextRequest().encoded())
            let response = source.respond(to: request, current: sender.site.object)
            var writes = PageWrites(batch: 1)
            try copy.receive(#require(response), into: &writes)
            receiver.commit(writes)
            sizes.append(response?.count ?? 0)
        }
        let opened = PagedCollection(
            opening: try Object(head: copy.pages.outline), prefix: [9], receiver.cache)
        #expect(opened.object.encoded() == sender.site.object.encoded())
        #expect(opened.object.view(nowMs: 0)?.value == sender.site.value)
        return sizes
    }

    @Test func `a copy takes bounded steps and catches up with a writer`() throws {
        var sender = PagedSite(leaderboard(1000))
        let sizes = try copy(from: &sender, to: PagedSite(leaderboard(1), prefix: 2), reusing: nil)
        { site, step in
            let name = Site.bytes("m\(step * 7 % 1200)")
            site.write(.sortedSet([step % 3 == 0 ? .remove(name) : .set(name, score: 0.5)]))
        }
        #expect(sizes.max() ?? 0 < 1024)
    }

    @Test func `the repair of a page transfers little more than that page`() throws {
        var sender = PagedSite(leaderboard(30_000), isTiny: false)
        let receiver = PagedSite(leaderboard(30_000), prefix: 2, isTiny: false)
        let key = receiver.pageKeys[100]
        receiver.records.all.update { $0[key]?[20] ^= 1 }
        let sizes = try copy(from: &sender, to: receiver, reusing: receiver.reopened()) { _, _ in }
        #expect(sizes.reduce(0, +) < sender.site.object.cellsSize / 50)
    }

    @Test func `a patch without its base gives its own writes, and hides no others`() throws {
        var (sender, receiver) = (Site(1), Site(2))
        sender.push("a", "b")
        try receiver.take(sender)
        sender.push("missed")
        let old = sender.object
        sender.write(.edit(.list([.remove(0..<1), .pushLast([Site.bytes("c")])])))
        let changes = try #require(CellChanges(from: old, to: sender.object))
        let patch = try ObjectPatch(
            decoding: ObjectPatch.encode(
                outline: sender.object.outline(), base: old.context, changes))
        _ = receiver.object.merge(try #require(patch.detached(onto: receiver.object)))
        #expect(receiver.text == "b c")
        _ = receiver.object.merge(old)
        #expect(receiver.text == "b missed c")
    }
}
