import Foundation
import MartletPlatform
import Testing

@testable import martletctl

@Suite struct TLSInitTests {
    private let folder = FileManager.default.temporaryDirectory
        .appending(path: "martlet-tls-\(UUID().uuidString)").path

    private func run(_ words: [String]) -> Program.Outcome {
        Program.run(["tls", "init", "--dir", folder] + words, password: nil)
    }

    @Test func `a second run adds certificates and replaces only what it is told to`() throws {
        defer { try? FileManager.default.removeItem(atPath: folder) }
        func contents() throws -> [[UInt8]] {
            try ["ca.key", "a.test.key", "client.key"].map {
                try FileSystem.read("\(folder)/\($0)")
            }
        }
        #expect(run(["a.test,10.0.0.1"]).status == .done)
        let first = try contents()
        #expect(run(["a.test", "fd00::1", "--client=app"]).output.contains("Kept the existing"))
        #expect(try contents() == first)
        #expect(
            FileSystem.exists(folder + "/fd00__1.crt") && FileSystem.exists(folder + "/app.key"))
        #expect(run(["a.test", "--renew"]).status == .done)
        #expect(try zip(contents(), first).map { $0 == $1 } == [true, false, true])
        try FileSystem.removeFile(folder + "/ca.key")
        #expect(run(["b.test"]).complaint.contains("ca.key: no such file"))
    }

    @Test(arguments: [
        ["10.0.0.1:7379"], ["10.0.0.256"], ["../a"], ["a,"], ["a b"], ["ca"], ["client"],
        ["a", "a"],
        ["--days", "0"], ["--client", "a/b"], ["--renew"], ["--force"],
    ])
    func `bad arguments create nothing`(words: [String]) {
        #expect(run(words).status == .usage)
        #expect(!FileSystem.exists(folder))
    }
}
