import MartletAccessControl
import MartletCommands
import MartletEssentials
import MartletMembership
import MartletRESP
import Testing

@Suite struct UserDirectoryTests {
    @Test(arguments: [
        ("", "off resetchannels -@all"),
        ("ON nopass allkeys allchannels allcommands", "on nopass ~* &* +@all"),
        ("%r~a %W~b %w~a &c &c", "off ~a %W~b resetchannels &c -@all"),
        ("+@all -@dangerous +INFO +get", "off resetchannels +@all -@dangerous +info"),
        ("+get +config|get +set -get +config", "off resetchannels -@all +set +config"),
        (
            "( +get ~a ) (~b)",
            "off resetchannels -@all (~a resetchannels -@all +get) (~b resetchannels -@all)"
        ),
        ("on ~a (+get) reset", "off sanitize-payload resetchannels -@all"),
    ])
    func `a user is described by rules that make it again`(rules: String, line: String) throws {
        #expect(text(try user(rules).line) == "user u " + line)
        #expect(text(try user(line).line) == "user u " + line)
    }

    @Test func `storing a user keeps the effect of any sequence of rules`() throws {
        let targets = ["@all", "@read", "@fast", "@admin", "get", "set", "config", "config|get"]
        let commands: [CommandID] = [
            .get, .set, CommandID(named: "mget"), .ping, .configGet, .configSet, .configHelp,
        ]
        var random = SeededRandom(seed: 1)
        for _ in 0..<30 {
            var users = UserDirectory()
            var rules: [(allows: Bool, target: String)] = []
            for _ in 0..<8 {
                let rule = (Bool.random(using: &random), targets[Int(random.next() % 8)])
                rules.append(rule)
                try users.set("u", (rule.0 ? "+" : "-") + rule.1)
            }
            for spec in commands.map(CommandTable.spec) {
                let last = rules.last {
                    $0.target == "@all" || spec.categories.isNamed($0.target)
                        || (spec.name + "|").hasPrefix($0.target + "|")
                }
                #expect(users[bytes("u")]?.mayRun(spec.id) == (last?.allows ?? false), "\(rules)")
            }
        }
    }

    @Test func `passwords are rotated, and only their hashes are stored`() throws {
        var users = UserDirectory()
        func accepted() -> [String] {
            ["old", "new", ""].filter {
                users[bytes("u")]?.hasPassword(digest: digest(bytes($0))) == true
            }
        }
        try users.set("u", "on >old >new")
        #expect(accepted() == ["old", "new"])
        #expect(!text(users.records.all[0].definition).contains("old"))
        try users.set("u", "<old")
        #expect(accepted() == ["new"])
        try users.set("u", "off")
        #expect(accepted() == [])
    }

    @Test(arguments: [["<hunter2"], ["(>hunter2)"], ["(+get", ">hunter2)"], ["(>hunter2"]])
    func `an error does not repeat a password`(rules: [String]) throws {
        let failure = try #require(UserDirectory().failure("u", rules.map(bytes)))
        #expect(!failure.contains("hunter2"))
    }

    @Test func `the setting stays a password of the default user`() throws {
        var users = UserDirectory().configured(
            passwordDigest: digest(bytes("set")), isRecovering: false)
        try users.set("default", ">more -flushall")
        for password in words("set more") {
            #expect(users.defaultUser.hasPassword(digest: digest(password)))
        }
        for rule in ["nopass", "resetpass", "<set"] {
            #expect(users.failure("default", words(rule))?.contains("setting 'password'") == true)
        }
        let changed = users.configured(passwordDigest: digest(bytes("next")), isRecovering: false)
        #expect(!changed.defaultUser.hasPassword(digest: digest(bytes("set"))))

        try users.set("default", "reset")
        #expect(!users.defaultUser.hasPassword(digest: digest(bytes("set"))))
        let recovered = users.configured(passwordDigest: digest(bytes("set")), isRecovering: true)
        #expect(recovered.defaultUser.isUnrestricted && !recovered.defaultUser.isOpen)
        #expect(recovered.defaultUser.hasPassword(digest: digest(bytes("set"))))
    }

    @Test func `names and rules are bounded`() {
        let users = UserDirectory()
        let long = String(repeating: "n", count: 257)
        #expect(users.failure(long, []) == "ERR a user name must not exceed 256 bytes")
        #expect(
            users.failure("u", (0..<70).map { bytes("~\($0)\(long)") })
                == "ERR a user's rules must not exceed 16384 bytes")
    }

    @Test func `definitions of a later release grant nothing that is not understood`() throws {
        var known: [UInt8] = [1, 4]
        for rule in ["on", "~*", "+future", "+get"] { known.appendSized(rule) }
        var records = UserRecords()
        records.apply(UserUpdate(name: bytes("a"), definition: known, base: 0))
        records.apply(UserUpdate(name: bytes("b"), definition: [2] + known.dropFirst(), base: 0))
        var users = UserDirectory()
        users.follow(records)
        #expect(
            users[bytes("a")].map { text($0.line) }
                == "user a on ~* resetchannels -@all +future +get")
        #expect(users[bytes("b")].map { text($0.line) } == "user b off resetchannels -@all")
    }
}
