import Foundation
import MartletInjection
import MartletRESP
import Testing

@testable import MartletEngine
@testable import MartletSimulator

@Suite struct ProposalTests {
    @Test func explore() throws {
        let env = ProcessInfo.processInfo.environment
        let first = UInt64(env["FIRST"] ?? "0") ?? 0, count = UInt64(env["COUNT"] ?? "100") ?? 0
        for name in (env["BUGS"] ?? "none").split(separator: ",") {
            let bug = InjectedBug.allCases.first { "\($0)" == name }
            var found = 0
            try injecting(bug) {
                for seed in first..<first + count where found < (bug == nil ? 1000 : 3) {
                    if env["V"] != nil { FileHandle.standardError.write(Data("at \(seed)\n".utf8)) }
                    guard let text = try Adversary.run(seed: seed) else { continue }
                    found += 1
                    FileHandle.standardError.write(
                        Data(
                            "FOUND \(name) \(bug == nil ? text : text.split(separator: "\n").prefix(2).joined(separator: " "))\n"
                                .utf8))
                }
            }
        }
    }
}
