import MartletEngineInterface
import MartletMembership
import MartletPlacement
import MartletRESP
import Testing

@testable import MartletCommands
@testable import MartletSessions

/// Walks the command table, so that a new command cannot bypass transactions unnoticed.
@Suite struct IsolationPlanTests {
    /// Each form of each command that writes and can have several steps. `B` is a second key.
    private static let examples = """
        del a B; unlink a B; mset a 1; mset a 1 B 2; msetnx a 1; msetnx a 1 B 2; rename a B
        msetex 1 a 1 nx; msetex 2 a 1 B 2 ex 9; json.mset a $ 1; json.mset a $ 1 B $ 2
        renamenx a B; copy a B; copy a B db 1; move a 1; sort a; sort a store B; sort a by w* store B
        sort a get w* store B; bitop or a B; bitop not a B; smove a B m; sunionstore a B
        sinterstore a B; sdiffstore a B; zunionstore a 1 B weights 0.5; zinterstore a 1 B
        zdiffstore a 1 B; zrangestore a B 0 -1; zmpop 1 a min; zmpop 2 a B min; lmpop 1 a left
        lmpop 2 a B left; lmove a B left right; rpoplpush a B; pfmerge a; pfmerge a B
        georadius a 0 0 1 km store B; georadiusbymember a m 1 km storedist B
        geosearchstore a B fromlonlat 0 0 byradius 1 km; xreadgroup group g c streams a >
        xreadgroup group g c streams a B > >; blpop a B 0; brpop a B 0; blmpop 0 2 a B left
        bzpopmin a B 0; bzpopmax a B 0; bzmpop 0 2 a B min; blmove a B left right 0; brpoplpush a B 0
        """.split(separator: /; |\n/).map(String.init)

    private static let specs = CommandTable.all.flatMap {
        $0.subcommands.isEmpty ? [$0] : $0.subcommands
    }

    private static func words(_ line: String) -> [[UInt8]] {
        line.split(separator: " ").map { Array($0.utf8) }
    }

    private static func lines(of spec: CommandSpec) -> [String] {
        let given = examples.filter { $0.hasPrefix(spec.name + " ") }
        if !given.isEmpty { return given.flatMap { [$0, $0.replacing("B", with: "a")] } }
        let name = spec.name.split(separator: "|").map(String.init)
        let arguments = Array(repeating: "1", count: abs(spec.arity) - name.count)
        return [(name + arguments).joined(separator: " ")]
    }

    private static func plan(
        _ lines: [String], watching: [String] = [], mode: ConsistencyMode = .ordered
    ) -> BlockPlanner.Verdict {
        let commands = lines.map(words).map {
            QueuedTransaction.Command(
                $0, CommandUse(in: ArgumentList($0))?.spec.id, .interpret(arguments: $0)
            )
        }
        let watches = watching.map {
            WatchedKey(key: TransactionKey(Array($0.utf8), in: .zero), version: 0)
        }
        return BlockPlanner(commands: commands, watches: watches).plan(
            RequestPlanner(hasLinearizableKeys: mode == .linearizable) { _ in mode })
    }

    private static func describe(_ plan: BlockPlanner.Verdict) -> String {
        switch plan {
        case .refused: return "refused"
        case .inParts: return "in parts"
        case .whole(let script):
            return script.steps.map {
                switch $0 {
                case .command(let place): "\(place)"
                case .transaction(let part): "\(part.places)"
                }
            }.joined(separator: " ")
        }
    }

    /// Runs commands up to their first lock. Returns the keys of the operations before it.
    private static func unlockedKeys(_ lines: [String], _ harness: SessionHarness) throws
        -> [String]
    {
        var configuration = SessionSettings()
        configuration.consistencyMode = .ordered
        harness.desk.configure(configuration)
        let client = harness.connect()
        harness.send(lines, from: client)
        for key in client.session.blocked?.wait.keys ?? [] {
            try harness.notify(.joined(mayTry: true), String(decoding: key, as: UTF8.self))
        }
        var store = TokenStore()
        var unlocked: [String] = []
        while let command = harness.nextCommand, let key = harness.requestedKeys.first {
            if command.hasPrefix("martlet.step") { return unlocked }
            if !key.hasPrefix("martlet:once:") { unlocked.append(key) }
            try harness.answer(key, store.reply(to: command, on: key))
        }
        #expect(!unlocked.isEmpty || lines[0].contains("copy a a"), "\(lines) did not run")
        return unlocked
    }

    /// Lets `ONCE` claim its token, and has no other keys.
    private struct TokenStore {
        private var claimed: String?

        mutating func reply(to command: String, on key: String) -> Reply {
            if command.hasPrefix("DPUT") { claimed = key }
            if command.hasPrefix("PTTL") { return .integer(1 << 40) }
            guard command.hasPrefix("DGET") else { return .null }
            return .array([.bulk([]), .array(key == claimed ? [.bulk([])] : [])])
        }
    }

