internal import MartletClient
internal import MartletEssentials
internal import MartletObjects
internal import MartletRDB

/// Keeps keys and hash fields from expiring while an AOF is replayed, as Redis does when it loads.
///
/// An expiry time in the log may have passed, although a later command extends it or writes to the
/// key. So all expiry times are sent shifted into the far future, and shifted back at the end.
struct DeferredExpiry {
    /// About 630 years, in whole seconds: beyond any ordinary expiry time, and well within what
    /// commands accept.
    private static let shiftMs: UInt64 = 20_000_000_000_000
    private static let keysPerBatch = 500
    /// These are read whole.
    private static let hashesPerBatch = 32

    /// The keys that may have a shifted expiry time, and those that may have fields with one.
    private var keys: Set<[UInt8]> = []
    private var hashes: Set<[UInt8]> = []

    var isEmpty: Bool { keys.isEmpty && hashes.isEmpty }

    fileprivate static func shifted(_ deadlineMs: UInt64) -> UInt64 {
        min(max(deadlineMs, 1), UInt64(Int64.max) - shiftMs) + shiftMs
    }

    mutating func shift(_ deadlineMs: UInt64, of key: [UInt8]) -> UInt64 {
        keys.insert(key)
        return Self.shifted(deadlineMs)
    }

    /// `key` may have got the value of the key `source` of another database.
    mutating func note(_ key: [UInt8], copiedFrom source: [UInt8], in other: DeferredExpiry) {
        if other.keys.contains(source) { keys.insert(key) }
        if other.hashes.contains(source) { hashes.insert(key) }
    }

    mutating func shiftFields(of value: Value, key: [UInt8]) -> Value {
        guard value.hasFieldExpiry, case .hash(var fields) = value else { return value }
        hashes.insert(key)
        for index in fields.indices {
            fields[index].deadlineMs = fields[index].deadlineMs.map(Self.shifted)
        }
        return .hash(fields)
    }

    /// Redis logs expiry times as absolute ones. Relative ones count from the replay, as in Redis.
    mutating func shift(_ command: inout AOFCommand, valueSizeMax: Int) {
        guard command.arguments.count >= 2 else { return }
        let key = command.arguments[1]
        switch command.name {
        case "pexpireat", "expireat":
            if command.shiftTime(at: 2, inSeconds: command.name == "expireat") { keys.insert(key) }
        case "hpexpireat", "hexpireat":
            if command.shiftTime(at: 2, inSeconds: command.name == "hexpireat") {
                hashes.insert(key)
            }
        case "set": if command.shiftOption(from: 3) { keys.insert(key) }
        case "getex": if command.shiftOption(from: 2) { keys.insert(key) }
        case "hsetex", "hgetex": if command.shiftOption(from: 2) { hashes.insert(key) }
        case "restore", "restore-asking": shift(restore: &command, valueSizeMax: valueSizeMax)
        case "rename", "renamenx", "copy":
            guard command.arguments.count >= 3 else { return }
            if keys.contains(key) { keys.insert(command.arguments[2]) }
            if hashes.contains(key) { hashes.insert(command.arguments[2]) }
        case "del", "unlink":
            keys.subtract(command.arguments.dropFirst())
            hashes.subtract(command.arguments.dropFirst())
        default: break
        }
    }

    private mutating func shift(restore command: inout AOFCommand, valueSizeMax: Int) {
        guard command.arguments.count >= 4 else { return }
        let key = command.arguments[1]
        let options = command.arguments.indices.dropFirst(4).map(command.keyword(at:))
        if options.contains("absttl"), command.integer(at: 2) != 0,
            command.shiftTime(at: 2, inSeconds: false)
        {
            keys.insert(key)
        }
        // The server reports a payload that cannot be decoded.
        if let value = try? DumpPayload.decode(command.arguments[3], sizeMax: valueSizeMax),
            value.hasFieldExpiry
        {
            command.arguments[3] = DumpPayload.encode(shiftFields(of: value, key: key))
        }
    }

    /// Sets the real expiry times, which removes what has expired.
    func finish(with client: Martlet) async throws {
        try await Self.update(keys, reading: "PEXPIRETIME", Self.keysPerBatch, client) {
            key, response in
            guard case .integer(let time) = response, time > Self.shiftMs else { return [] }
            return [["PEXPIREAT", key, String(UInt64(time) - Self.shiftMs)]]
        }
        try await Self.update(hashes, reading: "DUMP", Self.hashesPerBatch, client) {
            key, response in
            guard case .bytes(let payload) = response,
                case .hash(let fields) = try DumpPayload.decode(payload, sizeMax: .max)
            else { return [] }
            let shifted = fields.filter { $0.deadlineMs ?? 0 > Self.shiftMs }
            return shifted.map { field in
                let time = String((field.deadlineMs ?? 0) - Self.shiftMs)
                return ["HPEXPIREAT", key, time, "FIELDS", "1", field.name]
            }
        }
    }

    /// Reads each key with `read`, and sends the commands that `writes` makes of the response.
    private static func update(
        _ keys: Set<[UInt8]>, reading read: String, _ batchCount: Int, _ client: Martlet,
        writes: (Key, Response) throws -> [[any StoredValue]]
    ) async throws {
        var rest = keys.map { Key($0) }[...]
        while case let batch = rest.prefix(batchCount), !batch.isEmpty {
            rest = rest.dropFirst(batchCount)
            var (reads, updates) = (Pipeline(), Pipeline())
            for key in batch { try reads.command(words: [read, key], on: key, isRead: true) }
            for (key, response) in zip(batch, try await client.insist(on: reads)) {
                for words in try writes(key, response) {
                    try updates.command(words: words, on: key)
                    guard updates.count >= keysPerBatch else { continue }
                    _ = try await client.insist(on: updates)
                    updates = Pipeline()
                }
            }
            _ = try await client.insist(on: updates)
        }
    }
}

extension AOFCommand {
    /// Shifts the time at `index`. Returns false if there is none.
    fileprivate mutating func shiftTime(at index: Int, inSeconds: Bool) -> Bool {
        guard let time = integer(at: index), time >= 0, !inSeconds || time < .max / 1000 else {
            return false
        }
        let shiftedMs = DeferredExpiry.shifted(UInt64(time) * (inSeconds ? 1000 : 1))
        arguments[index] = [UInt8](decimal: Int64(shiftedMs / (inSeconds ? 1000 : 1)))
        return true
    }

    /// Shifts the time of a `PXAT` or `EXAT` option. Returns false if there is none.
    fileprivate mutating func shiftOption(from start: Int) -> Bool {
        let options = arguments.indices.dropFirst(start).prefix { keyword(at: $0) != "fields" }
        guard let index = options.first(where: { ["pxat", "exat"].contains(keyword(at: $0)) })
        else { return false }
        return shiftTime(at: index + 1, inSeconds: keyword(at: index) == "exat")
    }
}
