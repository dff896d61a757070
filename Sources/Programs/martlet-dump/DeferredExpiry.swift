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
    private static let hashesInFlightMax = 32

    /// The keys that may have a shifted expiry time, and those that may have fields with one.
    private var keys: Set<[UInt8]> = []
    private var hashes: Set<[UInt8]> = []

    var isEmpty: Bool { keys.isEmpty && hashes.isEmpty }

    static func shifted(_ deadlineMs: UInt64) -> UInt64 {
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

    mutating func noteShiftedFields(of key: [UInt8]) { hashes.insert(key) }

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
        var rest = keys.map { Key($0) }[...]
        while case let batch = rest.prefix(Self.keysPerBatch), !batch.isEmpty {
            rest = rest.dropFirst(batch.count)
            var (reads, updates) = (Pipeline(), Pipeline())
            for key in batch {
                try reads.command(words: ["PEXPIRETIME", key], on: key, isRead: true)
            }
            for (key, response) in zip(batch, try await client.insist(on: reads)) {
                guard case let time = try response.unsigned, time > Self.shiftMs else { continue }
                try updates.command(
                    words: ["PEXPIREAT", key, String(time - Self.shiftMs)], on: key)
            }
            _ = try await client.insist(on: updates)
        }
        try await withThrowingTaskGroup(of: Void.self) { group in
            for (index, key) in hashes.enumerated() {
                if index >= Self.hashesInFlightMax { try await group.next() }
                group.addTask { try await Self.finishFields(of: Key(key), with: client) }
            }
            try await group.waitForAll()
        }
    }

    private static func finishFields(of key: Key, with client: Martlet) async throws {
        do {
            try await CollectionReader(client: client, key: key).scanFields { fields in
                var updates = Pipeline()
                for field in fields {
                    guard let time = field.deadlineMs, time > shiftMs else { continue }
                    try updates.command(
                        words: [
                            "HPEXPIREAT", key, String(time - shiftMs), "FIELDS", 1, field.name,
                        ],
                        on: key)
                }
                _ = try await client.insist(on: updates)
            }
        } catch let error as ClientError where error.code.rawValue == "WRONGTYPE" {
            // A later command has replaced the hash.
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
