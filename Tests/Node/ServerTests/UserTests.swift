import Foundation
import MartletRESP
import MartletTestSupport
import Testing

extension TestClient {
    /// Sends a command whose arguments are separated by spaces.
    @discardableResult
    func say(_ line: String) throws -> Reply {
        try run(line.split(separator: " ").map(String.init))
    }
}

extension TestServer {
    /// A connection of a user whose password is `hunter2`.
    func client(as user: String) throws -> TestClient {
        let client = try self.client()
        #expect(try client.run("AUTH", user, "hunter2") == .ok)
        return client
    }
}

extension ProcessTests {
    /// ACL users on running nodes.
    @Suite struct UserTests {
        private static let small = ["--shards", "2", "--partitions", "64"]

        /// Each line goes to a new connection; its commands are separated by semicolons.
        private static let pipelines = """
            ACL WHOAMI; ACL USERS; ACL LIST; ACL GETUSER default; ACL GETUSER nobody; ACL CAT
            ACL CAT odd; ACL CAT a b; ACL GENPASS 0; ACL GENPASS x; ACL GENPASS 4097; ACL GENPASS 1 2
            ACL LOG x; ACL LOG 1 2; ACL LOG -1; ACL LOG RESET; ACL SETUSER; ACL DELUSER; ACL DRYRUN a
            ACL SETUSER a; ACL GETUSER a; ACL SETUSER a on >p >q %R~r* %W~w* ~k &c +get; ACL GETUSER a; ACL LIST
            ACL SETUSER a <q (+set ~s*) "(%R~t +@all)"; ACL GETUSER a; ACL SETUSER b reset; ACL LIST
            ACL SETUSER "a b"; ACL SETUSER a odd; ACL SETUSER a +odd; ACL SETUSER a +@odd; ACL SETUSER a #12
            ACL SETUSER a ~* ~x; ACL SETUSER a &* &x; ACL SETUSER a %X~a; ACL SETUSER a "~a b"; ACL SETUSER a (+get
            ACL SETUSER a +config|odd; ACL SETUSER a +config|get|x; ACL SETUSER a +get|; ACL SETUSER a -get|x
            ACL SETUSER a off (on); ACL SETUSER c on odd; ACL USERS; ACL GETUSER a
            ACL DRYRUN a GET r; ACL DRYRUN a GET w; ACL DRYRUN a SET s v; ACL DRYRUN a DEL t; ACL DRYRUN b CONFIG GET x
            ACL DRYRUN x GET r; ACL DRYRUN a ODD; ACL DRYRUN a GET; ACL DRYRUN a CONFIG ODD; ACL DRYRUN b AUTH x
            AUTH a q; AUTH b p; AUTH a p; GET r; GET w; SET s 1; SET s 1 odd; GET; ODD; RESET; ACL WHOAMI
            ACL SETUSER c on nopass ~c +@transaction +set; AUTH c x; PING; MULTI; SET c 1; SET d 1; EXEC; ACL WHOAMI
            ACL SETUSER c -exec; AUTH c x; MULTI; SET c 1; EXEC; DISCARD; WATCH d
            ACL SETUSER c +@all; AUTH c x; ACL SETUSER c -get; GET c; ACL WHOAMI; CLIENT KILL USER b
            MULTI; MONITOR; EXEC
            ACL DELUSER default a; ACL DELUSER a a b nobody; ACL USERS; AUTH c x; ACL DELUSER c
            ACL SETUSER default >p; PING
            PING; AUTH p; ACL SETUSER default nopass
            """.split(separator: "\n")

        @Test func `ACL commands and denials are answered as by Redis`() throws {
            guard let redis = try TestServer.redis() else { return }
            let martlet = try TestServer.martlet(Self.small)
            for pipeline in Self.pipelines {
                let commands = pipeline.split(separator: "; ")
                let replies = try [martlet, redis].map { server in
                    let client = try server.client()
                    try client.send(commands.flatMap { Array(($0 + "\r\n").utf8) })
                    return try commands.map { _ in try client.reply() }
                }
                for (index, command) in commands.enumerated() {
                    var expected = replies[1][index]
                    // Redis has these with its modules.
                    if command == "ACL CAT", case .array(let names) = expected {
                        expected = .array(names + [.bulk("json"), .bulk("search")])
                    }
                    #expect(replies[0][index] == expected, "\(command)")
                }
            }
        }

