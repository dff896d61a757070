import MartletPlacement
import MartletPlatform
import Testing

@testable import MartletSettings

@Suite struct ConfigurationFileTests {
    private func parse(_ text: String) throws(ConfigurationError) -> Configuration {
        var configuration = Configuration()
        try ConfigurationFile(path: "x.conf", contents: Array(text.utf8)).expanded().assignments
            .apply(to: &configuration)
        return configuration
    }

    private func complaint(_ text: String) -> String? {
        do throws(ConfigurationError) {
            _ = try parse(text)
            return nil
        } catch {
            return error.description
        }
    }

    @Test func `one start names every problem`() {
        let lines = complaint("daemonize yes\nn 3\nio-threads 4\nw many\nr few\n")?.split(
            separator: "\n")
        #expect(lines?.map { $0.prefix(8) } == ["x.conf:1", "x.conf:3", "x.conf:4", "x.conf:5"])
        #expect(lines?[1].hasSuffix("use 'shards'") == true)
    }

    @Test func `a line that cannot be split hides no other problem`() {
        let lines = complaint("daemonize yes\nzone \"a\nsave\nw many\n")?.split(separator: "\n")
        #expect(lines?.map { $0.prefix(8) } == ["x.conf:1", "x.conf:2", "x.conf:3", "x.conf:4"])
    }

    @Test func `a file with a line that cannot be split is not rewritten`() throws {
        let file = try ConfigurationFile(path: "x.conf", contents: Array("zone \"a\n".utf8))
        #expect(throws: ConfigurationError.self) { try file.rewritten(with: Configuration()) }
    }

    @Test(arguments: [
        ("", false), ("tls-auth-clients no", true), ("tls-client-ca-file c", true),
        ("tls-auth-clients no\nprotected-mode no\npeer-listen 192.0.2.1:1", false),
    ])
    func `without a CA file, certificates identify nobody`(lines: String, isValid: Bool) throws {
        let configuration = try parse("tls yes\ntls-cert-file a\ntls-key-file b\n" + lines)
        #expect(((try? configuration.checkTLS()) != nil) == isValid)
    }

    @Test func `one setting a line, with comments, quotes and any spacing`() throws {
        let configuration = try parse(
            """
            # A comment.
            \tn   5   # and one behind

            W 3
            zone "a \\"b\\" \\x41"\r
            data-dir 'it\\'s' # An escaped quote.
            """)
        #expect(configuration.n == 5)
        #expect(configuration.w == .number(3))
        #expect(configuration.zone == "a \"b\" A")
        #expect(configuration.dataDirectory == "it's")
    }

    @Test func `a repeatable setting collects its lines`() throws {
        let configuration = try parse("join a:1\njoin b:2 c:3\n")
        #expect(configuration.join.map(\.description) == ["a:1", "b:2", "c:3"])
    }

    @Test func `Redis' name for the password is understood`() throws {
        #expect(try parse("requirepass abc#def").password == Secret("abc#def"))
    }

    @Test(arguments: [
        ("\nn 12", "x.conf:2: 'n' must be 1 to 9, not '12'"),
        ("n", "x.conf:1: 'n' has no value (write \"\" for an empty one)"),
        ("n 1 2", "x.conf:1: 'n' must be 1 to 9, not '1 2'"),
        ("n 3\nn 3", "x.conf:2: 'n' is given more than once"),
        ("lisen 1:1", "x.conf:1: unknown setting 'lisen' (did you mean 'listen'?)"),
        ("peerlisten 1:1", "x.conf:1: unknown setting 'peerlisten' (did you mean 'peer-listen'?)"),
        ("frobnicate yes", "x.conf:1: unknown setting 'frobnicate'"),
        ("zone \"a", "x.conf:1: a quote is not closed"),
        ("zone \"a\"b", "x.conf:1: no space after a closing quote"),
        ("zone \"\\xg1\"", "x.conf:1: \\x needs two hexadecimal digits"),
        ("zone \"\\xff\"", "x.conf:1: not valid UTF-8 text"),
        ("zone \"\\x00\"", "x.conf:1: not valid UTF-8 text"),
        ("zone east 1", "x.conf:1: 'zone' must be in quotes if it has a space, not 'east 1'"),
        ("password two words", "x.conf:1: 'password' must be in quotes if it has a space"),
        (
            "sentinel-name = main store",
            "x.conf:1: 'sentinel-name' must be one word without spaces or control characters, "
                + "of 1 to 255 bytes, not 'main store'"
        ),
        ("flush maybe", "x.conf:1: 'flush' must be yes or no, not 'maybe'"),
        (
            "partitions 100",
            "x.conf:1: 'partitions' must be a power of two from 64 to 16384, not '100'"
        ),
        ("memory 1mb", "x.conf:1: 'memory' must be auto, or 64mb to 16tb, not '1mb'"),
        ("wal-sync never", "x.conf:1: 'wal-sync' must be always, or 1 to 60000 ms, not 'never'"),
        (
            "log-level loud",
            "x.conf:1: 'log-level' must be one of debug, info, warn, error, not 'loud'"
        ),
        ("shards 0", "x.conf:1: 'shards' must be auto, or 1 to 64, not '0'"),
        (
            "join a",
            "x.conf:1: 'join' must be an address such as 127.0.0.1:7379 or [::1]:7379, not 'a'"
        ),
        (
            "appendonly no",
            "x.conf:1: 'appendonly' is a Redis setting that Martlet does not have: every write is "
                + "logged in 'data-dir'; see 'wal-sync' and 'martletctl backup'"
        ),
        ("a\0b c", "x.conf: not valid UTF-8 text"),
    ])
    func `a mistake is told with its place`(text: String, expected: String) {
        #expect(complaint(text) == expected)
    }

