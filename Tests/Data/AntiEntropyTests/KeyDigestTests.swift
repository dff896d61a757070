import MartletEssentials
import Testing

@testable import MartletAntiEntropy

@Suite struct KeyDigestTests {
    private typealias Key = (key: UInt64, state: UInt64, events: UInt64)

    private func digests(
        _ segments: [Int: [Key]], salt: UInt64 = 5
    ) -> SegmentDigests {
        var digests = SegmentDigests()
        for segment in segments.keys.sorted() {
            digests.begin(segment)
            for (key, state, events) in segments[segment] ?? [] {
                digests.append(
                    KeyDigest(
                        position: key << 20, mark: state &* 0x9E37_79B9, events: events, salt: salt)
                )
            }
        }
        return digests
    }

    @Test func `each side is sent what it has missed, and nothing else`() {
        let own = digests([7: [(1, 1, 1), (2, 2, 3), (3, 3, 9)], 9: [(5, 5, 1)]])
        let theirs = digests([7: [(1, 1, 1), (2, 20, 4), (3, 30, 8), (4, 4, 1)], 9: []])
        let difference = theirs.compare(with: own, insists: false)
        #expect(difference.wanted == [1, 3])
        #expect(difference.missed == [2, 3])
        let all = theirs.compare(with: own, insists: true)
        #expect(all.wanted == [1, 2, 3])
        #expect(all.missed == [1, 2, 3])
        #expect(theirs.compare(with: theirs, insists: true) == SegmentDigests.Difference())
    }

    /// What lies in others is the same, or compared another time.
    @Test func `only segments that were asked about count`() {
        let own = digests([1: [(1, 1, 1)], 2: [(2, 2, 1)], 3: [(3, 3, 1)]])
        let theirs = digests([2: [], 4: [(4, 4, 1)]])
        let difference = theirs.compare(with: own, insists: false)
        #expect(difference == SegmentDigests.Difference(wanted: [0], missed: [1]))
    }

    @Test func `states that neither knows all of go both ways`() {
        let difference = digests([0: [(1, 1, 4)]]).compare(
            with: digests([0: [(1, 2, 4)]]), insists: false)
        #expect(difference == SegmentDigests.Difference(wanted: [0], missed: [0]))
    }

    @Test func `more events never weigh less`() {
        var last: UInt32 = 0
        for events in UInt64(0)..<70_000 {
            let weight = KeyDigest.weight(of: events)
            #expect(weight >= last && (events >= 512 || weight > last || events == 0))
            last = weight
        }
        for shift in 17..<64 {
            let weight = KeyDigest.weight(of: 1 << UInt64(shift))
            #expect(weight >= last && weight <= 0xFFF)
            last = weight
        }
    }

    /// A single key of a thousand is found among as many others, by five bytes each.
    @Test(arguments: [1, 16, 17, 1000]) func `they are read as they were written`(keys: UInt64)
        throws
    {
        let many: [Key] = (1...keys).map { ($0, $0, 3) }
        let segments = [3: many, 4: [], 500: [(9, 9, 9)]]
        let digests = digests(segments)
        let bytes = digests.encoded
        #expect(bytes.count <= Int(keys) * (keys > 16 ? 5 : 4) + 15)
        let read = try SegmentDigests(bytes)
        #expect(read.indices == [3, 4, 500])
        #expect(read.compare(with: digests, insists: true) == SegmentDigests.Difference())
        var changed = segments
        changed[3]?[0].events = 4
        changed[3]?[0].state = 77
        let difference = read.compare(with: self.digests(changed), insists: false)
        #expect(difference.missed == [0])
        #expect(throws: DecodingError.self) { _ = try SegmentDigests(bytes.dropLast(1) + []) }
    }

    @Test func `more than is compared at once is refused`() {
        #expect(throws: DecodingError.self) {
            _ = try SegmentDigests([0, 0xFF, 0xFF, 3] + [UInt8](repeating: 1, count: 400_000))
        }
        #expect(throws: DecodingError.self) {
            _ = try SegmentDigests([0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 1, 0])
        }
    }
}
