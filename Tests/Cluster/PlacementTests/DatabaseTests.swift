import Testing

@testable import MartletPlacement

@Suite struct DatabaseTests {
    @Test(arguments: ["", "k", "{tag}key"])
    func `a key keeps its slot, and its position names its database`(text: String) {
        let key = Array(text.utf8)
        let positions = Database.allCases.map { Position(of: key, in: $0) }
        #expect(positions.allSatisfy { $0.slot == Position(of: key).slot })
        #expect(positions.map { $0.database(of: key.span) } == Database.allCases)
    }

    @Test func `the masks are those on disk`() {
        #expect(
            [0, 1, 15].map { Database($0)?.mask } == [0, 0x2_78DD_E6E5_FD21, 0x1_1500_8779_D57F])
        #expect(Database(16) == nil && Database(-1) == nil)
    }
}