    @Test func `a secret that breaks the rule is not repeated`() {
        let secret = String(repeating: "s3cret", count: 100)
        #expect(
            complaint("password \(secret)")
                == "x.conf:1: 'password' must be at most 512 bytes, "
                + "without control characters or spaces at its ends, and not '(set)'")
    }

    @Test func `a rewrite keeps comments and order, and adds what differs`() throws {
        let text = """
            # My node.

            w 1        # fast
            zone a
            join a:1
            # In between.
            join b:2
            R 2

            """
        var configuration = try parse(text)
        let file = try ConfigurationFile(path: "x.conf", contents: Array(text.utf8))
        #expect(try file.rewritten(with: configuration) == text)

        try Setting.find("w").set(["2"], in: &configuration)
        try Setting.find("zone").set(["rack \"7\""], in: &configuration)
        try Setting.find("password").set(["p w"], in: &configuration)
        let rewritten = try file.rewritten(with: configuration)
        #expect(
            rewritten == """
                # My node.

                w 2 # fast
                zone "rack \\"7\\""
                join a:1
                # In between.
                join b:2
                R 2

                # Added by CONFIG REWRITE.
                password "p w"

                """)
        #expect(try parse(rewritten) == configuration)
    }

    @Test func `rewriting twice is rewriting once`() throws {
        var configuration = Configuration()
        try Setting.find("maxclients").set(["7"], in: &configuration)
        let once = try ConfigurationFile(path: "x", contents: []).rewritten(with: configuration)
        let file = try ConfigurationFile(path: "x", contents: Array(once.utf8))
        #expect(try file.rewritten(with: configuration) == once)
        try Setting.find("timeout").set(["9"], in: &configuration)
        let twice = try file.rewritten(with: configuration)
        #expect(twice == once + "timeout 9\n")
    }

    @Test(arguments: ["", " ", "#x", "a#b", "\"", "'", "\\", "a\tb", "\u{1}", "é 🐦", "x\n y"])
    func `any text survives quoting`(text: String) throws {
        let line = try ConfigurationLine(ConfigurationLine.format("zone", [text]))
        #expect(line.words == ["zone", text])
    }

    @Test func `the mark of its encoding may stand before a file`() throws {
        #expect(try parse("\u{FEFF}n 5\n").n == 5)
        #expect(complaint("n 5\n\u{FEFF}w 1") != nil)
    }

    /// All that a text may hold and that has ever ended a line, begun a comment, or been taken for
    /// something like it.
    private static let trickyTexts: [String] = {
        var texts = ["é", "e\u{301}", "#", "'", "\"", "\\", "\\x00", "a  b", "QUORUM", "", "auto"]
        for code in UInt8(0)...255 { texts.append("a" + String(Unicode.Scalar(code)) + "b") }
        let odd: [String] = [
            "\u{2028}", "\u{2029}", "\u{85}", "\u{FEFF}", "\u{FFFD}", "\r\n", "#\u{301}",
            "\"\u{301}",
        ]
        for text in odd { texts += [text, "a" + text, text + "b", "a " + text + " b"] }
        return texts
    }()

    /// What can be set can be written, and the next start reads the same.
    @Test(arguments: Setting.all.map(\.name))
    func `whatever a setting takes survives a rewrite`(name: String) throws {
        let setting = try #require(Setting.named(name))
        let numbers = ["0", "1", "3", "64", "1000", "65536", "1gb", "10mb", "5s", "always", "yes"]
        let addresses = ["127.0.0.1:1", "[::1]:2", "[fe80::1%eth0]:3", "a-b.c:4", "0:5"]
        var taken = 0
        let words =
            setting.placeholder.split(separator: "|").map(String.init)
            + [setting.defaultText]
        for text in Self.trickyTexts + numbers + addresses + words {
            var configuration = Configuration()
            guard (try? setting.set([text], in: &configuration)) != nil else { continue }
            taken += 1
            for old in ["", "\(name) x # old\n"] where old.isEmpty || !setting.isRepeatable {
                let file = try ConfigurationFile(path: "x", contents: Array(old.utf8))
                let rewritten = try file.rewritten(with: configuration)
                let again = try parse(rewritten)
                let read: [[UInt8]] = setting.texts(in: again).map { Array($0.utf8) }
                let set: [[UInt8]] = setting.texts(in: configuration).map { Array($0.utf8) }
                #expect(read == set, "\(rewritten)")
            }
        }
        #expect(taken > 0)
    }
}