        @Test func `a user sees no key that it may not read`() throws {
            let server = try TestServer.martlet(Self.small + ["--slowlog-log-slower-than", "0"])
            let admin = try server.client()
            try admin.say("ACL SETUSER app on >hunter2 +@all ~{s}own %W~{s}drop*")
            try admin.run(["MSET", "{s}own", "v"] + (0..<50).flatMap { ["{s}drop\($0)", "v"] })
            let app = try server.client(as: "app")
            let slot = try admin.say("CLUSTER KEYSLOT s").integer ?? 0
            for command in ["KEYS *", "DGLOBAL KEYS *", "CLUSTER GETKEYSINSLOT \(slot) 1"] {
                #expect(try app.say(command).texts == ["{s}own"], "\(command)")
            }
            #expect(try app.say("SCAN 0 COUNT 1000").items.last?.texts == ["{s}own"])
            #expect(try app.say("RANDOMKEY") == .bulk("{s}own"))
            let slow = try app.say("SLOWLOG GET -1").items.flatMap { $0.items[3].texts }
            #expect(slow.contains("RANDOMKEY") && !slow.contains("{s}drop0"))
            for command in ["DEXPORT {s}drop0", "DCALL R 1 DO GET {s}drop0", "FLUSHALL"] {
                #expect(try app.say(command).text?.hasPrefix("NOPERM ") == true, "\(command)")
            }
            let entry = try admin.say("ACL LOG").items.last
            #expect(entry?["object"] == .bulk("{s}drop0") && entry?["count"] == .integer(2))
            #expect(entry?["client-info"]?.text?.contains(" user=app ") == true)

            let all = try admin.say("SLOWLOG GET -1").items.flatMap { $0.items[3].texts }
            #expect(all.contains("SETUSER") && !(all.joined() + server.log).contains("hunter2"))
        }

        @Test func `permissions are checked again at EXEC and after a pause`() throws {
            let server = try TestServer.martlet(Self.small)
            let admin = try server.client()
            try admin.say("ACL SETUSER app on >hunter2 +@all ~*")
            let app = try server.client(as: "app")
            for command in ["MULTI", "SET b 1", "SET a 1", "INCR a", "GET a"] {
                try app.say(command)
            }
            try admin.say("ACL SETUSER app resetkeys ~a -incr")
            let replies = try app.say("EXEC").texts
            #expect(
                replies.map { $0.split(separator: " ").last } == ["keys", "OK", "subcommand", "1"])
            #expect(try admin.say("GET b") == .null)

