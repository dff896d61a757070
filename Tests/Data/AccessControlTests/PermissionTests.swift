import MartletAccessControl
import MartletMembership
import MartletRESP
import Testing

@testable import MartletCommands

@Suite struct PermissionTests {
    /// A request for the command in which every argument is `argument`.
    private func sample(_ spec: CommandSpec, _ argument: String) -> [[UInt8]] {
        let name = spec.name.split(separator: "|").map { Array($0.utf8) }
        let count = spec.subcommands.isEmpty ? abs(spec.arity) - name.count : 0
        return name + Array(repeating: bytes(argument), count: count)
    }

    @Test func `every command is allowed and denied by its name and by each of its categories`()
        throws
    {
        let (nothing, everything) = (try user("~* &*"), try user("~* &* +@all"))
        let byCategory = try CommandCategory.names.map {
            (
                name: "@" + $0, plus: try user("~* &* +@\($0)"),
                minus: try user("~* &* +@all -@\($0)")
            )
        }
        for spec in CommandTable.flat {
            let request = ArgumentList(sample(spec, "k"))
            let denial: Denial? = spec.flags.contains(.noAuth) ? nil : .command(spec.id)
            #expect(nothing.denial(of: request) == denial)
            #expect(everything.denial(of: request) == nil)
            #expect(try user("~* &* +\(spec.name)").denial(of: request) == nil)
            #expect(try user("~* &* +@all -\(spec.name)").denial(of: request) == denial)
            let named = byCategory.count { spec.categories.isNamed($0.name) }
            #expect(named > 0 && named == spec.categories.rawValue.nonzeroBitCount, "\(spec.name)")
            for (name, plus, minus) in byCategory {
                let isMember = spec.categories.isNamed(name)
                let isLeftOut = name == "@connection" && spec.categories.contains(.admin)
                #expect(plus.denial(of: request) == (isMember && !isLeftOut ? nil : denial))
                #expect(minus.denial(of: request) == (isMember ? denial : nil))
            }
        }
    }

    @Test(arguments: [
        "+@read +@connection", "+@all -@dangerous",
        "+@read +@write +@transaction +@connection +info",
    ])
    func `the manual's users of programs administer nothing`(rules: String) throws {
        let program = try user("~* " + rules)
        let granted = CommandTable.flat.filter { program.mayRun($0.id) }
        #expect(granted.filter { $0.categories.contains(.admin) }.map(\.name) == [])
        #expect(program.allows("CLIENT SETNAME a"))
        #expect(try user(rules + " +client|kill").allows("CLIENT KILL ID 1"))
    }

    @Test(arguments: [
        ("-flushall", true), ("off", false), (">p", false), ("-@dangerous", false),
    ])
    func `a default user that cannot give itself everything keeps strangers out`(
        rules: String, admits: Bool
    ) throws {
        var users = UserDirectory()
        try users.set("other", "on >p")
        #expect(users.records.admitsAnyone)
        try users.set("default", rules)
        #expect(users.records.admitsAnyone == admits)
    }

