internal import MartletCLua
internal import MartletEssentials
internal import MartletScriptInterface

/// A Lua state with its own heap and C stack, which runs one job at a time.
@safe final class Machine {
    private static let redisVersionNumber = Release.redisVersion.split(separator: ".")
        .reduce(0) { $0 << 8 | (Int32($1) ?? 0) }

    private let handle: OpaquePointer
    /// The slot of each chunk that the machine has seen, and whether it is compiled there.
    private var slots: [String: (number: Int32, isFilled: Bool)] = [:]

    /// Returns nil if the system has no memory for it.
    init?() {
        guard let handle = unsafe martlet_lua_create(Release.redisVersion, Self.redisVersionNumber)
        else { return nil }
        unsafe self.handle = handle
    }

    deinit { unsafe martlet_lua_destroy(handle) }

    /// An estimate of the bytes that it holds. A slot takes about 128.
    var footprint: Int { unsafe martlet_lua_footprint(handle) + slots.count * 128 }

    var usesRESP3: Bool { unsafe martlet_lua_protocol(handle) == 3 }

    func start(
        _ kind: martlet_lua_job_kind, _ chunk: ScriptChunk, name: String, keys: [[UInt8]],
        arguments: [[UInt8]], options: ScriptOptions
    ) {
        let slot = slots[chunk.key] ?? (Int32(slots.count + 1), false)
        if !slot.isFilled {
            slots[chunk.key] = slot
            // Any other job's chunk is known to compile.
            if kind != .compile { slots[chunk.key]?.isFilled = true }
        }
        let job = martlet_lua_job(
            kind: kind, is_library: chunk.isLibrary, slot: slot.number, key_count: keys.count,
            argument_count: arguments.count, seed: options.seed,
            memory_bytes_max: max(0, options.memoryBytesMax),
            reply_bytes_max: max(0, options.replyBytesMax))
        unsafe martlet_lua_start(handle, job)
        addInput(slot.isFilled ? [] : Array(chunk.source))
        unsafe martlet_lua_add_input(handle, name, name.utf8.count)
        for key in keys { addInput(key) }
        for argument in arguments { addInput(argument) }
    }

    func addInput(_ bytes: [UInt8]) { unsafe martlet_lua_add_input(handle, bytes, bytes.count) }

    func resume() -> martlet_lua_step { unsafe martlet_lua_resume(handle) }

    /// Takes the next token of the output. Only the tags of strings have bytes.
    func nextToken() -> (tag: martlet_lua_tag, value: Int64, bytes: [UInt8]) {
        let token = unsafe martlet_lua_next_token(handle)
        let (tag, value) = unsafe (token.tag, token.value)
        switch tag {
        case .bulk, .simple, .error,
            .big_number, .verbatim:
            let bytes = unsafe Array(UnsafeBufferPointer(start: token.bytes, count: Int(value)))
            return (tag, value, bytes)
        case .null, .boolean, .integer,
            .double, .array, .map,
            .set:
            return (tag, value, [])
        }
    }
}
