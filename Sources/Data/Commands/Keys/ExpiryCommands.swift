internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP

/// Commands on the TTL of a key of any type.
enum ExpiryCommands {
    static let all: [CommandSpec] = [
        CommandSpec(
            "expire", arity: -3, group: .generic, since: "1.0.0",
            flags: [.write, .fast],
            categories: [.keyspace, .write, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .update])],
            complexity: "O(1)",
            summary: "Set a key's time to live in seconds",
            run: .key(expire(.seconds, isAbsolute: false))),
        CommandSpec(
            "pexpire", arity: -3, group: .generic, since: "2.6.0",
            flags: [.write, .fast],
            categories: [.keyspace, .write, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .update])],
            complexity: "O(1)",
            summary: "Set a key's time to live in milliseconds",
            run: .key(expire(.milliseconds, isAbsolute: false))),
        CommandSpec(
            "expireat", arity: -3, group: .generic, since: "1.2.0",
            flags: [.write, .fast],
            categories: [.keyspace, .write, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .update])],
            complexity: "O(1)",
            summary: "Set the expiration for a key as a UNIX timestamp",
            run: .key(expire(.seconds, isAbsolute: true))),
        CommandSpec(
            "pexpireat", arity: -3, group: .generic, since: "2.6.0",
            flags: [.write, .fast],
            categories: [.keyspace, .write, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .update])],
            complexity: "O(1)",
            summary: "Set the expiration for a key as a UNIX timestamp specified in milliseconds",
            run: .key(expire(.milliseconds, isAbsolute: true))),
        CommandSpec(
            "ttl", arity: 2, group: .generic, since: "1.0.0",
            flags: [.readonly, .fast],
            categories: [.keyspace, .read, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            tips: ["nondeterministic_output"],
            complexity: "O(1)",
            summary: "Get the time to live for a key in seconds",
            run: .key(timeToLive(.seconds))),
        CommandSpec(
            "pttl", arity: 2, group: .generic, since: "2.6.0",
            flags: [.readonly, .fast],
            categories: [.keyspace, .read, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            tips: ["nondeterministic_output"],
            complexity: "O(1)",
            summary: "Get the time to live for a key in milliseconds",
            run: .key(timeToLive(.milliseconds))),
        CommandSpec(
            "expiretime", arity: 2, group: .generic, since: "7.0.0",
            flags: [.readonly, .fast],
            categories: [.keyspace, .read, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            complexity: "O(1)",
            summary: "Get the expiration Unix timestamp for a key",
            run: .key(expireTime(.seconds))),
        CommandSpec(
            "pexpiretime", arity: 2, group: .generic, since: "7.0.0",
            flags: [.readonly, .fast],
            categories: [.keyspace, .read, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            complexity: "O(1)",
            summary: "Get the expiration Unix timestamp for a key in milliseconds",
            run: .key(expireTime(.milliseconds))),
        CommandSpec(
            "persist", arity: 2, group: .generic, since: "2.2.0",
            flags: [.write, .fast],
            categories: [.keyspace, .write, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .update])],
            complexity: "O(1)",
            summary: "Remove the expiration from a key",
            run: .key(persist)),
    ]

    private static func expire(
        _ unit: Expiry.Unit, isAbsolute: Bool
    ) -> CommandImplementation.KeyParser {
        let name = (unit == .seconds ? "" : "p") + (isAbsolute ? "expireat" : "expire")
        return { arguments throws(CommandFailure) in
            let condition = try ExpiryCondition(arguments, 3..<arguments.argumentCount)
            let expiry = Expiry(arguments.integer(2), unit, isAbsolute: isAbsolute)
            return KeyOperation(.readModifyWrite) { input throws(CommandFailure) in
                expire(atMs: try expiry.timeMs(nowMs: input.nowMs, command: name), condition, input)
            }
        }
    }

    private static func expire(
        atMs whenMs: Int64, _ condition: ExpiryCondition, _ input: EvaluationInput
    ) -> Outcome {
        guard input.exists, condition.allows(whenMs, replacing: input.expiryMs) else {
            return Outcome(.integer(0))
        }
        guard whenMs > Int64(clamping: input.ttlClockMs) else {
            return Outcome(.integer(1), .delete)
        }
        return Outcome(.integer(1), .setDeadline(.set(UInt64(whenMs))))
    }

    private static func timeToLive(_ unit: Expiry.Unit) -> CommandImplementation.KeyParser {
        { _ in
            KeyOperation(.read, workload: .constant, traits: [.noAccess, .readsTimeToLive]) {
                reportExpiry($0, sinceMs: $0.nowMs, unit)
            }
        }
    }

    private static func expireTime(_ unit: Expiry.Unit) -> CommandImplementation.KeyParser {
        { _ in
            KeyOperation(.read, workload: .constant, traits: .noAccess) {
                reportExpiry($0, sinceMs: 0, unit)
            }
        }
    }

    /// Replies -2 if the key does not exist, and -1 if it has no TTL.
    private static func reportExpiry(
        _ input: EvaluationInput, sinceMs: UInt64, _ unit: Expiry.Unit
    ) -> Outcome {
        guard input.exists else { return Outcome(.integer(-2)) }
        guard let expiryMs = input.expiryMs else { return Outcome(.integer(-1)) }
        let ms = expiryMs - min(expiryMs, sinceMs)
        return Outcome(.integer(Int64(clamping: unit == .seconds ? (ms + 500) / 1000 : ms)))
    }

    private static func persist(_: ArgumentList) -> KeyOperation {
        KeyOperation(.readModifyWrite) { input in
            guard input.expiryMs != nil else { return Outcome(.integer(0)) }
            return Outcome(.integer(1), .setDeadline(.remove))
        }
    }
}
