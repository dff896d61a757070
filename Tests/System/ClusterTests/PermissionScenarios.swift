import MartletRESP
import Testing

extension ClusterScenarios {
    /// Jobs, tokens, blocked commands and blocks obey the same guards as plain commands.
    @Suite struct PermissionScenarios {}
}

extension Server {
    fileprivate func connect(as user: String, _ rules: String) throws -> RedisConnection {
        let connection = try connect()
        let login = "ACL SETUSER \(user) reset on nopass \(rules); AUTH \(user) x"
        #expect(try connection.last(of: login) == .ok)
        return connection
    }
}

extension ClusterScenarios.PermissionScenarios {
    private static let sum = "function(a, b) return a + b end"

    @Test func `a job needs what the commands that it replaces need`() throws {
        let node = try Server.alone(["flush": "no"])
        let admin = try node.connect()
        try admin.last(of: "MSET a 1 cache:1 1; SELECT 1; SET hidden 1; SELECT 0")
        let flushes = ["DELETE *", "DELETE ?*", "DELETE [^x]* MINSIZE 0", "EXPIRE ** 1 DB ALL"]
        for job in flushes { #expect(try admin.last(of: "DKEYS \(job)").isError("ERR")) }
        try admin.last(of: "CONFIG SET flush yes")
        let user = try node.connect(as: "u", "~* +@all -flushall -flushdb -keys")
        for job in flushes { #expect(try user.last(of: "DKEYS \(job)").isError("NOPERM")) }
        #expect(try !user.last(of: "DKEYS DELETE * DRYRUN").isError)
        #expect(try user.last(of: "DKEYS DELETE cache:*; EXISTS a cache:1") == .integer(1))
        try admin.last(of: "ACL SETUSER u -scan")
        #expect(try user.last(of: "DKEYS AGGREGATE TOP 5").isError("NOPERM"))

        let reader = try node.connect(as: "r", "~* +@read +select|2")
        let lua = ["DKEYS", "MAPREDUCE", "function() return 1 end", Self.sum]
        #expect(try reader.call(lua).isError("NOPERM"))
        for database in ["0", "1", "2", "ALL"] {
            let reply = try reader.call("DKEYS", "AGGREGATE", "DB", database)
            #expect(reply.isError("NOPERM") == ["1", "ALL"].contains(database))
        }
        func isHot(for connection: RedisConnection) throws -> Bool {
            try "\(connection.call("DKEYS", "HOT"))".contains("\(Reply.bulk("hidden"))")
        }
        try wait(for: "a hot key") {
            try admin.last(of: "SELECT 1" + String(repeating: "; GET hidden", count: 100))
            return try isHot(for: admin)
        }
        #expect(try !isHot(for: reader))
        try admin.last(of: "ACL SETUSER r +eval_ro")
        #expect(try !reader.call(lua).isError)
    }

    @Test func `jobs and tokens belong to one user, and end with it`() throws {
        let node = try Server.alone()
        let once = "DCALL ONCE t UNTIL 4102444800000 DO INCR n"
        let first = try node.connect(as: "u", "~n +@all")
        #expect(try first.last(of: once) == .integer(1))
        #expect(try node.connect().last(of: once) == .integer(2))
        #expect(try first.last(of: once) == .integer(1))
        let endless = ["DKEYS", "MAPREDUCE", "function() while true do end end", Self.sum, "ASYNC"]
        let id = try #require(try first.call(endless).text)
        #expect(try !first.call("DKEYS", "STATUS", id).isError)

        #expect(try node.call("ACL", "DELUSER", "u") == .integer(1))
        let second = try node.connect(as: "u", "~n +@all")
        #expect(try second.last(of: once) == .integer(3))
        #expect(try second.call("DKEYS", "STATUS", id).isError("ERR"))
        #expect(try second.call("DKEYS", "JOBS") == .array([]))
        try wait(for: "the job to end") {
            guard case .array(let fields) = try node.call("DKEYS", "STATUS", id) else {
                return false
            }
            return fields.contains { $0.text?.contains("may no longer run") == true }
        }
    }

    @Test func `a blocked command and a block are denied as a whole`() throws {
        let node = try Server.alone()
        let admin = try node.connect()
        for (command, rules) in [
            ("BLPOP q 0", "resetkeys %R~*"), ("BLMOVE q to LEFT LEFT 0", "resetkeys ~q"),
            ("DCALL W 1 DO BLPOP q 0", "-blpop"),
        ] {
            let user = try node.connect(as: "u", "~* +@all")
            try user.send(command + "\r\n")
            try wait(for: "the client to block") {
                try admin.call("INFO", "clients").text?.contains("blocked_clients:1") == true
            }
            try admin.last(of: "ACL SETUSER u \(rules); RPUSH q job")
            #expect(try user.receive().isError("NOPERM"), "\(command)")
            #expect(try admin.call("LPOP", "q") == .bulk("job"))
        }
        let user = try node.connect(as: "u", "~* +@all")
        for publish in ["PUBLISH", "SPUBLISH"] {
            #expect(try user.last(of: "MULTI; SET k 1; \(publish) c m; EXEC").isError("EXECABORT"))
        }
        #expect(try user.call("EXISTS", "k") == .integer(0))
    }
}
