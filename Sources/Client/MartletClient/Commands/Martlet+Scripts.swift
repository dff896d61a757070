internal import MartletRESP

// Lua scripts and functions.

extension Martlet {
    /// Runs a script atomically. It sends the SHA-1, and the source only if no node has the script.
    ///
    ///     let release = LuaScript("if redis.call('GET', KEYS[1]) == ARGV[1] then … end")
    ///     try await client.eval(release, keys: ["lock"], arguments: [owner])
    ///
    /// If the script itself raises or returns an error, its earlier writes stay, whatever the
    /// error's `outcome` says. Scripts take neither quorums nor an idempotency token.
    @discardableResult
    public func eval(
        _ script: LuaScript, keys: [Key] = [], arguments: [any StoredValue] = []
    ) async throws -> Response {
        do {
            return try await run(
                .call("EVALSHA", script.sha, keys, arguments, isReadOnly: script.isReadOnly))
        } catch let error as ClientError where error.code == .noScript {
            return try await run(.eval(script, keys: keys, arguments: arguments))
        }
    }

    /// Stores a script on all nodes, so that it is known after restarts too.
    public func scriptLoad(_ script: LuaScript) async throws {
        _ = try await write(["SCRIPT", "LOAD", script.source])
    }

    /// Whether any node has the script.
    public func scriptExists(_ script: LuaScript) async throws -> Bool {
        try await Response(read(["SCRIPT", "EXISTS", script.sha])).parts(1)[0].flag()
    }

    /// Deletes all scripts.
    public func scriptFlush() async throws { _ = try await write(["SCRIPT", "FLUSH"]) }

    /// Aborts all long-running scripts, and discards their writes. Returns whether there was one.
    @discardableResult
    public func scriptKill() async throws -> Bool { try await kill("SCRIPT") }

    /// Calls a function atomically. What ``eval(_:keys:arguments:)`` says about errors applies.
    ///
    /// - Parameter isReadOnly: requires a function with the flag `no-writes`, and sends the call
    ///   again when a reply does not come.
    @discardableResult
    public func fcall(
        _ function: String, keys: [Key] = [], arguments: [any StoredValue] = [],
        isReadOnly: Bool = false
    ) async throws -> Response {
        try await run(.fcall(function, keys: keys, arguments: arguments, isReadOnly: isReadOnly))
    }

    /// Stores a library on all nodes, and returns its name.
    @discardableResult
    public func functionLoad(_ code: String, replacing: Bool = false) async throws -> String {
        try await write(["FUNCTION", "LOAD"] + (replacing ? ["REPLACE", code] : [code]))
            .existingValue(String.self)
    }

    public func functionDelete(library: String) async throws {
        _ = try await write(["FUNCTION", "DELETE", library])
    }

    /// Deletes all libraries.
    public func functionFlush() async throws { _ = try await write(["FUNCTION", "FLUSH"]) }

    /// The libraries whose names match a glob-style pattern.
    public func functionList(matching pattern: String = "*") async throws -> [FunctionLibrary] {
        let reply = try await read(["FUNCTION", "LIST", "LIBRARYNAME", pattern, "WITHCODE"])
        return try Response(reply).list { library in
            guard let name = library["library_name"]?.text,
                let code = library["library_code"]?.text,
                let functions = library["functions"]?.items
            else { throw ClientError.unexpected("a malformed library") }
            return FunctionLibrary(
                name: name, functions: functions.compactMap { $0["name"]?.text }, code: code)
        }
    }

    /// All libraries, in Redis' format.
    public func functionDump() async throws -> [UInt8] {
        try await read(["FUNCTION", "DUMP"]).existingValue([UInt8].self)
    }

    /// Loads the libraries of a dump. Unless `replacing` is true, it fails if one of them exists.
    public func functionRestore(_ dump: [UInt8], replacing: Bool = false) async throws {
        _ = try await write(["FUNCTION", "RESTORE", dump, replacing ? "REPLACE" : "APPEND"])
    }

    /// Like ``scriptKill()``, for functions.
    @discardableResult
    public func functionKill() async throws -> Bool { try await kill("FUNCTION") }

    private func kill(_ container: String) async throws -> Bool {
        do {
            _ = try await write([container, "KILL"])
            return true
        } catch  where error.code.rawValue == "NOTBUSY" {
            return false
        }
    }
}

extension Pipeline.Operation where Value == Response {
    /// Sends the source, because a pipeline cannot retry one of its commands.
    public static func eval(
        _ script: LuaScript, keys: [Key] = [], arguments: [any StoredValue] = []
    ) -> Self {
        call("EVAL", script.source, keys, arguments, isReadOnly: script.isReadOnly)
    }

    public static func fcall(
        _ function: String, keys: [Key] = [], arguments: [any StoredValue] = [],
        isReadOnly: Bool = false
    ) -> Self {
        call("FCALL", function, keys, arguments, isReadOnly: isReadOnly)
    }

    fileprivate static func call(
        _ name: String, _ subject: String, _ keys: [Key], _ arguments: [any StoredValue],
        isReadOnly: Bool
    ) -> Self {
        let head: [any StoredValue] = [isReadOnly ? name + "_RO" : name, subject, keys.count]
        return Self(head + keys + arguments, on: keys.first, isRead: isReadOnly) { $0 }
    }
}
