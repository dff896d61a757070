import Foundation
import MartletInjection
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
        "journalsOnlyOwnWrites", "reordersPipelines",
    ])
    func `an injected bug is found`(name: String) throws {
        let bug = try #require(BugSearch.all.first { $0.name == name })
        let caught = try #require(try bug.run(firstSeed: recordedSeed(of: name) ?? 1))
        #expect(bug.checkers.contains(caught.finding.checker))
    }

    @Test func `a finding of an unrelated checker does not count`() throws {
        let bug = try #require(BugSearch.all.first { $0.name == "reusesDot" })
        let unrelated = Finding(checker: Rule.movesEnd.rawValue, text: "", timeMs: 1)
        let related = Finding(checker: Rule.uniqueDots.rawValue, text: "", timeMs: 2)
        #expect(bug.firstCounted(among: [unrelated]) == nil)
        #expect(bug.firstCounted(among: [unrelated, related]) == related)
    }

    @Test func `every bug has a search or a test that injects it`() throws {
        #expect(BugSearch.all.allSatisfy { !$0.checkers.isEmpty && $0.seedsMax > 0 })
        let folder = URL(filePath: #filePath).deletingLastPathComponent().appending(
            path: "../../Data")
        for bug in InjectedBug.allCases {
            guard let test = bug.row.test else { continue }
            let isInjected = ["EngineTests", "SearchTests"].contains { target in
                let file = folder.appending(path: "\(target)/\(test).swift")
                return (try? String(contentsOf: file, encoding: .utf8))?.contains(".\(bug)") == true
            }
            #expect(isInjected, "\(test) does not inject \(bug)")
        }
    }

    @Test func `every rule of the model has an injected bug`() throws {
        let file = URL(filePath: #filePath).deletingLastPathComponent().appending(
            path: "../../../tools/lib/model/scenario.h")
        let rules = try String(contentsOf: file, encoding: .utf8).split(separator: "\n")
            .drop { $0 != "    none," }.dropFirst().prefix { $0 != "};" }.filter {
                $0.contains(",")
            }
        let bugs = Set(InjectedBug.allCases.map { "\($0)" })
        #expect(rules.count > 50)
        #expect(rules.filter { !bugs.contains(String($0.split(separator: " ").last ?? "")) } == [])
    }
    @Test func `a failing run shrinks, and shows the history of its key`() throws {
        let bug = try #require(BugSearch.all.first { $0.name == "lastWriterWins" })
        let seed = try #require(try bug.run(firstSeed: 1)).seed
        let (original, small) = (
            try bug.spec.run(seed), try Shrinker.shrink(seed, bug.spec, runsMax: 30)
        )
        #expect(small.findings.first?.checker == original.findings.first?.checker)
        #expect(small.operationCount < original.operationCount)
        let history = try #require(small.history)
        let key = try #require(history.keys.first?.split(separator: " ").first)
        let requests = history.events.filter { $0.what.hasPrefix("request") }
        #expect(requests.count > 1 && requests.allSatisfy { $0.what.contains(" \(key)") })
    }
}