    @Test func `every key of every command is checked, also behind DCALL`() throws {
        let (owner, reader) = (try user("+@all ~own"), try user("+@all %R~own"))
        let writer = try user("+@all %W~own")
        for spec in CommandTable.flat where !spec.keys.isEmpty {
            for prefix in [[], words("DCALL DO"), words("DCALL ONCE do UNTIL 1 DO")] {
                var request = prefix + sample(spec, "own")
                // The sources of PFMERGE and the keys of a script are optional.
                let isScript = spec.group == .scripting
                if spec.name == "pfmerge" || isScript { request.append(bytes("own")) }
                for keys in spec.keys where keys.isCounted {
                    request[prefix.count + keys.first - 1] = bytes("1")
                }
                #expect(owner.denial(of: ArgumentList(request)) == nil)
                for keys in spec.keys where keys.search == nil {
                    var foreign = request
                    let index = prefix.count + keys.first
                    foreign[index] = bytes("other")
                    #expect(
                        owner.denial(of: ArgumentList(foreign))
                            == .key(bytes("other"), index: index))
                }
                guard
                    !spec.keys.contains(where: { $0.access.contains(.variable) || $0.search != nil }
                    )
                else {
                    continue
                }
                let reads = spec.keys.contains { $0.access.contains(.access) }
                #expect((writer.denial(of: ArgumentList(request)) != nil) == reads)
                let writes =
                    isScript ? !spec.flags.contains(.readonly) : spec.flags.contains(.write)
                let stores = writes || prefix.contains(bytes("ONCE"))
                #expect((reader.denial(of: ArgumentList(request)) != nil) == stores)
            }
        }
    }

    @Test(arguments: [
        ("PUBLISH news.a other", true), ("PUBLISH other news.a", false),
        ("SPUBLISH other m", false),
        ("SUBSCRIBE news.a news.b", true), ("SUBSCRIBE news.a other", false),
        ("SSUBSCRIBE other", false), ("PSUBSCRIBE news.*", true), ("PSUBSCRIBE news.a*", false),
        ("PSUBSCRIBE *", false), ("UNSUBSCRIBE other", true),
    ])
    func `channels are matched, and patterns compared`(request: String, isAllowed: Bool) throws {
        let denial = try user("+@all &news.*").denial(of: ArgumentList(words(request)))
        #expect(denial?.reason == (isAllowed ? nil : "channel"))
    }

    /// The table cannot say what such a command reveals. A new one needs a `KeyFilter`, a case in
    /// `CommandUse.all` or a `ChannelSpec`, and then a place in this list.
    @Test func `commands that reach data without naming keys are all known`() {
        let found = CommandTable.flat.filter {
            $0.keys.isEmpty && $0.channels == nil
                && !$0.categories.isDisjoint(with: [.read, .write, .pubsub])
        }
        let known = """
            dapply dbsize dcall dchanges \
            dglobal dkeys|aggregate dkeys|cancel dkeys|delete dkeys|expire dkeys|hot \
            dkeys|jobs dkeys|mapreduce dkeys|status \
            flushall flushdb ft._list ft.aggregate ft.create ft.cursor|del ft.cursor|read \
            ft.dropindex ft.info ft.search \
            function|delete function|flush function|load \
            function|restore keys pubsub|channels \
            pubsub|numpat pubsub|numsub pubsub|shardchannels pubsub|shardnumsub randomkey scan
            """
        #expect(found.map(\.name).sorted().joined(separator: " ") == known)
    }

    @Test(arguments: [
        ("+@all %W~k", "SET k get", true), ("+@all %W~k", "SET k v GET", false),
        ("+@all %W~k", "DCALL W 1 DO SET k v GET", false), ("+@all %R~k", "SET k v", false),
        ("+@all %R~set", "BITFIELD set GET u8 0", true),
        ("+@all %R~k", "BITFIELD k SET u8 0 1", false),
        ("+@all ~a*", "MSET a x b y", false), ("+@all ~a*", "MSET a x ab y", true),
        ("+@all %R~a %W~b", "COPY a b", true), ("+@all %R~a %W~b", "RENAME a b", false),
        ("+@all %R~k* %W~*k", "GETSET k v", false), ("+@all %R~k %W~k", "GETSET k v", true),
        ("+mget ~a (+mget ~b)", "MGET b", true), ("+mget ~a (+mget ~b)", "MGET a b", false),
        ("+@all ~a*", "SORT a BY nosort GET # STORE ab", true),
        ("+@all ~a*", "SORT a BY a*", false), ("+@all ~a*", "SORT_RO a GET # GET a*->f", false),
        ("+@all ~a*", "DCALL DO SORT a GET *", false), ("+@all ~a*", "SORT a STORE b", false),
        ("+@all ~a*", "SORT a STORE a STORE b", false),
        ("+@all ~a ~get", "SORT a STORE get GET *", false),
        ("+@all ~a", "SORT a BY store STORE b", false), ("+@all %R~*", "SORT a BY * GET *", true),
        ("+@all %R~*", "SORT a STORE b", false), ("+sort ~a (+get ~*)", "SORT a GET *", false),
        ("+@all ~a*", "SINTERCARD 2 a b", false), ("+@all ~a*", "SINTERCARD 1 a LIMIT 1", true),
        ("+@all %R~h", "HGETEX h EX 0 FIELDS 1 f", false),
        ("+get ~a (+set ~b)", "GET b", false),
        ("~* +dcall +get", "DCALL DO GET k", true), ("~* +dcall +get", "DCALL DO DEL k", false),
        ("~* +get", "DCALL DO GET k", false), ("~* +@read", "DCALL R 1 DO GET k", true),
        ("~* +@all -keys", "DGLOBAL KEYS *", false), ("~* +@all -keys", "DGLOBAL SCAN 0", true),
        ("+@all ~a*", "FLUSHALL", false), ("+@all %W~*", "FLUSHDB", true),
        ("+select|0", "SELECT 0", true), ("+select|0", "SELECT 1", false),
        ("+select|0 -@connection", "SELECT 0", false),
        ("+config -config|set", "CONFIG GET x", true),
        ("+config -config|set", "CONFIG SET x y", false),
        ("~* +@read -get +@string", "GET k", true),
        ("~* +get -@read +@read -@fast", "GET k", false),
    ])
    func `rules decide requests`(rules: String, request: String, isAllowed: Bool) throws {
        #expect(try user(rules).allows(request) == isAllowed)
    }

    @Test func `a listing shows the keys that a selector with that command may read`() throws {
        let filter = try #require(
            try user("+scan ~a* %R~b* %W~c* (+get ~d*)").keyFilter(for: .scan))
        #expect(words("a b c d e").filter(filter.shows) == words("a b"))
        #expect(try user("+scan %R~*").keyFilter(for: .scan) == nil)
    }

    @Test func `only a user who may do everything skips the checks`() throws {
        #expect(try user("+@all ~*").isUnrestricted)
        for rules in ["+@all %R~*", "+@all -get ~*", "+@all (~* +get)"] {
            #expect(try !user(rules).isUnrestricted)
        }
    }
}
