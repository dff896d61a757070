import Foundation
import Testing

@testable import MartletSimulator

struct ExcuseTests {
    @Test(arguments: Excuse.allCases)
    func `an excuse quotes the manual`(excuse: Excuse) throws {
        var root = URL(filePath: #filePath)
        for _ in 0..<4 { root.deleteLastPathComponent() }
        let (page, quote) = excuse.source
        let text = try String(contentsOf: root.appending(path: "docs/\(page)"), encoding: .utf8)
        let isQuoted = text.split(whereSeparator: \.isWhitespace).joined(separator: " ").contains(
            quote)
        #expect(isQuoted, "docs/\(page) does not say: \(quote)")
    }
}
