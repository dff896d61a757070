import Glibc
import MartletRESP
import MartletScriptInterface
import MartletScripting
import Testing

@Suite(.serialized) struct HostileScriptTests {
    private static let spin = "function() while true do end end"

    /// Unlike the wall clock, this does not count the time that other processes take.
    private var processorTime: Duration {
        var time = timespec()
        unsafe clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
        return .seconds(time.tv_sec) + .nanoseconds(time.tv_nsec)
    }

    @Test(arguments: [
        "while true do pcall(\(spin)) end", "xpcall(error, \(spin))", "coroutine.wrap(\(spin))()",
        "return setmetatable({}, {__index = \(spin)}).x", "for _ in \(spin) do end",
        "table.sort({1, 2}, \(spin))", "string.gsub('a', '.', \(spin))", "load(\(spin))",
        "string.find(('a'):rep(99), ('a*'):rep(30) .. 'b')",
        "while true do string.rep('', 2^31 - 1) end", "table.insert({}, -2^31 + 1, 1)",
        "local a = ('\\0'):rep(1e5) local b = a .. 'x' while a < b do end",
        "local a = ('1'):rep(1e5) while true do local _ = a + 1 end",
        "while true do pcall(error, ('%99.99f'):format(1e308) .. cjson.encode(0.1)) end",
        "local t = {} for i = 1, 1e4 do t[i] = {} end while true do collectgarbage() end",
    ])
    func `an endless script yields, and can be dropped`(body: String) throws {
        let driver = Driver()
        var slices: [Duration] = []
        // A stall of a virtual machine is charged to the running thread, but not in every attempt.
        let yieldsOften = try (0..<20).contains { _ in
            let run = try driver.start(body)
            slices = try (0..<40).map { _ in
                let start = processorTime
                try #require(run.resume(with: nil) == .yielded)
                return processorTime - start
            }
            return slices.count { $0 >= .milliseconds(20) } <= 2
                && slices.reduce(.zero, +) < .seconds(1)
        }
        #expect(yieldsOften, "\(slices)")
        #expect(try driver.text("return {pcall(error, tostring(0.5))}") == "nil 0.5")
    }

    @Test func `a loop of commands yields too`() throws {
        let run = try Driver().start("while true do redis.call('ping') end")
        var step = run.resume(with: nil)
        for _ in 0..<1_000_000 where step != .yielded { step = run.resume(with: .ok) }
        #expect(step == .yielded)
    }

    @Test(arguments: [
        "local s = 'x' while true do pcall(function() s = s .. s end) end",
        "local t while true do t = {t} end", "return ('x'):rep(2^30)",
        "collectgarbage('stop') local t = {} for i = 1, 1e9 do t[i] = i end",
        "local t = {} for i = 1, 99 do t = {t, t} end cjson.encode(t)",
        "local t = {} for i = 1, 15 do t = {t, t, t, t, t} end cmsgpack.pack(t)",
        "local s = ('x'):rep(5e5) redis.call(s, s, s, s, s, s, s, s, s)",
    ])
    func `the memory limit cannot be caught`(body: String) throws {
        let driver = Driver(options: ScriptOptions(memoryBytesMax: 2 << 20))
        let error = Reply.error("ERR Script aborted: it exceeded the memory limit")
        #expect(driver.end(of: try driver.start(body)) == .aborted(error))
    }

    @Test func `garbage is collected within the memory limit`() throws {
        let driver = Driver(options: ScriptOptions(memoryBytesMax: 2 << 20))
        let body = "local s = ('x'):rep(2e5) for i = 1, 500 do local _ = s .. i end return 1"
        #expect(try driver.text(body) == "1")
    }

    @Test func `a reply is bounded in size and depth`() throws {
        let driver = Driver(options: ScriptOptions(replyBytesMax: 1 << 20))
        let error = Reply.error("ERR Script aborted: its reply exceeded the size limit")
        let wide = "local t = {} t[1] = t t[2] = t return t"
        #expect(driver.end(of: try driver.start(wide)) == .aborted(error))
        #expect(try driver.text("local t = {} t[1] = t return t") == "ERR reached lua stack limit")
        let long = try driver.result("local t = {} for i = 1, 2e4 do t[i] = i end return t")
        #expect(long == .array((1...20_000).map { .integer($0) }))
    }

    @Test(arguments: [
        ("local function f() return 1 + f() end f()", "stack overflow"),
        ("local function f() string.gsub('a', '.', f) end f()", "C stack overflow"),
        ("local function f() coroutine.wrap(f)() end f()", "C stack overflow"),
        ("local function f() load(f) end f()", "C stack overflow"),
        ("local function f() error(f) end return {xpcall(f, f)}", "error in error handling"),
        ("assert(loadstring(('('):rep(1e4)))", "too many syntax levels"),
        ("string.find(('a'):rep(1e5), ('a?'):rep(1e5))", "pattern too complex"),
        ("unpack({}, -2^31, 2^31 - 1)", "too many results"),
        ("unpack({}, 0, 2^31 - 1)", "too many results"),
        ("return {#{unpack({1}, -2^31, -2^31)}, type(({1})[-2^31])}", "0 nil"),
        ("cjson.decode_max_depth(1e9) cjson.decode(('['):rep(1e5))", "too many nested"),
        ("local j = cjson.new() j.decode_max_depth(1e9) j.decode(('['):rep(1e5))", "(1001)"),
        ("cjson.encode_max_depth(1e9) local t = {} t[1] = t cjson.encode(t)", "excessive nesting"),
        ("cmsgpack.unpack(('\\145'):rep(1e5))", "Too many nested"),
        ("struct.unpack('bc0', '\\255')", "too short"), ("struct.size('c99999999999')", "overflow"),
    ])
    func `an abuse is an ordinary error`(body: String, expected: String) throws {
        #expect(try Driver().text(body).contains(expected))
    }

    @Test func `the deepest recursion fits the stack`() throws {
        let body = """
            local text, pattern = ('a'):rep(5000), ('a?'):rep(5000)
            local function f() text:gsub(pattern, '') string.gsub('a', '.', f) end f()
            """
        #expect(try Driver().text(body).contains("C stack overflow"))
    }
}
