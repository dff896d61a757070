import Foundation
import MartletPlatform
import Testing

@Suite struct SecretsTests {
    @Test func `tools take the option, then the variable, then the variable's file`() throws {
        let path = NSTemporaryDirectory() + UUID().uuidString
        try Data("\u{FEFF}filed\r\n".utf8).write(to: URL(filePath: path))
        defer { try? FileManager.default.removeItem(atPath: path) }
        #expect(try Secrets.clientPassword(file: path, variable: "v", fileVariable: nil) == "filed")
        #expect(try Secrets.clientPassword(variable: "v\n", fileVariable: path) == "v")
        #expect(try Secrets.clientPassword(variable: "", fileVariable: path) == "filed")
        #expect(try Secrets.clientPassword(variable: nil, fileVariable: "") == nil)
    }

    @Test func `a usage error does not quote a password`() {
        let (_, complaint) = CommandLineTool.outcome(
            of: .usage("unknown option '--password=s3cret'"), in: "tool", help: "help")
        #expect(complaint == "tool: unknown option '--password=***' (see help)\n")
    }

    @Test func `an endless file is refused`() {
        #expect(throws: PlatformError.self) { try FileSystem.read("/dev/zero", bytesMax: 100) }
    }
}
