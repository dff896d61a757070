import Testing

@testable import MartletSettings

/// A secret is what was meant, or the node says that it may not be.
@Suite struct SecretSyntaxTests {
    @Test(
        arguments: ["password", "requirepass", "cluster-secret"],
        [
            " =", " = ", " = #s3cret", " :", " : #s3cret", "= #s3cret", " =\u{A0}s3cret",
            "=\u{A0}s3cret", " = \u{A0}s3cret", ":\u{202F}s3cret", " \u{200B}s3cret",
            "\u{A0}= s3cret", " s3cret\u{A0}", " s3cret\u{FEFF}", " s3cret\u{A0}#c", " “s3cret”",
            " =\"s3cret\"", " =''", " \"\\x+1\"",
        ])
    func `a misleading line is refused`(name: String, rest: String) throws {
        let complaint = try #require(try Folder(["a": name + rest + "\n"]).complaint(["@/a"]))
        #expect(complaint.hasPrefix("@/a:1: ") && !complaint.contains("s3cret"))
    }

    @Test(arguments: ["zone =", "data-dir = # later", "data-dir =\u{A0}/data", "include ="])
    func `other settings do not take the separator for their value either`(line: String) throws {
        #expect(throws: ConfigurationError.self) { try ConfigurationLine(line) }
    }

    @Test(arguments: ["=s3cret", "s3cret #1", "s3cret;", "\"s3cret\\d\"", "${s3cret}"])
    func `an ambiguous line is reported`(value: String) throws {
        let warnings = try Folder(["a": "password " + value]).start(["@/a"]).warnings
        #expect(warnings.map { $0.contains(":1: 'password'") && !$0.contains("s3cret") } == [true])
    }

    @Test(arguments: [
        "\"s3cret\"", "s3cret ", "\u{A0}s3cret", "s3cret # c", "# c\ns3cret", "$(SECRET)", "@/s",
        "MARTLET_CLUSTER_SECRET=s3cret",
    ])
    func `an ambiguous flag, variable or secret file is reported`(text: String) throws {
        let folder = try Folder(["s": text])
        for store in [
            try folder.start(["--cluster-secret", text]),
            try folder.start([], ["MARTLET_CLUSTER_SECRET": text]),
            try folder.start(["--cluster-secret-file", "@/s"]),
        ] {
            #expect(store.warnings.map { $0.contains("s3cret") } == [false])
        }
    }

    @Test func `a secret that ends up empty is reported, unless that is the default`() throws {
        let folder = try Folder(["a": "password x\ninclude b", "b": "password \"\""])
        for store in [
            try folder.start(["@/a"]), try folder.start(["--password", ""]),
            try folder.start(["@/b"], ["MARTLET_PASSWORD_FILE": ""]),
        ] {
            #expect(store.warnings.map { $0.contains("'password' is empty") } == [true])
        }
        #expect(try folder.start(["@/b"]).warnings == [])
    }

    @Test func `an empty password-file line does not let the variable override the file`() throws {
        let store = try Folder(["a": "password mine\npassword-file \"\""])
            .start(["@/a"], ["MARTLET_PASSWORD": "other"])
        #expect(store.current.password == Secret("mine"))
    }

    @Test(arguments: [
        "=", ":", "=a", "#a", "\u{A0}a", "a\u{200B}", "“a”", "a;", "$A", "a\\d", "YQ==",
    ])
    func `a rewritten secret is read back exactly, without a warning`(text: String) throws {
        let folder = try Folder(["a": ""])
        try folder.start(["@/a", "--password", text]).rewrite()
        let store = try folder.start(["@/a"])
        #expect(store.current.password == Secret(text) && store.warnings == [])
    }
}
