import Testing

@testable import MartletSettings

@Suite struct RecoveryTypeTests {
    @Test func `a start recovers in its own place, or in that of a node`() {
        let type = RecoveryType()
        let modes: [(String, RecoveryMode)] = [
            ("no", .off), ("yes", .own), ("1", .member(1)), ("65535", .member(65_535)),
        ]
        for (text, mode) in modes {
            #expect(type.parse(text) == mode)
            #expect(type.format(mode) == text)
        }
        for text in ["", "65536", "-1", "node 3"] { #expect(type.parse(text) == nil) }
    }
}
