import MartletCausality
import MartletEssentials
import MartletHashing
import MartletObjects
import Testing

/// Three replicas that write at random, on a network that loses, duplicates and reorders.
private struct Network {
    var sites = [Site(1), Site(2, nowMs: 1_020), Site(3, nowMs: 990)]
    var sent: [[UInt8]] = []
    var model: CollectionModel

    /// Even seeds stay with one type; odd ones mix types and strings.
    init(seed: UInt64, steps: Int) throws {
        model = CollectionModel(random: SeededRandom(seed: seed))
        for _ in 0..<steps {
            let index = model.number(0..<3)
            for place in sites.indices { sites[place].nowMs += 2 }
            if !sent.isEmpty, model.random.oneIn(3) {
                let record = sent[model.number(max(0, sent.count - 8)..<sent.count)]
                _ = sites[index].object.merge(try Object(decoding: record))
            } else {
                sites[index].write(mutation(at: sites[index], seed: seed))
                sent.append(sites[index].object.encoded())
            }
            if model.random.oneIn(4) { sites[index].object.expire(nowMs: sites[index].nowMs) }
        }
    }

    private mutating func mutation(at site: Site, seed: UInt64) -> Mutation {
        var value = site.value
        switch model.number(0..<24) {
        case 0: return .delete
        case 1...3 where value != nil: return .setDeadline(.set(site.nowMs + 6))
        case 4 where seed % 2 == 1: return .assign([49], deadline: .keep)
        case 5 where seed % 2 == 1: return .increment(2)
        case 6: return .replace(value ?? .set([]), deadline: .remove)
        case 7: return .replace(value ?? .set([]), deadline: .keep)
        default:
            let index = seed % 2 == 0 ? Int(seed / 2 % 4) : model.number(0..<4)
            return .edit(model.edit(CollectionType.allCases[index], &value, nowMs: site.nowMs))
        }
    }
}

private func join(_ left: Object, _ right: Object) throws -> Object {
    var joined = left
    let isChanged = joined.merge(try Object(decoding: right.encoded()))
    #expect(isChanged == (joined != left))
    return joined
}

struct CollectionLawTests {
    @Test func `merge is commutative, associative and idempotent`() throws {
        for seed in 0..<UInt64(64) {
            let sites = try Network(seed: seed, steps: 30).sites
            let (a, b, c) = (sites[0].object, sites[1].object, sites[2].object)
            let (ab, ba) = (try join(a, b), try join(b, a))
            let (left, right) = (try join(ab, c), try join(a, try join(b, c)))
            #expect(ab.encoded() == ba.encoded(), "seed \(seed)")
            #expect(left.encoded() == right.encoded(), "seed \(seed)")
            #expect(try join(left, a) == left && join(a, a) == a, "seed \(seed)")
            #expect(left.fingerprint == right.fingerprint)
            #expect((a == ab) == (a.fingerprint == ab.fingerprint), "seed \(seed)")
            // Derived values that were kept up by writes equal those computed from scratch.
            let read = try Object(decoding: a.encoded())
            #expect(read == a && read.payloadSize == a.payloadSize, "seed \(seed)")
            #expect(read.latestStamp == a.latestStamp && read.showsSame(as: a, nowMs: 1_050))
        }
    }

