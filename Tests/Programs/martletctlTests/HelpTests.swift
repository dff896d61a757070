import MartletPlatform
import Testing

@testable import martletctl

@Suite struct HelpTests {
    @Test(arguments: [["help"], ["--help"], ["-h"]])
    func `help lists commands and options`(arguments: [String]) {
        let outcome = Program.run(arguments, password: nil)
        #expect(outcome.status == .done)
        let lines = outcome.output.split(separator: "\n")
        #expect(lines.first == "Usage: martletctl [OPTION]... COMMAND [ARGUMENT]...")
        for command in Subcommand.all {
            let isListed = lines.contains {
                $0.hasPrefix("  \(command.synopsis)  ") && $0.hasSuffix("  \(command.summary)")
            }
            #expect(isListed, "\(command.name)")
        }
        for option in ["--admin", "--json", "--watch", "--password-file", "--help", "--version"] {
            #expect(lines.contains { $0.hasPrefix("  \(option)") }, "\(option)")
        }
    }

    @Test(arguments: Subcommand.all.map(\.name))
    func `every command explains itself`(name: String) {
        let help = Program.run(["help", name], password: nil)
        #expect(help.status == .done)
        #expect(help.output.hasPrefix("Usage: martletctl [OPTION]... \(name)"))
        #expect(help == Program.run([name, "--help"], password: nil))
        for line in help.output.split(separator: "\n") { #expect(line.count <= 110, "\(line)") }
    }
}
