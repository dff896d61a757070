import Testing

@testable import MartletSettings

/// Files as people and other programs write them.
@Suite struct FileSyntaxTests {
    @Test(arguments: [
        ("password=a=b", "a=b"), ("password = a", "a"), ("password= a # c", "a"),
        ("password=\"a b\"", "a b"), ("password=#a", "#a"), ("  password: a", "a"),
        ("password =a", "=a"), ("password : a", "a"), ("password a:b", "a:b"),
        ("# c\rn 5\rpassword a\r", "a"), ("# c\r\r\npassword a\n\r", "a"),
        ("# c\u{85}password a\u{85}", "a"), ("password a\u{2028}b", "a\u{2028}b"),
        ("password \"a\u{B}b\u{C}\"\n", "a\u{B}b\u{C}"), ("password a\n# c\u{C}password b\n", "a"),
    ])
    func `separators and line ends`(text: String, password: String) throws {
        #expect(try Folder(["a": text]).start(["@/a"]).current.password == Secret(password))
    }

    @Test func `units may follow a space`() throws {
        let store = try Folder(["a": "memory = 1.5 GiB\nhint-age-max 2 d\nprobe-period-ms 1.5s"])
            .start(["@/a"])
        #expect(
            ["memory", "hint-age-max", "probe-period-ms"].map { store[$0] }
                == ["1536mb", "172800", "1500"])
    }

    @Test(arguments: [
        "s3cret", "pasword=s3cret", "password\ns3cret", "s3cret==", "password s3cret x",
        "n 3 password s3cret", "zone=a cluster-secret=s3cret", "password\u{A0}s3cret x",
        "join redis://user:s3cret@host:1", "masterauth s3cret", "user a on >s3cret",
        "password=\"s3cret", "password s3cret\npassword s3cret",
    ])
    func `an error in a file does not quote a secret`(text: String) throws {
        let complaint = try #require(try Folder(["a": text]).complaint(["@/a"]))
        #expect(complaint.hasPrefix("@/a:"))
        #expect(!complaint.contains("s3cret"))
    }

    @Test(arguments: [
        ["password=s3cret"], ["-password=s3cret"], ["--password s3cret"], ["--pasword s3cret"],
        ["--password", "my", "s3cret"], ["--password", "my", "-s3cret"], ["--password:s3cret"],
    ])
    func `an error in the arguments does not quote a secret`(arguments: [String]) throws {
        #expect(try Folder().complaint(arguments)?.contains("s3cret") == false)
    }

    @Test func `included files count in their place`() throws {
        let folder = try Folder([
            "a": "n 5\nweight 1\ninclude conf.d/*.conf\ninclude none/*.conf\nzone last",
            "conf.d/1.conf": "weight 2\nzone first\njoin a:1\ninclude more",
            "conf.d/2.conf": "weight 3\njoin b:2\njoin c:3", "conf.d/more": "maxclients 4",
        ])
        let store = try folder.start(["@/a"])
        #expect(
            ["n", "weight", "zone", "join", "maxclients"].map { store[$0] }
                == ["5", "3", "last", "b:2 c:3", "4"])
    }

    @Test func `a wrong include is reported with the way to it`() throws {
        let folder = try Folder([
            "a": "include b", "b": "\ninclude ./a", "c": "include none", "d": "include e",
            "e": "n 0",
        ])
        #expect(folder.complaint(["@/a"]) == "@/a:1: @/b:2: @/./a: includes itself")
        #expect(folder.complaint(["@/c"]) == "@/c:1: @/none: no such file or directory")
        #expect(folder.complaint(["@/d"]) == "@/e:1: 'n' must be 1 to 9, not '0'")
    }

    @Test func `a rewrite leaves included files alone, and overrides them`() throws {
        let included = "maxclients 5\ntimeout 9\nflush yes\npassword s3cret\nweight 3\n"
        let folder = try Folder([
            "a": "maxclients 4\ninclude b\nflush no\nmemory=256MiB\n", "b": included,
        ])
        let store = try folder.start(["@/a"])
        try store.set([("maxclients", "6"), ("timeout", "0"), ("flush", "yes")])
        for _ in 0..<2 {
            try store.rewrite()
            #expect(
                try folder.text("a") == """
                    include b
                    flush yes
                    memory=256MiB

                    # Added by CONFIG REWRITE.
                    maxclients 6
                    timeout 0

                    """)
        }
        #expect(try folder.text("b") == included)
        #expect(try folder.start(["@/a"]).current == store.current)
    }

    @Test func `directives of Redis are mapped, also after a rewrite`() throws {
        let folder = try Folder([
            "a": """
            port 7000
            unixsocket /run/m.sock
            bind 127.0.0.2 ::1 -192.0.2.1
            dir /data
            loglevel warning
            appendfsync everysec
            daemonize no
            save ""
            """
        ])
        #expect(
            try folder.start(["@/a"])["listen"] == "127.0.0.2:7000 [::1]:7000 unix:/run/m.sock")
        let store = try folder.start(["@/a", "--port", "7001"])
        #expect(
            ["data-dir", "log-level", "wal-sync", "port", "unixsocket"].map { store[$0] }
                == ["/data", "warn", "1000", "7001", "/run/m.sock"])
        try store.set([("log-level", "error")])
        try store.rewrite()
        #expect(try folder.start(["@/a"]).current == store.current)
        #expect(try folder.text("a").contains("dir /data\nlog-level error\nappendfsync everysec\n"))
    }

    @Test(arguments: [
        ("maxmemory", "1gb", "'memory'"), ("replicaof", "a 1", "'join'"),
        ("io-threads", "4", "'shards'"), ("cluster-announce-ip", "a", "'advertise'"),
        ("appendfsync", "no", "'wal-sync'"), ("bind", "127.0.0.1:1", "'listen'"),
        ("bind", "*", "'password' is not set"),
    ])
    func `other directives name their equivalent`(name: String, text: String, hint: String) throws {
        #expect(try Folder().complaint(["--" + name, text])?.contains(hint) == true)
    }

    @Test func `every address of listen is checked`() throws {
        let folder = try Folder()
        for (listen, reason) in [
            ("127.0.0.1:1,10.0.0.1:1", "'password' is not set"), ("/run/m.sock", "needs a TCP"),
            ("[::1]:1,127.0.0.1:7380", "are both"), ("[::1]:1 /a unix:/a", "has unix:/a twice"),
        ] { #expect(folder.complaint(["--listen", listen])?.contains(reason) == true) }
    }

    @Test func `values that started the first release still start a node`() throws {
        let text = """
            command-max 600mb
            client-output-limit 600mb
            client-memory 1gb
            cluster-secret "key\\t "
            password "word "

            """
        let folder = try Folder(["a": text])
        let store = try folder.start(["@/a"])
        #expect(store.current.clusterSecret == Secret("key\t "))
        #expect(store.current.password == Secret("word "))
        #expect(store.warnings.count == 1)
        try store.rewrite()
        #expect(try folder.text("a") == text)
        #expect(folder.complaint(["@/a", "--value-max", "512mb"])?.contains("128mb") == true)
    }

    @Test func `memory that does not fit a limit is reported`() {
        #expect(Configuration().memoryWarning(within: 320 << 20, of: "the limit") == nil)
        let warning = Configuration().memoryWarning(within: 300 << 20, of: "the limit")
        #expect(warning?.contains("exceeds the limit of 300mb") == true)
    }
}
