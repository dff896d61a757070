import MartletCausality
import MartletEssentials
import Testing

@testable import MartletObjects

@Suite struct PagedStringTests {
    private static let size = SparseString.pageSize
    private var (left, right) = (
        Site(1, rules: .level5(mayRace: true)), Site(2, nowMs: 2_000, rules: .level5(mayRace: true))
    )

    private static func page(_ index: Int, _ text: String, _ kind: StringEdits.Kind = .edited)
        -> Mutation
    {
        .edit(.string(StringEdits([.init(index: index, bytes: Site.bytes(text))], kind)))
    }

    /// The first bytes of each page.
    private mutating func merged() throws -> [String] {
        try left.sync(&right)
        #expect(left.object == right.object)
        let head = try Object(head: left.object.outline())
        #expect(head.collectionType == left.object.collectionType)
        return (left.value?.sparse?.pages ?? []).map {
            String(decoding: $0.bytes.prefix(4).filter { $0 != 0 }, as: UTF8.self)
        }
    }

    @Test mutating func `edits that each convert a string both survive, with its TTL`() throws {
        left.write(
            .assign(Site.bytes(String(repeating: "o", count: 3 * Self.size)), deadline: .set(9_000))
        )
        try left.sync(&right)
        left.write(Self.page(0, "left"))
        right.write(Self.page(2, "rite"))
        #expect(try merged() == ["left", "oooo", "rite"])
        #expect(left.object.deadlineMs == 9_000)
    }

    @Test mutating func `bits that are set in one page are combined until one is cleared`() throws {
        left.write(Self.page(0, "A", .bitsSet))
        right.write(Self.page(0, "Bx", .bitsSet))
        #expect(try merged() == ["Cx"])
        left.write(Self.page(0, "Ax"))
        left.write(Self.page(0, "Ay", .bitsSet))
        right.nowMs += 1
        right.write(Self.page(0, "Gx", .bitsSet))
        #expect(try merged() == ["Gx"])
    }

    @Test mutating func `the later of two appends is written over the earlier`() throws {
        left.write(Self.page(0, "abcd"))
        right.write(Self.page(0, "xy"))
        #expect(try merged() == ["xycd"])
    }

    @Test mutating func `a SET wins over a later edit of the string that it has replaced`() throws {
        left.write(Self.page(0, "old"))
        try left.sync(&right)
        left.write(.assign(Site.bytes("new"), deadline: .set(9_000)))
        right.write(Self.page(5, "edit"))
        #expect(try merged() == ["new"])
        #expect(left.object.deadlineMs == 9_000)
        right.write(Self.page(1, "next"))
        #expect(try merged() == ["new", "next"])
    }

    @Test mutating func `an edit survives a deletion, and nothing else does`() throws {
        left.write(Self.page(0, "old"))
        try left.sync(&right)
        left.write(.delete)
        right.write(Self.page(5, "edit"))
        #expect(try merged() == ["edit"])
    }

    @Test func `a sparse string is the same however it is appended to`() {
        var random = SeededRandom(seed: 1)
        func pick(_ numbers: Int...) -> Int { numbers.randomElement(using: &random) ?? 0 }
        for _ in 0..<200 {
            var (bytes, string) = ([UInt8](), SparseString())
            for _ in 0..<5 {
                let start = bytes.count + pick(0, 1, Self.size, 2_500)
                let part = [UInt8](
                    repeating: UInt8(pick(0, 7)), count: pick(1, 1_023, 3_000))
                string.append(part[...], at: start)
                bytes.pad(to: start)
                bytes += part
            }
            #expect(string == SparseString(bytes) && string.bytes == bytes)
        }
    }
}
