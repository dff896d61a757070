import MartletRESP
import MartletScriptInterface
import MartletScripting
import Testing

@Suite struct ConversionTests {
    @Test(arguments: [
        ("nil", Reply.null), ("false", .null), ("true", .integer(1)), ("-3.7", .integer(-3)),
        ("0/0", .integer(.min)), ("'a\\0'", .bulk([97, 0])), ("{ok='a\\nb'}", .simple("a b")),
        ("{err='MY x'}", .error("MY x")), ("{double=1.5}", .double(1.5)), ("_G", .array([])),
        ("{1,{},nil,2}", .array([.integer(1), .array([])])), ("{big_number='1'}", .bigNumber("1")),
        ("{map={a=1}}", .map([.bulk("a"), .integer(1)])), ("{set={a=1}}", .set([.bulk("a")])),
        ("{verbatim_string={format='txt',string='a'}}", .verbatim([97])),
        ("redis.setresp(3) or false", .boolean(false)),
        ("setmetatable({},{__index=function() error('x') end})", .array([])),
    ])
    func `a result converts by Redis' rules`(expression: String, expected: Reply) throws {
        #expect(try Driver().result("return " + expression) == expected)
    }

    @Test(arguments: [
        (Reply.null, "false", "null"), (.nullArray, "false", "null"), (.integer(-7), "-7", "-7"),
        (.ok, #"{"ok":"OK"}"#, #"{"ok":"OK"}"#), (.boolean(true), "1", "true"),
        (.error("MY x"), #"{"err":"MY x"}"#, #"{"err":"MY x"}"#),
        (.double(1.5), #""1.5""#, #"{"double":1.5}"#),
        (.decimal("2.50"), #""2.50""#, #"{"double":2.5}"#),
        (.bigNumber("12"), #""12""#, #"{"big_number":"12"}"#),
        (.map([.bulk("a"), .integer(1)]), #"["a",1]"#, #"{"map":{"a":1}}"#),
        (.set([.bulk("a")]), #"["a"]"#, #"{"set":{"a":true}}"#),
        (.pairs([.bulk("a"), .integer(1)]), #"["a",1]"#, #"[["a",1]]"#),
    ])
    func `a reply converts by the script's protocol`(reply: Reply, two: String, three: String)
        throws
    {
        let driver = Driver(answer: { _ in reply })
        let body = "return cjson.encode(redis.pcall('x'))"
        #expect(try driver.text("redis.setresp(3) " + body) == three)
        #expect(try driver.text(body) == two)
    }

    @Test func `a verbatim string survives a round trip`() throws {
        let driver = Driver(answer: { _ in .verbatim([97]) })
        #expect(try driver.result("redis.setresp(3) return redis.call('x')") == .verbatim([97]))
        #expect(try driver.result("return redis.call('x')") == .bulk("a"))
    }

    @Test func `requests are steps`() throws {
        let run = try Driver().start(
            """
            redis.log(redis.LOG_NOTICE, 'a', 1)
            return {redis.acl_check_cmd('get'), server.call(KEYS[1], ARGV[1], 2^53 - 1, 0.1)}
            """, keys: ["k"], arguments: [""])
        #expect(run.next() == .log(.notice, "a 1"))
        #expect(run.next() == .checkPermission([Array("get".utf8)]))
        let command = ["k", "", "9007199254740991", "0.1"].map { Array($0.utf8) }
        #expect(run.next(with: .boolean(false)) == .call(command))
        #expect(run.next(with: .ok) == .finished(.array([.null, .ok])))
    }

    @Test func `a command's error keeps its code`() throws {
        let driver = Driver(answer: { _ in .error("WRONGTYPE no") })
        #expect(
            try driver.text("\nredis.call('x')") == "WRONGTYPE no script: SHA, on @user_script:2.")
        #expect(try driver.text("return {pcall(redis.call, 'x')}") == "nil WRONGTYPE no")
    }

    @Test(arguments: [
        "return select(2, pcall(redis.call, 'a'))",
        "return select(2, xpcall(error, function() return redis.call('a') end))",
        "return coroutine.wrap(function() coroutine.yield(redis.call('a')) end)()",
        "return (('x'):gsub('.', function() return redis.call('a') end))",
        "return setmetatable({}, {__index = function() return redis.call('a') end}).x",
        "for x in function() return redis.call('a') end do return x end",
        "local t = {'b','a'} table.sort(t, function(x,y) return redis.call(x) < y end) return t[1]",
    ])
    func `commands can be called from anywhere`(body: String) throws {
        #expect(try Driver().text(body) == "a")
    }
}
