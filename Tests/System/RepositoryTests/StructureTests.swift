import Testing

/// Dependencies inside the server, preconditions and exhaustive switches.
@Suite struct StructureTests {
    /// Each room says in one file, `…Host.swift`, what it uses of the shard and of the node.
    @Test func `rooms of the server know neither the shard nor all of the node`() throws {
        let rooms = ["Control", "Peering", "Upkeep"]
        for room in rooms {
            let files = Repository.sources.filter {
                $0.path.hasPrefix("Sources/Node/Server/\(room)/")
            }
            #expect(files.contains { $0.path.hasSuffix("Host.swift") })
            #expect(try files.code(naming: ["Shard", "NodeServices"]) == [])
        }
    }

    @Test func `every documented precondition is checked`() {
        let promise = /^ *\/\/\/ .*- Precondition\b/
        var count = 0
        for file in Repository.sources {
            for index in file.lines.indices(containing: ["- Precondition"])
            where file.lines[index].contains(promise) {
                count += 1
                let declaration = file.lines[index...].firstIndex {
                    !$0.contains(/^ *(?:\/\/\/|@)/)
                }
                let body = Declarations.body(from: declaration ?? index, in: file)
                let isChecked = body.contains { $0.contains(/\b(?:invariant|precondition)\(/) }
                #expect(isChecked, "\(file.path):\(index + 1) is not")
            }
        }
        #expect(count > 10, "preconditions are not found any more")
    }

    /// Whoever adds a case is to be told by the compiler where something has to be decided.
    ///
    /// What judges the product, `Simulator` and `Histories`, may take interest in a few cases only.
    /// So may parsers of commands: that one is parsed at all, and by whom, tests of the table say.
    @Test func `nobody has a default for cases of our own`() {
        let judges = ["Histories", "Simulator", "martlet-sim"]
        let exempt = /(?i)keyword|switch word|generalCategory|switch id\b/
        let found = Repository.sources.filter { !judges.contains($0.target) }
            .flatMap { file in
                Switches.withDefault(in: file).filter {
                    $0.patterns.first?.contains(/^case \(?(?:let )?\.[a-z]/) ?? false
                        && !$0.subject.contains(exempt)
                }.map { Violation(path: file.path, line: $0.line, text: $0.subject) }
            }
        #expect(found == [])
    }
}
