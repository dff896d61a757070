import MartletAccessControl
import MartletCommands
import MartletRESP
import Testing

/// What `MONITOR` and the logs show of other clients' commands.
@Suite struct DisclosureTests {
    private func line(_ request: [[UInt8]]) -> String? {
        MonitorEvent(
            ArgumentList(request), by: UserDirectory().defaultUser, client: "c", wallUs: 12_000_034
        )?.line
    }

    @Test(arguments: [("~m*", false), ("~*:*", false), ("%R~*", true), ("~martlet:once:*", true)])
    func `only a pattern that names them covers the records of ONCE`(rule: String, isAllowed: Bool)
        throws
    {
        let (reader, key) = (try user("on +@all " + rule), "martlet:once:1:token")
        #expect(reader.allows("GET " + key) == isAllowed)
        #expect(reader.mayRead(bytes(key)) == isAllowed)
        #expect((reader.keyFilter(for: .keys)?.shows(bytes(key)) ?? true) == isAllowed)
    }

    @Test(arguments: [
        "AUTH hunter2", "AUTH u hunter2", "HELLO 3 AUTH u hunter2 SETNAME n", "HELLO 3 u hunter2",
        "HELLO 3 AUTH setname hunter2", "ACL SETUSER u on >hunter2", "ACL SETUSER u hunter2",
        "ACL SETUSER >hunter2", "ACL SETUSER u (>hunter2)", "ACL SETUSER u +hunter2",
        "ACL DRYRUN u AUTH hunter2", "CONFIG SET password hunter2", "CONFIG SET r password hunter2",
        "COMMAND GETKEYS AUTH hunter2",
    ])
    func `passwords are redacted, also where they are misplaced`(request: String) throws {
        let id = try #require(CommandUse(in: ArgumentList(words(request)))).spec.id
        #expect(Redaction.applies(to: id))
        let shown = Redaction.redact(words(request), of: id) {
            $0 == bytes("r") ? .plain : $0 == bytes("password") ? .secret : .unknown
        }
        #expect(!shown.contains { text($0).contains("hunter2") })
        for prefix in ["", "DCALL DO ", "DGLOBAL "] {
            #expect(line(words(prefix + request))?.contains("hunter2") != true)
        }
    }

    @Test func `a monitor's line is escaped and bounded`() throws {
        #expect(
            line([bytes("set"), bytes("a\"\\\r\n"), [0, 0xFF]])
                == #"12.000034 [0 c] "set" "a\"\\\r\n" "\x00\xff""#)
        let large = try #require(
            line(words("mset k") + [Array(repeating: 65, count: 70_000)] + words("l v")))
        #expect(large.hasSuffix(#"A... (4471 more bytes)" "... (2 more arguments)""#))
    }

    @Test func `ACL LOG counts repetitions, is bounded, and hides keys of others`() throws {
        var log = DenialLog()
        let admin = UserDirectory().defaultUser
        let denial = DenialLog.Event(.key(bytes("k"), index: 1), of: admin, isInTransaction: false)
        func counts(for reader: User) -> [Reply] {
            guard case .array(let entries) = log.reply(count: 10, for: reader, nowMs: 0) else {
                return []
            }
            return entries.compactMap { if case .map(let fields) = $0 { fields[1] } else { nil } }
        }
        for nowMs: UInt64 in [0, 1, 70_000, 70_001, 70_002] {
            log.add(denial, client: "", nowMs: nowMs, countMax: 2)
        }
        #expect(counts(for: admin) == [.integer(3), .integer(2)])
        log.add(.init(failedLoginOf: [], isInTransaction: false), client: "", nowMs: 0, countMax: 2)
        #expect(counts(for: admin) == [.integer(1), .integer(3)])
        #expect(counts(for: try user("+acl ~a*")) == [.integer(1)])
    }
}
