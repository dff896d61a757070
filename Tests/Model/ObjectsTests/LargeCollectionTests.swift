import MartletEssentials
import MartletObjects
import Testing

/// Patches, sketches and cell records.
struct LargeCollectionTests {
    private func site(members count: Int) -> Site {
        var site = Site(1)
        site.write(.edit(.set((0..<count).map { .add(Site.bytes("member\($0)")) })))
        return site
    }

    private func patch(from old: Object, to new: Object) throws -> ObjectPatch {
        let changes = try #require(CellChanges(from: old, to: new))
        return try ObjectPatch(
            decoding: ObjectPatch.encode(outline: new.outline(), base: old.context, changes))
    }

    private func merging(_ other: Object, into object: Object) -> [UInt8] {
        var merged = object
        _ = merged.merge(other)
        return merged.encoded()
    }

    @Test(arguments: CollectionType.allCases.prefix(4))
    func `merging a patch equals merging the object, beside concurrent writes`(
        _ type: CollectionType
    ) throws {
        var model = CollectionModel(random: SeededRandom(seed: 3))
        var (sender, receiver) = (Site(1), Site(2))
        for _ in 0..<300 {
            var values = (sender.value, receiver.value)
            let old = sender.object
            sender.write(.edit(model.edit(type, &values.0, nowMs: sender.nowMs)))
            receiver.write(.edit(model.edit(type, &values.1, nowMs: receiver.nowMs)))
            let own = receiver.object
            let completion = try patch(from: old, to: sender.object).completed(with: own)
            let completed = try #require(completion).object
            #expect(merging(completed, into: own) == merging(sender.object, into: own))
            try receiver.take(sender)
            if model.random.oneIn(4) { try sender.take(receiver) }
        }
    }

    @Test func `a replica that has missed a write cannot complete the next patch`() throws {
        var sender = site(members: 100)
        let own = sender.object
        sender.remove("member1")
        let old = sender.object
        sender.add("new")
        #expect(try patch(from: old, to: sender.object).completed(with: own) == nil)
    }

    @Test func `a sketch finds one missed element among 100,000 with kilobytes`() throws {
        var sender = site(members: 100_000)
        let own = sender.object
        sender.remove("member77")
        let query = CellQuery(own, withSketch: true).encoded()
        let response = try #require(try CellQuery(decoding: query).patch(to: sender.object))
        #expect(query.count + response.count < 24_000)
        let completed = try #require(try ObjectPatch(decoding: response).completed(with: own))
        #expect(merging(completed.object, into: own) == sender.object.encoded())
    }

    @Test func `cell records give the object back, unless one is missing or damaged`() throws {
        let object = site(members: 50).object
        let outline = try Object(headOfSent: object.outline())
        var records: [(key: [UInt8], value: [UInt8])] = []
        CellChanges(from: Object(), to: object)?.forEachRecord(prefix: [9]) {
            records.append(($0, $1 ?? []))
        }
        func assemble(_ records: [(key: [UInt8], value: [UInt8])]) -> Object? {
            var assembly = CellAssembly(outline: outline, prefixSize: 1)
            for (key, value) in records { _ = assembly.add(key: key.span, value: value.span) }
            return assembly.finish()
        }
        #expect(assemble(records)?.encoded() == object.encoded())
        #expect(assemble(Array(records.dropLast())) == nil)
        records[7].value[0] ^= 1
        #expect(assemble(records) == nil)
    }
}
