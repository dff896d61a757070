import Testing

@Suite struct SandboxTests {
    @Test(arguments: [
        "a = 1", "redis = 1", "_G = {}", "KEYS = {}", "redis.call = 1", "string.x = 1",
        "cjson.encode = 1", "rawset(_G, 'a', 1)", "rawset(math, 'pi', 1)", "setmetatable(_G, {})",
        "setmetatable(bit, nil)", "table.insert(redis, 1)", "getmetatable(_G).__index = {}",
        "getmetatable(_G).__index.redis = 1", "getmetatable('').__index.rep = 1",
        "select(2, pairs(struct)).x = 1", "rawget(_G, 'table').x = 1", "loadstring('a = 1')()",
        "for _, v in pairs(_G) do if v == coroutine then v.x = 1 end end",
        "coroutine.wrap(function() loadstring('a = 1')() end)()",
    ])
    func `shared tables are read-only`(body: String) throws {
        #expect(try Driver().text(body).contains("Attempt to modify a readonly table"))
    }

    @Test(arguments: [
        "io", "debug", "package", "require", "dofile", "loadfile", "print", "getfenv",
        "setfenv", "newproxy", "module",
    ])
    func `dangerous globals are missing`(name: String) throws {
        #expect(
            try Driver().text("return " + name)
                == "ERR user_script:1: Script attempted to access nonexistent global variable "
                + "'\(name)' script: SHA, on @user_script:1.")
    }

    @Test(arguments: [
        ("error('x')", "ERR user_script:1: x"), ("error()", "ERR nil"),
        ("error({err='MY x'})", "MY x"), ("error({})", "ERR unknown error"),
        ("redis.sha1hex()", "ERR wrong number of arguments"),
        ("redis.setresp(4)", "ERR RESP version must be 2 or 3."),
        ("redis.call({})", "ERR Lua redis lib command arguments must be strings or integers"),
        ("coroutine.yield()", "ERR attempt to yield across metamethod/C-call boundary"),
    ])
    func `an error names the script and the line`(body: String, message: String) throws {
        #expect(try Driver().text(body) == message + " script: SHA, on @user_script:1.")
    }

    @Test func `only text can be loaded`() throws {
        let driver = Driver()
        #expect(try driver.text("return loadstring('return 1')()") == "1")
        #expect(try driver.text("return (loadstring(string.dump(function() end)))") == "nil")
        let load = "return load(function() return table.remove(t) end)"
        #expect(try driver.text("local t = {' 2', 'return'} \(load)()") == "2")
        #expect(try driver.text("local t = {string.dump(function() end)} \(load)") == "nil")
    }
}
