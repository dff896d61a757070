import Testing

@testable import MartletSettings

@Suite struct EnvironmentTests {
    @Test func `every setting has a variable`() throws {
        for setting in Setting.all {
            let found = try Environment([Environment.variable(for: setting.name): "x"])
            #expect(found.assignments.map(\.name) == [setting.name])
        }
    }

    @Test func `flags override the environment, which overrides the file`() throws {
        let folder = try Folder(["a": "n 5\nweight 7\nmemory 1gb\njoin a:1"])
        let store = try folder.start(
            ["@/a", "--weight", "9"],
            [
                "MARTLET_WEIGHT": "invalid but overridden", "MARTLET_MEMORY": "2Gi",
                "MARTLET_JOIN": "b:2, c:3 d:4", "MARTLET_N": "", "MARTLET_PASSWORD": "s3cret\n",
            ])
        #expect(
            ["n", "weight", "memory", "join"].map { store[$0] } == ["5", "9", "2gb", "b:2 c:3 d:4"])
        #expect(store.current.password == Secret("s3cret"))
        #expect(store.warnings == [])
        #expect(
            folder.complaint([], ["MARTLET_N": "0"]) == "MARTLET_N: 'n' must be 1 to 9, not '0'")
    }

    @Test func `variables that the tools use do not override the file`() throws {
        let folder = try Folder(["a": "password mine\nzone a", "b": Manual.file])
        let environment = ["MARTLET_PASSWORD": "other", "MARTLET_ZONE": "b"]
        let store = try folder.start(["@/a"], environment)
        #expect(store.current.password == Secret("mine"))
        #expect(store["zone"] == "a")
        #expect(store.warnings.count { $0.contains("is ignored because") } == 2)
        let defaults = try folder.start(["@/b"], environment).current
        #expect(defaults.password == Secret("other"))
        #expect(defaults.zone == "b")
    }

    @Test func `variables of Kubernetes, tools and tests change nothing`() throws {
        let store = try Folder().start(
            [],
            [
                "MARTLET_PORT": "tcp://10.0.0.1:7379", "MARTLET_SERVICE_HOST": "10.0.0.1",
                "MARTLET_SERVICE_PORT": "7379", "MARTLET_SERVICE_PORT_ADMIN": "7381",
                "MARTLET_PORT_7379_TCP_PROTO": "tcp", "MARTLET_ADMIN_PORT": "tcp://10.0.0.2:7381",
                "MARTLET_PEER_SERVICE_HOST": "10.0.0.3", "MARTLET_TEST_NETWORK": "proxy",
                "MARTLET_ROCKSDB": "shared", "MARTLET_LARGE_PAGES": "asked", "MARTLET_ZONE": "",
                "MARTLET_": "", "PASSWORD": "x",
            ])
        #expect(store.current == Configuration())
        #expect(store.warnings == [])
    }

    @Test func `an unknown variable is reported without its value`() throws {
        let store = try Folder().start([], ["MARTLET_PASWORD": "s3cret", "MARTLET_PORT": "7000"])
        #expect(
            store.warnings == [
                "MARTLET_PASWORD is not a setting and is ignored (did you mean MARTLET_PASSWORD?)",
                "MARTLET_PORT is not a setting and is ignored (did you mean MARTLET_LISTEN?)",
            ])
    }

    @Test(arguments: [
        Array("pé".utf8), Array("pé\n".utf8), Array("pé\r\n".utf8), Array("pé\rmore".utf8),
        Array("\u{FEFF}pé\n".utf8), [0xFF, 0xFE, 0x70, 0, 0xE9, 0, 0x0D, 0, 0x0A, 0],
    ])
    func `a secret is the first line of its file`(bytes: [UInt8]) throws {
        let folder = try Folder()
        try folder.write("s", bytes)
        let made = try folder.start(
            ["--password-file", "@/s"], ["MARTLET_CLUSTER_SECRET_FILE": "@/s"])
        #expect(made.current.password == Secret("pé"))
        #expect(made.current.clusterSecret == Secret("pé"))
    }

    @Test func `a secret file that gives no secret stops the start`() throws {
        let folder = try Folder(["empty": "\n", "s": "x"])
        #expect(
            folder.complaint([], ["MARTLET_PASSWORD_FILE": "@/empty"])
                == "MARTLET_PASSWORD_FILE: @/empty: the first line is empty")
        #expect(
            folder.complaint(["--password-file", "@/none"])
                == "command line: @/none: no such file or directory")
        #expect(
            folder.complaint(["--password-file", "@/s", "--password", "y"])
                == "command line: 'password' and 'password-file' are both set: remove one")
    }

    @Test func `of a secret and its file the later source counts`() throws {
        let folder = try Folder(["a": "password inline", "b": "password-file @/s", "s": "filed"])
        for (arguments, expected) in [
            (["@/a", "--password-file", "@/s"], "filed"), (["@/b", "--password", "flag"], "flag"),
        ] {
            let store = try folder.start(arguments)
            #expect(store.current.password == Secret(expected))
            try store.rewrite()
        }
        #expect(try folder.text("a") == "password inline\n")
        #expect(try folder.text("b") == "password-file @/s\n")
    }

    @Test func `a rewrite copies nothing from the environment or from secret files`() throws {
        let folder = try Folder(["a": "weight 7\n", "s": "s3cret"])
        let store = try folder.start(
            ["@/a"],
            [
                "MARTLET_PASSWORD": "s3cret", "MARTLET_CLUSTER_SECRET_FILE": "@/s",
                "MARTLET_WEIGHT": "8", "MARTLET_MAXCLIENTS": "5",
            ])
        #expect(try store.rewrite() == [])
        #expect(try folder.text("a") == "weight 7\n")
        try store.set([(name: "password", value: "rotated"), (name: "maxclients", value: "6")])
        #expect(
            try store.rewrite().sorted() == [
                "the next start takes 'maxclients' from MARTLET_MAXCLIENTS: change it there",
                "the next start takes 'password' from MARTLET_PASSWORD: change it there",
            ])
        #expect(try folder.text("a") == "weight 7\n\n# Added by CONFIG REWRITE.\nmaxclients 6\n")
    }

    @Test func `a secret in a file that everybody can read is reported`() throws {
        let folder = try Folder(["a": "include b"])
        try folder.write("b", Array("password s3cret".utf8), mode: 0o644)
        let warnings = try folder.start(["@/a"]).warnings
        #expect(warnings.map { $0.contains("can read 'password'") && $0.hasSuffix("/b") } == [true])
    }
}
