import Testing

/// What stands beside the source.
@Suite struct FilesTests {
    @Test func `every tool can be run`() {
        #expect(Repository.names(in: "tools").contains("run"))
        for name in Repository.names(in: "tools") where name != "lib" {
            #expect(Repository.isExecutable("tools/\(name)"), "tools/\(name)")
            #expect(Repository.text("tools/\(name)").hasPrefix("#!/usr/bin/env "), "tools/\(name)")
        }
        #expect(Repository.isExecutable(".ci/run"))
        #expect(Repository.text(".ci/run").contains("tools/test"))
    }

    @Test func `the licence and the format's settings are there`() {
        let licence = Repository.text("LICENSE")
        #expect(licence.contains("Apache License"))
        #expect(licence.contains("Version 2.0, January 2004"))
        #expect(Repository.text(".swift-format").contains(#""lineLength": 100"#))
    }

    @Test func `what is built and run is not committed`() {
        let ignored = Repository.text(".gitignore").split(separator: "\n")
        #expect(ignored.contains(".build/"))
        #expect(ignored.contains(".martlet-run/"))
    }
}