    @Test func `a record is decoded alike after any other state of its key`() throws {
        var reusedCount = 0
        for seed in 200..<UInt64(232) {
            let sent = try Network(seed: seed, steps: 60).sent
            let states = try sent.map { try Object(decoding: $0) }
            for (record, expected) in zip(sent, states) {
                for known in states {
                    let object = try Object(decoding: record, after: known)
                    #expect(
                        object.encoded() == record && object.fingerprint == expected.fingerprint,
                        "seed \(seed)")
                    #expect(
                        object.payloadSize == expected.payloadSize
                            && object.latestStamp == expected.latestStamp, "seed \(seed)")
                    #expect(
                        object.view(nowMs: 1_060)?.value == expected.view(nowMs: 1_060)?.value,
                        "seed \(seed)")
                    if expected.cellCount > 1, expected.context.includes(known.context) {
                        reusedCount += 1
                    }
                }
            }
        }
        #expect(reusedCount > 1000)
    }

    @Test func `a changed cell is validated although the others are known`() throws {
        var site = Site(1)
        for field in 0..<8 { site.set("field\(field)", "old") }
        let known = site.object
        site.set("field3", "new")
        let record = site.object.encoded()
        for index in 0..<record.count - 4 {
            var changed = Array(record.dropLast(4))
            changed[index] ^= 0x11
            changed.appendLittleEndian(UInt32(truncatingIfNeeded: xxh3(changed)))
            #expect(
                (try? Object(decoding: changed, after: known))?.encoded()
                    == (try? Object(decoding: changed))?.encoded())
        }
    }

    @Test func `replicas converge after loss, duplication and reordering`() throws {
        for seed in 100..<UInt64(124) {
            let network = try Network(seed: seed, steps: 50)
            var sites = network.sites
            for (to, from) in [(0, 1), (0, 2), (1, 0), (2, 0)] {
                sites[to].nowMs = 1_120
                try sites[to].take(sites[from])
            }
            for record in network.sent.suffix(10) {
                _ = sites[1].object.merge(try Object(decoding: record))
            }
            for site in sites {
                #expect(site.object.lastingFingerprint == sites[0].object.lastingFingerprint)
                #expect(site.value == sites[0].value, "seed \(seed)")
            }
        }
    }

    @Test(arguments: CollectionType.allCases)
    func `writes that see each other equal a sequential model`(type: CollectionType) throws {
        for seed in 0..<UInt64(4) {
            var model = CollectionModel(random: SeededRandom(seed: seed))
            var sites = [Site(1), Site(2), Site(3)]
            var (expected, last): (Value?, Int) = (nil, 0)
            for step in 0..<UInt64(60) {
                let index = model.number(0..<3)
                sites[index].nowMs = 1_000 + 3 * step
                try sites[index].take(sites[last])
                let edits = model.edit(type, &expected, nowMs: sites[index].nowMs)
                // Timestamps jump around, and do not even pass those in the object.
                let stamp = Timestamp(wallMs: UInt64(model.number(1..<9_999)))
                let (dot, nowMs) = (sites[index].nextDot, sites[index].nowMs)
                sites[index].object.write(.edit(edits), dot: dot, stamp: stamp, nowMs: nowMs)
                try #require(sites[index].value == expected, "seed \(seed) step \(step)")
                last = index
            }
        }
    }

    @Test func `a set without tombstones equals one that keeps every tombstone`() throws {
        /// Both parts only grow. An addition is a step number times 4 plus the member.
        struct Reference {
            var added: Set<Int> = []
            var removed: Set<Int> = []
        }
        for seed in 0..<UInt64(12) {
            var model = CollectionModel(random: SeededRandom(seed: seed))
            var sites = [Site(1), Site(2), Site(3)]
            var references = [Reference](repeating: Reference(), count: 3)
            var history = [(sites[0], references[0])]
            for step in 0..<80 {
                let (index, member) = (model.number(0..<3), model.number(0..<4))
                let added = references[index].added
                switch model.number(0..<12) {
                case 0..<4:
                    sites[index].add("\(member)")
                    references[index].added.insert(step * 4 + member)
                case 4..<7:
                    sites[index].remove("\(member)")
                    references[index].removed.formUnion(added.filter { $0 % 4 == member })
                case 7:
                    sites[index].write(.delete)
                    references[index].removed = added
                default:
                    let (site, reference) = history[model.number(0..<history.count)]
                    try sites[index].take(site)
                    references[index].added.formUnion(reference.added)
                    references[index].removed.formUnion(reference.removed)
                }
                history.append((sites[index], references[index]))
                let live = references[index].added.subtracting(references[index].removed)
                let members = Set(live.map { "\($0 % 4)" }).sorted().joined(separator: " ")
                try #require(sites[index].text ?? "" == members, "seed \(seed) step \(step)")
            }
        }
    }

    @Test func `mutated records are rejected or safe to use`() throws {
        var random = SeededRandom(seed: 1)
        var (accepted, rejected) = (0, 0)
        for seed in 0..<UInt64(16) {
            let sites = try Network(seed: seed, steps: 14).sites
            let object = try join(sites[0].object, sites[1].object)
            for _ in 0..<60 {
                var bytes = Array(object.encoded().dropLast(4))
                let index = Int.random(in: bytes.indices, using: &random)
                bytes[index] ^= 1 << UInt8.random(in: 0..<8, using: &random)
                if random.oneIn(8) { bytes.removeSubrange(index...) }
                bytes.appendLittleEndian(UInt32(truncatingIfNeeded: xxh3(bytes)))
                guard let read = try? Object(decoding: bytes) else {
                    rejected += 1
                    continue
                }
                accepted += 1
                _ = read.view(nowMs: 1_000)?.value
                #expect(try Object(decoding: read.encoded()) == read)
            }
        }
        #expect(accepted > 100 && rejected > 100)
    }

    @Test func `the encoding and the digest are fixed`() throws {
        var site = Site(1, nowMs: 1)
        site.set("f", "v")
        let dot: [UInt8] = [7, 0, 0, 0, 0, 0, 1, 0, 1]
        let event = dot + [0, 0, 1, 0, 0, 0, 0, 0]
        let parts: [[UInt8]] = [
            [5, 2, 1], dot, [0, 1], event, [0x20, 0],
            [0, 1, 1, 1], event, [1, 1, 102, 2], event, [0, 1, 1, 118],
        ]
        let record = site.object.encoded()
        #expect(Array(record.dropLast(4)) == parts.flatMap { $0 })
        #expect(site.object.fingerprint == 5_546_526_153_964_719_952)
        let isGated = Object.needsCollections(record: record.span)
        #expect(isGated && site.object.needsCollections && !Object().needsCollections)
    }
}
