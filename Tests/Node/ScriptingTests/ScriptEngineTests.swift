import MartletRESP
import MartletScriptInterface
import MartletScripting
import Testing

@Suite struct ScriptEngineTests {
    @Test func `interleaved runs share nothing`() throws {
        let driver = Driver()
        let body = """
            cjson.encode_number_precision(tonumber(ARGV[1]))
            math.randomseed(ARGV[1])
            redis.call('wait')
            for i = 1, 2e4 do local _ = {i .. ''} end
            return {ARGV[1], cjson.encode(1/3), math.random(1e6)}
            """
        let digits = (1...14).map { String($0) }
        let alone = try digits.map { driver.end(of: try driver.start(body, arguments: [$0])) }
        let runs = try digits.map { try driver.start(body, arguments: [$0]) }
        var steps = runs.map { $0.next() }
        steps = runs.map { $0.resume(with: .ok) }
        while steps.contains(.yielded) {
            for index in runs.indices where steps[index] == .yielded {
                steps[index] = runs[index].resume(with: nil)
            }
        }
        #expect(steps == alone)
        #expect(try driver.text("return {#ARGV, cjson.encode(1/3)}") == "0 0.33333333333333")
    }

    @Test func `the seed decides the random numbers`() throws {
        let numbers = try [1, 1, 2].map {
            try Driver(options: ScriptOptions(seed: $0)).text("return math.random(1e9)")
        }
        #expect(numbers[0] == numbers[1] && numbers[0] != numbers[2])
    }

    @Test func `a shebang declares flags`() throws {
        let driver = Driver()
        let script = try driver.engine.compile(Array("#!lua flags=no-writes,allow-stale\n".utf8))
        #expect(script.hasShebang && script.flags == [.noWrites, .allowStale])
        #expect(try driver.text("#!lua\n\nerror('x')").hasSuffix("on @user_script:3."))
    }

    @Test(arguments: [
        ("#!lua", "Invalid script shebang"), ("#!x\n", "Unexpected engine in script shebang: #!x"),
        ("#!lua a\n", "Unknown lua shebang option: a"),
        ("#!lua flags=a\n", "Unexpected flag in script shebang: a"),
        ("+", "Error compiling script (new function): user_script:1: unexpected symbol near '+'"),
        ("\u{1b}Lua", "Error compiling script (new function): binary chunks are not allowed"),
    ])
    func `a bad script is refused each time`(body: String, message: String) {
        let engine = ScriptEngine()
        for _ in 0..<2 {
            let error = #expect(throws: ScriptError.self) { try engine.compile(Array(body.utf8)) }
            #expect(error?.message == "ERR " + message)
        }
    }

    @Test func `the cache keeps recently used scripts`() throws {
        let driver = Driver()
        let used = try driver.engine.compile(Array("return 'used'".utf8))
        let unused = try driver.engine.compile(Array("return 'unused'".utf8))
        for number in 0..<1500 {
            _ = try driver.engine.compile(Array("return \(number)".utf8))
            try #require(driver.engine.cachedScript(sha: used.sha) != nil)
        }
        #expect(driver.engine.cachedScript(sha: unused.sha) == nil)
        driver.engine.flush()
        let run = driver.engine.start(unused, keys: [], arguments: [], options: ScriptOptions())
        #expect(driver.end(of: run) == .finished(.bulk("unused")))
    }

    @Test func `a library's functions run on any engine, with fresh variables`() throws {
        let code = """
            #!LUA name="counters"
            local count, api = 0, redis
            redis.register_function('Add', function(keys, arguments)
                count = count + arguments[1]
                return {count, redis.call(keys[1])}
            end)
            redis.register_function{function_name = 'late', description = 'd',
                flags = {'no-writes'}, callback = function() api.register_function() end}
            """
        let library = try ScriptEngine().load(library: Array(code.utf8))
        #expect(library.name == "counters")
        #expect(library.functions.map(\.name) == ["Add", "late"])
        #expect(library.functions.map(\.description) == [nil, [100]])
        #expect(library.functions.map(\.flags.names) == [[], ["no-writes"]])
        let driver = Driver()
        let ends = [0, 0, 1].map { index in
            driver.end(
                of: driver.engine.start(
                    library.functions[index], keys: [[107]], arguments: [[50]],
                    options: ScriptOptions()))
        }
        let sum = ScriptStep.finished(.array([.integer(2), .bulk("k")]))
        let refusal =
            "ERR redis.register_function can only be called on FUNCTION LOAD command "
            + "script: late, on @user_function:8."
        #expect(ends == [sum, sum, .finished(.error(refusal))])
    }

    @Test func `a library's body may take tens of milliseconds`() throws {
        let code =
            "#!lua name=a\nfor i = 1, 2e6 do end redis.register_function('f', function() end)"
        #expect(try ScriptEngine().load(library: Array(code.utf8)).functions.count == 1)
    }

    @Test func `long strings that differ in a few bytes do not collide`() throws {
        let body = """
            local function time(head, tail)
                local start, all = os.clock(), {}
                for i = 1, 20000 do all[head .. (100000 + i) .. tail] = i end
                collectgarbage()
                for i = 1, 20000 do assert(all[head .. (100000 + i) .. tail] == i) end
                return os.clock() - start
            end
            local pad = string.rep('x', 300)
            return time(pad, pad) < 50 * time('', '')
            """
        #expect(try Driver().text(body) == Driver().text("return true"))
    }

    @Test func `os has only a clock, and numbers are passed in their shortest form`() throws {
        let body = "return {next(os), next(os, 'clock') or 'none', redis.call('echo', 19.99)}"
        #expect(
            try Driver().result(body) == .array([.bulk("clock"), .bulk("none"), .bulk("19.99")]))
    }

    @Test(arguments: [
        ("", "No functions registered"), ("+", "Error compiling function: user_function:2:"),
        ("while true do end", "FUNCTION LOAD timeout"), ("a = 1", "readonly table"),
        ("math.random()", "variable 'math'"), ("redis.call('ping')", "variable 'call'"),
        ("r()", "wrong number of arguments"), ("r('f')", "only applicable to Lua table"),
        ("r('f', 1)", "second argument to redis.register_function must be a function"),
        ("r('', r)", "at least one character"), ("r('f', r) r('F', r)", "already exists"),
        ("r{callback = 1}", "callback argument given to redis.register_function must be a"),
        ("r{callback = r}", "must get a function name"), ("r{x = 1}", "unknown argument"),
        ("r{flags = {'x'}}", "unknown flag given"), ("r{flags = 1}", "must be a table"),
    ])
    func `a bad library is refused`(body: String, message: String) {
        let code = Array("#!lua name=a\nlocal r = redis.register_function \(body)".utf8)
        let error = #expect(throws: ScriptError.self) { try ScriptEngine().load(library: code) }
        #expect(error?.message.contains(message) == true)
    }
}
