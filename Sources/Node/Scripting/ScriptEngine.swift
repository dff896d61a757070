internal import MartletCLua
internal import MartletRESP
public import MartletScriptInterface

/// Compiles Lua scripts and libraries, and starts runs of them.
///
/// Each run in progress has a Lua state, a heap and a C stack to itself, so runs can be interleaved
/// freely. A timer signal (`SIGURG`) suspends a run at the end of its time slice. The signal can
/// also arrive up to one slice after a run, and interrupt a system call of the same thread.
///
/// Confined to one thread.
public final class ScriptEngine: ScriptInterpreter {
    /// `compile` and `load` get a number of half-millisecond slices.
    /// Counting slices instead of time keeps a busy machine from refusing valid code.
    private static let compileSlicesMax = 40
    private static let registerSlicesMax = 1000
    private static let registerSlicesPerCall = 4

    private let pool = MachinePool()
    private var cache = ScriptCache()

    public init() {}

    public static func sha1Hex(_ bytes: [UInt8]) -> String {
        unsafe String(unsafeUninitializedCapacity: 40) { digits in
            unsafe martlet_lua_sha1_hex(bytes, bytes.count, digits.baseAddress)
            return 40
        }
    }

    public func sha(of body: [UInt8]) -> String { Self.sha1Hex(body) }

    /// The bytes that idle Lua states hold.
    public var idleFootprint: Int { pool.footprint }

    /// A recently compiled script, by its SHA-1 in lowercase.
    public func cachedScript(sha: String) -> Script? { cache.script(sha: sha) }

    /// Empties the caches. Scripts, libraries and runs that the caller holds stay valid.
    public func flush() {
        cache = ScriptCache()
        pool.removeAll()
    }

    public func compile(_ body: [UInt8]) throws(ScriptError) -> Script {
        let sha = Self.sha1Hex(body)
        if let script = cache.script(sha: sha) { return script }
        let hasShebang = Shebang.isPresent(in: body)
        var (flags, source) = (ScriptFlags(), body[...])
        if hasShebang {
            guard let line = Shebang(body) else { throw ScriptError("ERR Invalid script shebang") }
            (flags, source) = (try line.scriptFlags(), line.rest)
        }
        let chunk = ScriptChunk(key: sha, source: source, isLibrary: false)
        guard try Self.advance(start(.compile, chunk), slices: Self.compileSlicesMax) != nil else {
            throw ScriptError("ERR Error compiling script (new function): the script is too large")
        }
        let script = Script(
            sha: sha, body: body, flags: flags, hasShebang: hasShebang, chunk: chunk)
        cache.insert(script)
        return script
    }

    public func chunk(ofLibrary code: [UInt8]) throws(ScriptError) -> ScriptChunk {
        ScriptChunk(
            key: "library " + Self.sha1Hex(code), source: try Self.shebang(ofLibrary: code).rest,
            isLibrary: true)
    }

    private static func shebang(ofLibrary code: [UInt8]) throws(ScriptError) -> Shebang {
        guard Shebang.isPresent(in: code) else { throw ScriptError("ERR Missing library metadata") }
        guard let line = Shebang(code) else { throw ScriptError("ERR Invalid library metadata") }
        return line
    }

    /// The engine does not keep the library.
    public func load(library code: [UInt8], options: ScriptOptions) throws(ScriptError)
        -> LibraryLoad
    {
        let name = try Self.shebang(ofLibrary: code).libraryName()
        let chunk = try chunk(ofLibrary: code)
        let run = start(.register, chunk, options: options)
        var slicesLeft = Self.registerSlicesMax
        return { () throws(ScriptError) in
            guard slicesLeft > 0 else {
                throw ScriptError("ERR Error registering functions: ERR FUNCTION LOAD timeout")
            }
            slicesLeft -= Self.registerSlicesPerCall
            guard let registered = try Self.advance(run, slices: Self.registerSlicesPerCall) else {
                return nil
            }
            guard case .array(let entries) = registered, !entries.isEmpty else {
                throw ScriptError("ERR No functions registered")
            }
            let functions = entries.compactMap { Self.function(describedBy: $0, in: chunk) }
            return Library(name: name, code: code, functions: functions)
        }
    }

    /// Nothing runs before the first `resume`.
    public func start(
        _ script: Script, keys: [[UInt8]], arguments: [[UInt8]], options: ScriptOptions
    ) -> any ScriptCoroutine {
        let machine = pool.take()
        machine?.start(
            .script, script.chunk, name: script.sha, keys: keys,
            arguments: arguments, options: options)
        return ScriptRun(machine: machine, pool: pool)
    }

    /// Nothing runs before the first `resume`. Each run gets fresh local variables of the library.
    public func start(
        _ function: Library.Function, keys: [[UInt8]], arguments: [[UInt8]], options: ScriptOptions
    ) -> any ScriptCoroutine {
        let machine = pool.take()
        machine?.start(
            .function, function.chunk, name: function.name, keys: keys,
            arguments: arguments, options: options)
        return ScriptRun(machine: machine, pool: pool)
    }

    private func start(
        _ kind: martlet_lua_job_kind, _ chunk: ScriptChunk, options: ScriptOptions = ScriptOptions()
    ) -> ScriptRun {
        let machine = pool.take()
        machine?.start(kind, chunk, name: "", keys: [], arguments: [], options: options)
        return ScriptRun(machine: machine, pool: pool)
    }

    /// Runs a job that makes no requests. Returns nil if it has not ended.
    private static func advance(_ run: ScriptRun, slices: Int) throws(ScriptError) -> Reply? {
        for _ in 0..<slices {
            switch run.resume(with: nil) {
            case .finished(let result), .aborted(let result):
                if case .error(let message) = result { throw ScriptError(message) }
                return result
            case .yielded, .log, .call, .checkPermission: continue
            }
        }
        return nil
    }

    private static func function(describedBy entry: Reply, in chunk: ScriptChunk) -> Library
        .Function?
    {
        guard case .array(let fields) = entry, case .bulk(let name) = fields[0],
            case .integer(let flags) = fields[1]
        else { return nil }
        let description: [UInt8]? = if case .bulk(let text) = fields.last { text } else { nil }
        return Library.Function(
            name: String(decoding: name, as: UTF8.self), description: description,
            flags: ScriptFlags(rawValue: UInt8(flags)), chunk: chunk)
    }
}
