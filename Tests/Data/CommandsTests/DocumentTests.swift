import MartletCausality
import MartletEssentials
import MartletObjects
import MartletRESP
import Testing

/// The replies are those of RedisJSON.
@Suite struct DocumentTests {
    private var store = ModelStore(nowMs: 1000)

    private static func text(_ reply: Reply) -> String {
        switch reply {
        case .array(let items): "(" + items.map(text).joined(separator: " ") + ")"
        case .versioned(let forms): text(forms[0])
        case .bulk(let bytes): String(decoding: bytes, as: UTF8.self)
        case .integer(let number): "\(number)"
        case .simple(let text), .error(let text): text
        default: "nil"
        }
    }

    /// Lines are `command → reply`. Of an error, a part is enough.
    private mutating func expect(_ script: String) {
        for step in script.split(separator: "\n") {
            let parts = step.split(separator: " → ").map(String.init)
            let reply = store.run(line: parts[0])
            let text = Self.text(reply)
            #expect(reply.isError ? text.contains(parts[1]) : text == parts[1], "\(step): \(text)")
        }
    }

    @Test mutating func `paths select values`() {
        expect(
            """
            JSON.SET d $ {"z":1,"a":[{"n":1,"s":"x"},{"n":2},{"n":3}],"o":{"n":null}} → OK
            JSON.OBJKEYS d → (z a o)
            JSON.GET d .z → 1
            JSON.GET d $.z → [1]
            JSON.GET d $..n → [1,2,3,null]
            JSON.GET d $.a[1:].n → [2,3]
            JSON.GET d $.a[-1,0]["n"] → [3,1]
            JSON.GET d $.a[?(@.n>$.z&&@.n!=3)] → [{"n":2}]
            JSON.GET d $.a[?(@.s)].n → [1]
            JSON.GET d $.z $.none → {"$.z":[1],"$.none":[]}
            JSON.GET d .none → does not exist
            JSON.TYPE d $.* → (integer array object)
            JSON.MGET d absent $.z → ([1] nil)
            TYPE d → ReJSON-RL
            HGET d z → WRONGTYPE
            """)
    }

    @Test mutating func `missing members, nulls and short arrays are treated as in Redis`() {
        expect(
            """
            JSON.SET d $ {"a":[1],"t":[{"state":"done"},{"state":"new"},{"id":3}],"n":1} → OK
            JSON.GET d $.t[?(@.state!="done")] → [{"state":"new"},{"id":3}]
            JSON.GET d $.t[?(@.state=="done")] → [{"state":"done"}]
            JSON.MERGE d $.n null → OK
            JSON.GET d $.n → [null]
            JSON.MERGE d $.new {"email":null} → OK
            JSON.GET d $.new → [{"email":null}]
            JSON.ARRTRIM d $.a 0 -2 → (1)
            JSON.GET d $.a → [[1]]
            """)
    }

    @Test mutating func `updates keep the TTL and the order of members`() {
        expect(
            """
            JSON.MERGE d $ {"n":1,"s":"a","l":[],"b":false,"gone":{}} → OK
            PEXPIRE d 500 → 1
            JSON.SET d $.n 5 NX → nil
            JSON.NUMINCRBY d $.n 1.5 → [2.5]
            JSON.STRAPPEND d $.s "é" → (3)
            JSON.ARRAPPEND d $.* 1 2 3 → (nil nil 3 nil nil)
            JSON.ARRINSERT d .l -1 9 → 4
            JSON.ARRINDEX d .l 9 → 2
            JSON.ARRPOP d .l 0 → 1
            JSON.ARRTRIM d .l 1 5 → 2
            JSON.TOGGLE d $.b → (1)
            JSON.MERGE d $ {"gone":null,"new":{"x":null,"y":1}} → OK
            JSON.GET d → {"n":2.5,"s":"aé","l":[9,3],"b":true,"new":{"y":1}}
            JSON.DEL d $.* → 5
            JSON.GET d → {}
            JSON.SET d $ 7 → OK
            PTTL d → 500
            JSON.DEL d → 1
            EXISTS d → 0
            """)
    }