            try admin.say("CLIENT PAUSE 60000 WRITE")
            try app.send(inline: "DEL a")
            #expect(
                try eventually { try admin.say("CLIENT LIST").text?.contains("cmd=del") == true })
            try admin.say("ACL SETUSER app -del")
            try admin.say("CLIENT UNPAUSE")
            #expect(try app.reply().text?.hasPrefix("NOPERM ") == true)
        }

        @Test func `changes reach the open connections of every node, and joiners`() throws {
            let first = try TestServer.martlet(Self.small)
            try first.client().say("ACL SETUSER app on >hunter2 +@all ~*")
            let nodes =
                try [first]
                + (0..<2).map { _ in
                    try TestServer.martlet(Self.small + ["--join", first.peerAddress])
                }
            let apps = try nodes.map { try $0.client(as: "app") }
            let admins = try nodes.map { try $0.client() }

            // Concurrent changes of one user are all kept.
            for (index, admin) in admins.enumerated() {
                try admin.send(inline: "ACL SETUSER app &c\(index)", "ACL SETUSER app -get")
            }
            for admin in admins + admins { #expect(try admin.reply() == .ok) }
            let channels = try admins[0].say("ACL GETUSER app")["channels"]?.text ?? ""
            #expect(channels.split(separator: " ").sorted() == ["&c0", "&c1", "&c2"])
            for app in apps {
                #expect(try eventually { try app.say("GET k").text?.hasPrefix("NOPERM ") == true })
            }
            #expect(try admins[1].say("ACL DELUSER app") == .integer(1))
            for app in apps { #expect(app.isClosedByServer()) }

            let set = ["--admin", first.adminAddress, "config", "set", "--all", "timeout", "900"]
            #expect(
                try ProgramRun("martletctl", set).output
                    == (1...3).map { "node \($0): timeout is now 900\n" }.joined())
            #expect(try admins[2].say("CONFIG GET timeout").texts == ["timeout", "900"])
            nodes[1].kill()
            let partial = try ProgramRun("martletctl", set)
            #expect(partial.status == 1)
            #expect(partial.complaint.contains("done on 2 of 3 nodes (1, 3); failed on node 2: "))
        }

        @Test func `a lockout survives a restart, and ends with acl-recovery`() throws {
            let first = try TestServer.martlet(Self.small)
            try first.client().say("ACL SETUSER default off")
            first.stop()
            let locked = try TestServer.martlet(Self.small, directory: first.directory)
            #expect(try locked.client().say("PING") == .error("NOAUTH Authentication required."))
            #expect(try AdminPort(locked).exchange("GET", "/v1/status").0 == 401)
            locked.stop()
            let open = try TestServer.martlet(
                Self.small + ["--acl-recovery", "yes"], directory: first.directory)
            #expect(try open.client().say("ACL SETUSER default on") == .ok)
            withExtendedLifetime(first) { open.kill() }
        }

        @Test func `tools authenticate as users, and their actions are audited`() throws {
            let server = try TestServer.martlet(Self.small + ["--audit-log", "audit.log"])
            let admin = try server.client()
            try admin.say("ACL SETUSER viewer on >hunter2 +info +@read ~own")
            try admin.say("ACL SETUSER ops on >hunter2 +@admin")
            try admin.say("MSET own 1 other 2")
            try admin.say("CONFIG SET password hunter3")
            let secret = server.directory.appendingPathComponent("secret")
            try "hunter2\n".write(to: secret, atomically: false, encoding: .utf8)
            func control(_ user: String, _ line: String) throws -> Bool {
                let options = [
                    "--admin", server.adminAddress, "--password-file", secret.path, "--user", user,
                ]
                let words = line.split(separator: " ").map(String.init)
                return try ProgramRun("martletctl", options + words).status == 0
            }
            let lines = [
                "status", "explain own", "explain other", "config get", "config set timeout 9000",
            ]
            #expect(
                try lines.map { try control("viewer", $0) } == [true, true, false, false, false])
            #expect(try lines.map { try control("ops", $0) } == [true, false, false, true, true])
            #expect(try !control("nobody", "status"))

            let file = server.directory.appendingPathComponent("audit.log")
            func audited() -> String { (try? String(contentsOf: file, encoding: .utf8)) ?? "" }
            #expect(eventually { audited().contains("event=login_failed user=nobody ") })
            let before = audited()
            for part in [
                #"command=acl|setuser arguments="ops on (redacted) +@admin""#,
                #"command=config|set arguments="password (redacted)""#,
                "event=denied user=viewer ", "event=http_request user=ops ",
            ] {
                #expect(before.contains(part))
            }
            try FileManager.default.moveItem(at: file, to: file.appendingPathExtension("1"))
            #expect(try control("ops", "config set password hunter4"))
            try admin.say("ACL SETUSER ops hunter5")
            server.stop()
            #expect(audited().contains("status=200") && audited().contains("event=command_failed"))
            #expect(!(before + audited() + server.log).contains("hunter"))
        }
    }
}
