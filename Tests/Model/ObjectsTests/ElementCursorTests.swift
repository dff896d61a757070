import MartletHashing
import MartletObjects
import Testing

struct ElementCursorTests {
    private let members = (0..<5000).map { Site.bytes("m\($0)") }

    private func view(of members: [[UInt8]]) -> SetView {
        var site = Site(1)
        site.write(.replace(.set(members), deadline: .remove))
        guard case .set(let view) = site.object.view(nowMs: 0)?.contents else { return .empty }
        return view
    }

    /// Follows the cursors to the end. `page` gets the page's index and the cursor.
    private func scan(_ page: (Int, UInt64) -> ElementPage<[UInt8]>) -> [[UInt8]] {
        var (found, cursor) = ([[UInt8]](), UInt64(0))
        for index in 0..<2 * members.count {
            let next = page(index, cursor)
            found += next.elements
            cursor = next.cursor
            if cursor == 0 { return found }
        }
        Issue.record("the scan does not end")
        return found
    }

    @Test func `a client that keeps the cursor in a double gets every element once`() {
        let set = view(of: members)
        var highest: UInt64 = 0
        let found = scan { _, cursor in
            highest = max(highest, cursor)
            return set.scan(from: UInt64(Double(cursor)), count: 10)
        }
        #expect(found.count == members.count && Set(found).count == members.count)
        #expect(highest <= UInt32.max)
    }

    @Test func `elements that share a cursor come in one page`() {
        var seen: [UInt64: [UInt8]] = [:]
        var pair: [[UInt8]] = []
        while pair.isEmpty {
            let name = Site.bytes("m\(seen.count)")
            if let other = seen.updateValue(name, forKey: xxh3(name) >> 32) {
                pair = [name, other]
            }
        }
        let page = view(of: pair).scan(from: 0, count: 1)
        #expect(page.elements.count == 2 && page.cursor == 0)
    }

    @Test(arguments: [0, 1])
    func `a scan that alternates with the previous release ends and skips nothing`(turn: Int) {
        let set = view(of: members)
        let hashed = members.map { (hash: xxh3($0), name: $0) }.sorted { $0.hash < $1.hash }
        let found = scan { index, cursor in
            // Small first pages end at low hashes, which are the closest to short cursors.
            let count = index < 10 ? 1 : 100
            guard index % 2 == turn else { return set.scan(from: cursor, count: count) }
            let rest = hashed.drop { $0.hash < cursor }
            return ElementPage(
                elements: rest.prefix(count).map(\.name),
                cursor: rest.dropFirst(count).first?.hash ?? 0)
        }
        #expect(Set(found).count == members.count)
    }
}
