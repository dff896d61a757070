import Foundation
import Testing

@testable import MartletSettings

@Suite struct FileAccessTests {
    @Test(arguments: ["n 1\n", "maxclients 1000\ntimeout 5\n"], [false, true])
    func `a file that is overwritten in place has only the new text`(
        text: String, isSecret: Bool
    ) throws {
        let path = NSTemporaryDirectory() + "martlet-overwrite-" + UUID().uuidString
        try #require(
            FileManager.default.createFile(
                atPath: path, contents: Data("maxclients 5\n".utf8),
                attributes: [.posixPermissions: 0o640]))
        defer { try? FileManager.default.removeItem(atPath: path) }
        try FileAccess.overwrite(path, with: Array(text.utf8), isSecret: isSecret)
        #expect(try FileAccess.read(path) == Array(text.utf8))
        let mode = try FileManager.default.attributesOfItem(atPath: path)[.posixPermissions]
        #expect((mode as? NSNumber)?.intValue == (isSecret ? 0o600 : 0o640))
    }
}