    @Test(
        arguments: [#"JSON.SET d $ {"b":2}"#, "JSON.MSET d $ [2]", "JSON.MERGE d $ 2"],
        [
            ("PERSIST d", "PEXPIRE d 500", 500), ("PEXPIRE d 900", "PEXPIRE d 500", 500),
            ("PEXPIRE d 900", "PERSIST d", -1),
        ])
    mutating func `a write of the root leaves a concurrent change of the TTL in effect`(
        write: String, ttl: (before: String, change: String, left: Int)
    ) {
        store.rules = .level5(mayRace: true)
        expect(#"JSON.SET d $ {"a":1} → OK"#)
        store.run(line: ttl.before)
        var other = store
        other.actor = Actor(rawValue: 2 << 48)
        other.run(line: ttl.change)
        expect(write + " → OK")
        store.merge("d", from: other)
        expect("PTTL d → \(ttl.left)\nJSON.GET d → \(write.split(separator: " ")[3])")
        other.merge("d", from: store)
        #expect(other.object("d") == store.object("d"))
    }

    @Test mutating func `a write of the root after the expiry has no TTL`() {
        store.rules = .level5(mayRace: true)
        expect("JSON.SET d $ 1 → OK\nPEXPIRE d 500 → 1")
        store.nowMs += 500
        expect("JSON.SET d $ 2 → OK\nPTTL d → -1")
    }

    @Test mutating func `paths follow Redis where it differs from the standard`() {
        expect(
            """
            JSON.SET d $ {"a":[1,2],"$ref":3,"x":1,"o":{"x":2,"l":[1,2]},"f":[1.0,2],"z":-0} → OK
            JSON.GET d $.a[-5,-0,9007199254740993] → [1,1]
            JSON.GET d $ref → 3
            JSON.GET d $.a[?(false)] → [1,2]
            JSON.GET d $[?(@x==2)].l → [[1,2]]
            JSON.GET d $[?(@==$.a)] → [[1,2],[1.0,2]]
            JSON.GET d $[?(@.l[?(@==$.x)]==2)].x → [2]
            JSON.GET d $.z $.z → {"$.z":[-0.0]}
            JSON.GET d $.a&b → position 3
            JSON.GET d $.a.length() → length() is not supported
            JSON.GET d $[?(@[0,'x']==1)] → not supported
            JSON.GET d $['\\"'] → unknown escape
            JSON.GET d $.a[::-0] → invalid step
            JSON.SET d $.x[0] 1 → out of range
            JSON.SET d $..x 1 NX → static path
            """)
        for (path, wanted) in [("$. o .. l [0] ", "[1]"), ("$.o\n.x", "[2]"), ("$['\t']", "[]")] {
            #expect(store.run(["JSON.GET", "d", path].map { Array($0.utf8) }) == .bulk(wanted))
        }
    }

    @Test mutating func `repeated and nested matches are each changed`() {
        expect(
            """
            JSON.SET d $ {"n":[1],"a":[[1,2],[3,4]]} → OK
            JSON.NUMINCRBY d $.n[0,0] 1 → [2,3]
            JSON.ARRPOP d $..* → (3 [3] nil 2 4 nil nil nil nil)
            JSON.GET d → {"n":[],"a":[[1]]}
            JSON.ARRAPPEND d $.a[0,0] 0 → (2 3)
            JSON.SET d $ {"a":{"a":{"k":1}}} → OK
            JSON.MERGE d $..a {"x":1} → OK
            JSON.GET d → {"a":{"a":{"k":1,"x":1},"x":1}}
            """)
    }

    @Test mutating func `integers are exact, and an overflow changes nothing`() {
        let text = "[1,9223372036854775807,-9223372036854775808,9223372036854775809]"
        expect(
            """
            JSON.SET d $ \(text) → OK
            JSON.NUMINCRBY d $[0,1] 1 → overflow
            JSON.NUMINCRBY d [2] -1 → overflow
            JSON.NUMINCRBY d $[3] 1 → overflow
            JSON.NUMMULTBY d $[0,2] -1 → overflow
            JSON.NUMMULTBY d $[3] 18446744073709551615 → overflow
            JSON.NUMMULTBY d $.* 1e300 → overflow
            JSON.GET d → \(text)
            JSON.GET d $[?(@>9223372036854775808)] → [9223372036854775809]
            JSON.GET d $[?(@==9223372036854775808.0)] → []
            JSON.ARRINDEX d . 9223372036854775808 → -1
            JSON.RESP d [3] → 9223372036854775809
            JSON.NUMINCRBY d $[3] -3 → [9223372036854775806]
            """)
    }

    @Test mutating func `no argument is ignored`() {
        expect(
            """
            JSON.SET d $ [0.1,2] FPHA FP16 → FPHA
            JSON.SET d $ [0.1,2] FPHA FP64 → OK
            JSON.ARRPOP d $ first → integer
            JSON.ARRPOP d $ 0 1 → syntax
            JSON.DEL d $[0] $[1] → wrong number
            JSON.CLEAR d $[0] $[1] → wrong number
            JSON.TYPE d $[0] $[1] → wrong number
            JSON.GET d → [0.1,2]
            """)
    }

    @Test mutating func `integers and errors are those of Redis`() {
        expect(
            """
            JSON.SET d $ [9223372036854775807,9223372036854775808] → OK
            JSON.TYPE d $.* → (integer integer)
            JSON.ARRLEN d [0] → WRONGTYPE Path '[0]' does not exist or not an array
            JSON.TOGGLE d [2] → ERR Path '[2]' does not exist or not a bool
            SET s 1 → OK
            JSON.ARRLEN s → wrong Redis type
            JSON.MGET s [0] → (nil)
            """)
    }

    @Test(arguments: [
        ("b", "ab b\na"), ("^b$", ""), ("(?m)^b$", "b\na"), ("b.a", ""), ("(?s)b.a", "b\na"),
        ("(?i)^[a-b]+$", "ab AA"), ("(?i:É)1|^a(?i)B", "ab é1"), ("^A{2}$|^a{2,}", "AA"),
        (#"^\w\d$"#, "é1"), (#"\ba\b"#, "b\na"), (#"[^[:alpha:]\s]"#, "é1"), (#"\x{e9}"#, "é1"),
        ("^(a|b*?)*$", "ab"), ("[a", ""), ("*", ""),
    ])
    mutating func `a regular expression selects the strings with a match`(
        pattern: String, matches: String
    ) {
        let quoted = pattern.replacing("\\", with: "\\\\")
        let wanted = matches.replacing("\n", with: "\\n").split(separator: " ").map { "\"\($0)\"" }
        expect(
            """
            JSON.SET d $ {"p":"\(quoted)","t":["ab","AA","b\\na","é1",1,["b"]]} → OK
            JSON.GET d $.t[?(@=~"\(quoted)")] → [\(wanted.joined(separator: ","))]
            JSON.GET d $.t[?(@=~$.p)] → [\(wanted.joined(separator: ","))]
            """)
    }

    @Test mutating func `a regular expression takes linear time, within the path's budget`() {
        expect(
            """
            JSON.SET d $ {"p":"(?=a)","s":"\(String(repeating: "a", count: 5000))"} → OK
            JSON.GET d $[?(@=~"^(a+)+b")] → []
            JSON.GET d $[?(@=~"(a?){2000}b")] → too expensive
            JSON.GET d $[?(@=~"((){99999}){99999}")] → too expensive
            JSON.GET d $[?(@=~$.p)] → look-around is not supported
            JSON.GET absent $[?(@=~"[a&&b]")] → not supported
            """)
    }

    @Test mutating func `bad input is refused with its position, and nothing is stored`() {
        let deep = String(repeating: "[", count: 128) + String(repeating: "]", count: 128)
        expect(
            """
            JSON.SET d $ {"a":1,} → 7
            JSON.SET d $ [\(deep)] → 128
            JSON.MSET d $ 1 e $ nope → ERR
            JSON.SET d $.a 1 → root
            EXISTS d e → 0
            JSON.SET d $ \(deep) → OK
            JSON.SET d $[0] \(deep) → 128
            JSON.GET d $.a[1 → 5
            JSON.GET d → \(deep)
            """)
    }

    @Test mutating func `a path's work follows the size of its document`() {
        let (zeros, deep) = (
            String(repeating: "0,", count: 50_000), String(repeating: "[", count: 40)
        )
        expect(
            """
            JSON.SET d $ {"a":[\(zeros)1],"limit":0} → OK
            JSON.GET d $.a[?(@>$.limit)] → [1]
            JSON.SET e $ \(deep)\(String(repeating: "]", count: 40)) → OK
            JSON.GET e $..*..*..*..q → too expensive
            """)
    }

    @Test(arguments: 0..<20 as Range<UInt64>) mutating func `MSET equals its SETs in turn`(
        seed: UInt64
    ) {
        var random = SeededRandom(seed: seed)
        let start = #"{"a":{"a":[1,{"b":2}],"b":{}},"b":[[0],{"a":1}]}"#
        let steps = [".a", ".b", ".c", "[0]", "[-1]", "[1]", ".*"]
        let values = ["7", "{}", "[[],{}]", #"{"a":{"c":1},"b":[2]}"#, start]
        for _ in 0..<50 {
            expect("JSON.SET one $ \(start) → OK\nJSON.SET all $ \(start) → OK")
            var (triples, last) = ([String](), Reply.ok)
            let mayFail = Bool.random(using: &random)
            while triples.count < 12, last == .ok || !mayFail {
                var path = "$"
                for _ in 0..<Int.random(in: 1...3, using: &random) {
                    path += steps[Int.random(in: steps.indices, using: &random)]
                }
                let pair = path + " " + values[Int.random(in: values.indices, using: &random)]
                last = store.run(line: "JSON.SET one " + pair)
                if last == .ok || mayFail { triples.append("all " + pair) }
            }
            let reply = store.run(line: "JSON.MSET " + triples.joined(separator: " "))
            let wanted = last == .ok ? store.run(line: "JSON.GET one") : .bulk(Array(start.utf8))
            #expect(reply == last || last == .null && reply.isError, "\(triples)")
            #expect(store.run(line: "JSON.GET all") == wanted, "\(triples)")
        }
    }

    @Test mutating func `many paths do not multiply the size of a document`() {
        let text = String(repeating: "x", count: 100)
        let rows = (0..<5000).map { #""r\#($0)":{"n":0,"text":"\#(text)"}"# }
        func mset(_ path: (Int) -> String) -> String {
            "JSON.MSET " + (0..<5000).map { "d \(path($0)) 1" }.joined(separator: " ")
        }
        expect(
            """
            JSON.SET d $ {"rows":{\(rows.joined(separator: ","))}} → OK
            \(mset { "$.rows.r\($0).n" }) → OK
            JSON.GET d $.rows.r4999.n → [1]
            \(mset { "$.*.r\($0).n" }) → too expensive
            JSON.SET e $ [[0.0],[1]] → OK
            JSON.ARRINDEX e $ [-0.0] → (0)
            """)
    }

    @Test mutating func `a dump restores the document`() {
        expect(#"JSON.SET d $ {"b":[1.5],"a":"\u0000"} → OK"#)
        let payload: [UInt8] =
            if case .bulk(let bytes) = store.run(line: "DUMP d") { bytes } else { [] }
        #expect(store.run(["RESTORE", "e", "0"].map { Array($0.utf8) } + [payload]) == .ok)
        expect(#"JSON.GET e → {"b":[1.5],"a":"\u0000"}"#)
    }
}