    @Test func `every command that writes is one operation or a transaction, however it is sent`()
        throws
    {
        for spec in Self.specs where spec.flags.contains(.write) && !spec.keys.isEmpty {
            let hasExample = Self.examples.contains { $0.hasPrefix(spec.name + " ") }
            if case .key = spec.implementation { continue }
            try #require(hasExample, "add an example of \(spec.name)")
            for line in Self.lines(of: spec) {
                let blocks = line.hasPrefix("b") && spec.flags.contains(.blocking)
                var forms = [[line], ["dcall w 1 do \(line)"], ["multi", line, "exec"]]
                if !blocks { forms.append(["dcall once t until 4102444800000 do \(line)"]) }
                for form in forms {
                    try SessionHarness.run { harness in
                        let keys = try Self.unlockedKeys(form, harness)
                        // A blocking pop tries each key once. A move names its destination apart.
                        let allowed =
                            form.count > 1
                            ? [[]]
                            : spec.keys.count > 1 && line.contains("B")
                                ? [[]] : blocks ? [["a"], ["a", "B"]] : [[], ["a"]]
                        #expect(allowed.contains(keys), "\(form) uses \(keys) without locks")
                    }
                }
            }
        }
    }

    @Test(arguments: [ConsistencyMode.ordered, .linearizable])
    func `no command separates the writes of a block from each other or from WATCH`(
        mode: ConsistencyMode
    ) {
        let notAtomic = ["flushall", "flushdb", "dget", "dput", "ddel", "dexport", "dimport"]
        for spec in Self.specs where !spec.flags.contains(.noMulti) {
            for line in Self.lines(of: spec) {
                for lines in [[line, "incr x", "incr y"], ["incr x", line, "incr y"]] {
                    let script: ExecPlan
                    switch Self.plan(lines, watching: ["x"], mode: mode) {
                    case .whole(let whole): script = whole
                    case .inParts(let parts, _, _):
                        #expect(mode == .ordered && ["dget", "dexport"].contains(spec.name))
                        script = parts
                    case .refused:
                        #expect(notAtomic.contains(spec.name))
                        continue
                    }
                    let parts = script.steps.compactMap {
                        if case .transaction(let part) = $0 { part } else { nil }
                    }
                    let onKeys = lines.indices.filter {
                        lines[$0] != line
                            || !CommandTable.keys(in: Self.words(line)).isEmpty
                                && !notAtomic.contains(spec.name) && spec.name != "watch"
                                && spec.channels == nil
                    }
                    #expect(parts.count == 1 && parts[0].watches.count == 1, "\(lines)")
                    #expect(Set(parts[0].places).isSuperset(of: onKeys), "\(lines)")
                }
            }
        }
    }

    @Test(arguments: [
        ("flushdb; set a 1", "0 [1]", "refused"),
        ("set a 1; flushdb", "[0] 1", "[0] 1"),
        ("set a 1; flushdb; set a 2", "in parts", "refused"),
        ("set a 1; select 1; flushdb; select 0; set b 1", "[0, 4] 1 2 3", "[0, 4] 1 2 3"),
        ("publish c m; client setname x; set a 1", "1 [2] 0", "[2] 0 1"),
        ("scan 0; del a", "0 [1]", "0 [1]"),
        (
            "set a 1; script load x; evalsha \(String(repeating: "a", count: 40)) 0", "1 [0, 2]",
            "1 [0, 2]"
        ),
        ("set a 1; function load x; fcall f 0", "1 [0, 2]", "refused"),
        ("info; dget a; set a 1", "0 [1, 2]", "0 [1, 2]"),
        ("dimport a x; set a 1; set b 1", "in parts", "refused"),
    ])
    func `commands without keys keep the order that matters`(
        block: String, plain: String, watched: String
    ) {
        let lines = block.split(separator: "; ").map(String.init)
        #expect(Self.describe(Self.plan(lines)) == plain)
        #expect(Self.describe(Self.plan(lines, watching: ["a"])) == watched)
    }

    @Test func `a block on available keys is one transaction, whatever its slots`() {
        let lines = ["set b 1", "dput a 1 2", "get b"]
        #expect(Self.describe(Self.plan(lines, watching: ["a"], mode: .available)) == "[0, 1, 2]")
    }

    @Test func `size does not weaken WATCH or a linearizable key`() {
        let lines = (0..<1100).map { "set k\($0) 1" }

        #expect(Self.describe(Self.plan(lines)) == "\(Array(0..<1100))")
        #expect(Self.describe(Self.plan(lines, watching: ["a"])) == "\(Array(0..<1100))")
        #expect(Self.describe(Self.plan(lines, mode: .linearizable)) == "\(Array(0..<1100))")
        let huge = "del " + (0...131_072).map(String.init).joined(separator: " ")
        #expect(Self.describe(Self.plan([huge], watching: ["a"])) == "refused")
    }

    @Test(arguments: [
        ("del", 131_072, ConsistencyMode.ordered, "transaction"),
        ("del", 131_073, .ordered, "keyByKey"),
        ("del", 131_073, .linearizable, "refused"), ("sunionstore 7", 131_073, .ordered, "refused"),
        ("sunionstore other", 131_073, .ordered, "keyByKey"),
        ("sunionstore 7", 131_073, .available, "direct"),
    ])
    func `a large command runs key by key only where that loses no write`(
        head: String, count: Int, mode: ConsistencyMode, expected: String
    ) {
        #expect(Self.plan(head, keyCount: count, mode) == expected)
    }

    private static func plan(
        _ head: String, keyCount: Int, _ mode: ConsistencyMode
    ) -> String {
        let words = Self.words(head) + (0..<keyCount).map { Array("\($0)".utf8) }
        guard case .plan(let command) = Invocation.interpret(arguments: words) else {
            return "no multi-key command"
        }
        let plan = RequestPlanner(hasLinearizableKeys: mode == .linearizable) { _ in mode }
            .plan(command, ArgumentList(words), size: 0, in: .zero)
        return Mirror(reflecting: plan).children.first?.label ?? "\(plan)"
    }
}
