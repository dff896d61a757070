import Testing

/// One commit gets one verdict: fresh seeds belong to `tools/soak`.
@Suite struct SeedTests {
    @Test func `tests draw no randomness from the system`() {
        // Ports only have to differ from those of other processes.
        let files = Repository.allSwift.filter {
            $0.path.hasPrefix("Tests/") && !$0.path.hasPrefix("Tests/System/RepositoryTests/")
                && $0.path != "Tests/Support/TestSupport/Ports.swift"
        }
        var found = files.code(containing: [
            "SystemRandomNumberGenerator", ".fromSystem(", ".random()", ".randomElement()",
            ".shuffle()", ".shuffled()",
        ])
        for file in files {
            found += [file].code(containing: [".random(in:"]).filter { violation in
                // The call may continue on the next lines.
                !file.codeLines[(violation.line - 1)...].prefix(3).joined().contains("using:")
            }
        }
        #expect(found == [])
    }

    @Test func `tools/test gives the simulator and the fuzzer their seeds`() {
        let lines = Repository.text("tools/lib/testing/jobs.py").split(separator: "\n")
        for (program, option) in [("/martlet-sim\"", "--first-seed"), ("\"tools/fuzz", "--seed")] {
            let calls = lines.filter { $0.contains(program) }
            #expect(!calls.isEmpty && calls.allSatisfy { $0.contains(option) }, "\(calls)")
        }
    }

    @Test func `files that are exempt from linting exist`() {
        let paths = Repository.text("tools/lib/linting/exempt.txt").split(separator: "\n")
            .filter { !$0.hasPrefix("#") }
        #expect(!paths.isEmpty && paths.filter { !Repository.exists(String($0)) } == [])
    }
}
