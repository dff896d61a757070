internal import MartletObjects
internal import MartletRESP

/// Commands on the TTLs of hash fields, with the replies and errors of Valkey 9.
enum FieldExpiryCommands {
    static let all: [CommandSpec] = [
        CommandSpec(
            "hexpire", arity: -6, group: .hash, since: "9.0.0",
            flags: [.write, .fast],
            categories: [.write, .hash, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .update])],
            complexity: "O(N) for N fields",
            summary: "Set the TTL of hash fields in seconds",
            fieldOrder: .ofExpire,
            run: .key(expire(.seconds, isAbsolute: false))),
        CommandSpec(
            "hpexpire", arity: -6, group: .hash, since: "9.0.0",
            flags: [.write, .fast],
            categories: [.write, .hash, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .update])],
            complexity: "O(N) for N fields",
            summary: "Set the TTL of hash fields in milliseconds",
            fieldOrder: .ofExpire,
            run: .key(expire(.milliseconds, isAbsolute: false))),
        CommandSpec(
            "hexpireat", arity: -6, group: .hash, since: "9.0.0",
            flags: [.write, .fast],
            categories: [.write, .hash, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .update])],
            complexity: "O(N) for N fields",
            summary: "Make hash fields expire at a Unix time in seconds",
            fieldOrder: .ofExpire,
            run: .key(expire(.seconds, isAbsolute: true))),
        CommandSpec(
            "hpexpireat", arity: -6, group: .hash, since: "9.0.0",
            flags: [.write, .fast],
            categories: [.write, .hash, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .update])],
            complexity: "O(N) for N fields",
            summary: "Make hash fields expire at a Unix time in milliseconds",
            fieldOrder: .ofExpire,
            run: .key(expire(.milliseconds, isAbsolute: true))),
        CommandSpec(
            "httl", arity: -5, group: .hash, since: "9.0.0",
            flags: [.readonly, .fast],
            categories: [.read, .hash, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            complexity: "O(N) for N fields",
            summary: "Get the TTL of hash fields in seconds",
            run: .key(report(.seconds, isAbsolute: false))),
        CommandSpec(
            "hpttl", arity: -5, group: .hash, since: "9.0.0",
            flags: [.readonly, .fast],
            categories: [.read, .hash, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            complexity: "O(N) for N fields",
            summary: "Get the TTL of hash fields in milliseconds",
            run: .key(report(.milliseconds, isAbsolute: false))),
        CommandSpec(
            "hexpiretime", arity: -5, group: .hash, since: "9.0.0",
            flags: [.readonly, .fast],
            categories: [.read, .hash, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            complexity: "O(N) for N fields",
            summary: "Get the Unix time in seconds at which hash fields expire",
            run: .key(report(.seconds, isAbsolute: true))),
        CommandSpec(
            "hpexpiretime", arity: -5, group: .hash, since: "9.0.0",
            flags: [.readonly, .fast],
            categories: [.read, .hash, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            complexity: "O(N) for N fields",
            summary: "Get the Unix time in milliseconds at which hash fields expire",
            run: .key(report(.milliseconds, isAbsolute: true))),
        CommandSpec(
            "hpersist", arity: -5, group: .hash, since: "9.0.0",
            flags: [.write, .fast],
            categories: [.write, .hash, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .update])],
            complexity: "O(N) for N fields",
            summary: "Remove the TTL of hash fields",
            run: .key(persist)),
        CommandSpec(
            "hsetex", arity: -6, group: .hash, since: "9.0.0",
            flags: [.write, .denyoom, .fast],
            categories: [.write, .hash, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .insert])],
            complexity: "O(N) for N fields",
            summary: "Set fields of a hash together with their TTL",
            fieldOrder: .ofSet,
            run: .key(setWithExpiry)),
        CommandSpec(
            "hgetex", arity: -5, group: .hash, since: "9.0.0",
            flags: [.write, .fast],
            categories: [.write, .hash, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .access, .update])],
            complexity: "O(N) for N fields",
            summary: "Get fields of a hash and change their TTL",
            fieldOrder: .ofGet,
            run: .key(getWithExpiry)),
    ]

    private static let noField = Reply.integer(-2)
    private static let noExpiry = Reply.integer(-1)

    /// Replies per field with 0 if the condition fails, 1 if the TTL is set, 2 if it is removed.
    private static func expire(
        _ unit: Expiry.Unit, isAbsolute: Bool
    ) -> CommandImplementation.KeyParser {
        let command = (unit == .seconds ? "h" : "hp") + (isAbsolute ? "expireat" : "expire")
        return { arguments throws(CommandFailure) in
            let end = try arguments.fieldsKeyword(from: 3)
            let condition = try ExpiryCondition(arguments, 3..<end)
            let names = arguments.arguments(from: try arguments.firstField(countAt: end + 1))
            let expiry = Expiry(arguments.integer(2), unit, isAbsolute: isAbsolute)
            return KeyOperation(.readModifyWrite) { input throws(CommandFailure) in
                let timeMs = try expiry.fieldTimeMs(nowMs: input.nowMs, command: command)
                var hash = try HashDraft(input)
                let replies = names.map { name -> Reply in
                    guard let field = hash.field(named: name) else { return noField }
                    guard condition.allows(Int64(timeMs), replacing: field.deadlineMs) else {
                        return .integer(0)
                    }
                    hash.expire(field, atMs: timeMs)
                    return .integer(timeMs > input.ttlClockMs ? 1 : 2)
                }
                return Outcome(.array(replies), hash.mutation)
            }
        }
    }

    private static func report(
        _ unit: Expiry.Unit, isAbsolute: Bool
    ) -> CommandImplementation.KeyParser {
        { arguments throws(CommandFailure) in
            let first = try arguments.firstField(countAt: 3, mismatch: .syntax)
            let names = arguments.arguments(from: first)
            return KeyOperation(
                .read, workload: .constant, traits: isAbsolute ? [] : .readsTimeToLive
            ) { input throws(CommandFailure) in
                var hash = try HashDraft(input)
                let replies = names.map { name -> Reply in
                    guard let field = hash.field(named: name) else { return noField }
                    guard let timeMs = field.deadlineMs else { return noExpiry }
                    let ms = min(timeMs - min(timeMs, isAbsolute ? 0 : input.nowMs), .max / 2)
                    return .integer(Int64(unit == .seconds ? (ms + 500) / 1000 : ms))
                }
                return Outcome(.array(replies))
            }
        }
    }

    private static func persist(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let names = arguments.arguments(from: try arguments.firstField(countAt: 3))
        return KeyOperation(.readModifyWrite) { input throws(CommandFailure) in
            var hash = try HashDraft(input)
            let replies = names.map { name -> Reply in
                guard let field = hash.field(named: name) else { return noField }
                guard field.deadlineMs != nil else { return noExpiry }
                hash.expire(field, atMs: nil)
                return .integer(1)
            }
            return Outcome(.array(replies), hash.mutation)
        }
    }

    private static func getWithExpiry(_ arguments: ArgumentList) throws(CommandFailure)
        -> KeyOperation
    {
        let options = try FieldOptions(arguments, isSet: false)
        let names = arguments.arguments(from: options.firstField)
        var workload = WorkEstimate.readsElements(names.count)
        if options.timeOption != nil { workload.perValueByte *= Operation.storingCost }
        return KeyOperation(
            options.timeOption == nil ? .read : .readModifyWrite, workload: workload
        ) {
            input throws(CommandFailure) in
            var hash = try HashDraft(input)
            let timeMs = try options.expiry?.fieldTimeMs(nowMs: input.nowMs, command: "hgetex")
            let reply = try input.reply(withValuesOf: names) { name in
                let value = hash.value(of: name)
                if options.timeOption != nil, let field = hash.field(named: name) {
                    hash.expire(field, atMs: timeMs)
                }
                return value
            }
            return Outcome(reply, hash.mutation)
        }
    }

    /// Sets all fields and replies 1, or none and replies 0.
    private static func setWithExpiry(_ arguments: ArgumentList) throws(CommandFailure)
        -> KeyOperation
    {
        let options = try FieldOptions(arguments, isSet: true)
        let fields = arguments.fields(from: options.firstField)
        let size = arguments.size(from: options.firstField)
        return KeyOperation(.readModifyWrite, payloadSize: size) { input throws(CommandFailure) in
            var hash = try HashDraft(input)
            if let condition = options.keyCondition, input.exists != (condition == .xx) {
                return Outcome(.integer(0))
            }
            let timeMs = try options.expiry?.fieldTimeMs(nowMs: input.nowMs, command: "hsetex")
            if let condition = options.fieldCondition {
                let mustExist = condition == "fxx"
                guard fields.allSatisfy({ (hash.field(named: $0.name) != nil) == mustExist }) else {
                    return Outcome(.integer(0))
                }
            }
            guard timeMs ?? .max > input.ttlClockMs else {
                for field in fields { _ = hash.remove(field.name) }
                return Outcome(.integer(1), hash.mutation)
            }
            let change: DeadlineChange =
                options.timeOption == .keepTTL ? .keep : timeMs.map { .set($0) } ?? .remove
            let edits = fields.map { HashEdit.set($0.name, value: $0.value, deadline: change) }
            return Outcome(.integer(1), .edit(.hash(edits)))
        }
    }
}
