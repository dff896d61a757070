import Foundation
import Testing

@testable import MartletSimulator

/// The checkers find mistakes: those that need few seeds. `martlet-sim --bugs` hunts for all.
@Suite struct BugSearchTests {
    /// Where `tools/soak bugs` has last found the bug. A search from there usually ends at once.
    private func recordedSeed(of name: String) throws -> UInt64? {
        let file = URL(filePath: #filePath).deletingLastPathComponent()
            .appending(path: "../../../tools/lib/soaking/bug-seeds.txt")
        return try String(contentsOf: file, encoding: .utf8).split(separator: "\n")
            .first { $0.hasPrefix(name + " ") }.flatMap { UInt64($0.dropFirst(name.count + 1)) }
    }

    @Test(arguments: [
        "reusesDot", "lastWriterWins", "overwritesInsteadOfMerging", "answersBeforeQuorum",
        "countsFallbacksForPw", "tombstoneDropsContext", "putIgnoresContext", "ignoresLogAge",
        "truncatesTooMuch", "confirmsTooMuch", "adoptsVotersLate", "repliesBeforeSync",
        "lowersQuorumsEarly", "mergeDropsConcurrentAdds", "mergesThePast",
        "skipsTransactionOnce", "publishesOwnExpiry", "purgesHeldKeys", "evictsLocally",
        "journalsOnlyOwnWrites",
    ])
    func `a deliberate bug is found`(name: String) throws {
        let bug = try #require(BugSearch.all.first { $0.name == name })
        let caught = try #require(try bug.run(firstSeed: recordedSeed(of: name) ?? 1))
        #expect(bug.checkers.contains(caught.finding.checker))
    }

    @Test func `a finding of an unrelated checker does not count`() throws {
        let bug = try #require(BugSearch.all.first { $0.name == "reusesDot" })
        let unrelated = Finding(checker: Rule.movesEnd.rawValue, text: "", timeMs: 1)
        let related = Finding(checker: Rule.noDotTwice.rawValue, text: "", timeMs: 2)
        #expect(bug.firstCounted(among: [unrelated]) == nil)
        #expect(bug.firstCounted(among: [unrelated, related]) == related)
    }

    @Test func `every deliberate bug says what it does and how far to search`() {
        #expect(BugSearch.all.count >= 60)
        #expect(Set(BugSearch.all.map(\.name)).count == BugSearch.all.count)
        #expect(BugSearch.all.allSatisfy { !$0.summary.isEmpty && $0.seedsMax > 0 })
        #expect(BugSearch.all.filter(\.checkers.isEmpty).map(\.name) == [])
    }
}
