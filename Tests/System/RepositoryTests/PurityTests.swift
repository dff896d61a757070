import Testing

/// Pure targets take time, randomness and storage as arguments: that is what lets a whole cluster
/// run on one thread, from one seed, and do the same again.
@Suite struct PurityTests {
    /// Injection keeps the bug of a simulated run in a task-local value, behind an atomic flag.
    private static let pure = LayerTable().pure.filter { $0 != "Injection" }
    /// What decides in the client library is pure, too, though it is no target of its own.
    private static let files = Repository.sources.filter {
        pure.contains($0.target) || $0.path.hasPrefix("Sources/Client/MartletClient/Core/")
    }.filter { !$0.isSanitizerLock }
    /// Hashing and Kernels wrap the C and the vector loads that pure code needs. MartletBuild has
    /// an attribute that keeps the commit out of other modules' code.
    private static let safe = files.filter {
        !["Hashing", "Kernels", "MartletBuild"].contains($0.target)
    }

    @Test func `pure targets have no unsafe code`() {
        let words = /\bunsafe\b|\bUnsafe\w+/
        #expect(Self.safe.code(containing: ["unsafe", "Unsafe"], matching: words) == [])
        #expect(Self.safe.code(containing: ["@unchecked", "withUnsafe"]) == [])
        #expect(Self.safe.code(containing: ["@_"], matching: /@_(?!exported\b)/) == [])
    }

    @Test func `pure targets read no clock`() {
        let clocks = ["ContinuousClock", "SuspendingClock", "clock_gettime"]
        #expect(Self.files.code(containing: clocks) == [])
        let words = /\bDate\(|\bsleep\b/
        #expect(Self.files.code(containing: ["Date(", "sleep"], matching: words) == [])
    }

    @Test func `pure targets draw no randomness but from a generator that is handed in`() {
        // `hashValue` and `Hasher()` differ from process to process.
        let hashing = /\.hashValue\b|\bHasher\(\)/
        let drawing = [".random(in", ".shuffled(", ".shuffle(", ".randomElement("]
        var found = Self.files.code(containing: ["SystemRandomNumberGenerator", ".random()"])
        found += Self.files.code(containing: [".hashValue", "Hasher()"], matching: hashing)
        found += Self.files.code(containing: drawing).filter { !$0.text.contains("using:") }
        #expect(found == [])
    }

    @Test func `pure targets neither wait nor lock nor start threads`() throws {
        let words = ["await", "async", "Task", "nonisolated", "Mutex", "Atomic"]
        // The page cache is shared with workers. It holds only copies of immutable pages.
        let files = Self.files.filter { !$0.path.hasSuffix("Pages/Locked.swift") }
        #expect(try files.code(naming: words) == [])
        #expect(files.code(containing: ["@MainActor", "Dispatch"]) == [])
    }

    @Test func `ThreadSanitizer sees the locks of every target that it checks`() throws {
        let seen = Repository.sources.filter(\.isSanitizerLock).map(\.target)
        let exempt = seen + ["Simulator", "martlet-sim", "martlet-bench"]
        let others = Repository.sources.filter {
            !exempt.contains($0.target) && $0.imports.contains { $0.module == "Synchronization" }
        }
        #expect(try others.code(naming: ["Mutex"]) == [])
    }

    @Test func `pure targets do no input or output`() throws {
        let functions = ["print", "debugPrint", "dump", "readLine", "getenv", "fopen"]
        let call = try Regex("\\b(?:\(functions.joined(separator: "|")))\\(")
        #expect(Self.files.code(containing: functions, matching: call) == [])
        #expect(try Self.files.code(naming: ["CommandLine"]) == [])
    }

    /// A set or a dictionary iterates in another order in every process. Putting one in order first
    /// is fine, and so is access to one value by its index.
    @Test func `pure targets do not iterate sets and dictionaries`() {
        for file in Self.files {
            for name in Set(Self.unorderedNames(in: file)) {
                let walks =
                    "\\bin (self\\.)?\(name)\\b(\\.keys|\\.values)? *(where|\\{)"
                    + "|\\b\(name)\\.(keys|values(?!\\[)|first|map|filter|forEach|reduce|compactMap"
                    + "|flatMap|enumerated|min|max|popFirst|randomElement)\\b"
                guard let pattern = try? Regex(walks) else { continue }
                let uses = ["in \(name)", "in self.\(name)", "\(name)."]
                #expect(file.code(containing: uses, matching: pattern) == [])
            }
        }
    }

    /// Names of variables that are declared as sets or dictionaries.
    private static func unorderedNames(in file: SourceFile) -> [String] {
        let annotated = /\b(?:var|let) (\w+): (?:Set<|\[\w[\w.]*: )/
        let assigned = /\b(?:var|let) (\w+) = (?:Set[<(]|\[\w[\w.]*: |Dictionary)/
        func names(_ pattern: Regex<(Substring, Substring)>, _ words: [String]) -> [String] {
            file.codeLines.indices(containing: words).flatMap { index in
                file.codeLines[index].matches(of: pattern).map { String($0.1) }
            }
        }
        return names(annotated, [": Set<", ": ["])
            + names(assigned, ["= Set", "= [", "= Dictionary"])
    }
}
