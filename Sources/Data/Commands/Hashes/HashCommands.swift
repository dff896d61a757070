internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP

/// Commands on hashes.
enum HashCommands {
    static let all = own + FieldExpiryCommands.all

    private static let own: [CommandSpec] = [
        CommandSpec(
            "hset", arity: -4, group: .hash, since: "2.0.0",
            flags: [.write, .denyoom, .fast],
            categories: [.write, .hash, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .update])],
            complexity: "O(N) for N fields",
            summary: "Set fields of a hash",
            run: .key(set("hset") { .integer(Int64($0)) })),
        CommandSpec(
            "hmset", arity: -4, group: .hash, since: "2.0.0",
            flags: [.write, .denyoom, .fast],
            categories: [.write, .hash, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .update])],
            complexity: "O(N) for N fields",
            summary: "Set fields of a hash and reply OK",
            deprecation: Deprecation(
                since: "4.0.0", replacement: "`HSET` with multiple field-value pairs"),
            run: .key(set("hmset") { _ in .ok })),
        CommandSpec(
            "hsetnx", arity: 4, group: .hash, since: "2.0.0",
            flags: [.write, .denyoom, .fast],
            categories: [.write, .hash, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .insert])],
            complexity: "O(1)",
            summary: "Set a field of a hash unless it exists",
            run: .key(setIfAbsent)),
        CommandSpec(
            "hget", arity: 3, group: .hash, since: "2.0.0",
            flags: [.readonly, .fast],
            categories: [.read, .hash, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            complexity: "O(1)",
            summary: "Get one field of a hash",
            run: .key(inspect { $0.map { .bulk($0.value) } ?? .null })),
        CommandSpec(
            "hmget", arity: -3, group: .hash, since: "2.0.0",
            flags: [.readonly, .fast],
            categories: [.read, .hash, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            complexity: "O(N) for N fields",
            summary: "Get several fields of a hash",
            run: .key(getMany)),
        CommandSpec(
            "hexists", arity: 3, group: .hash, since: "2.0.0",
            flags: [.readonly, .fast],
            categories: [.read, .hash, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly])],
            complexity: "O(1)",
            summary: "Check whether a hash has a field",
            run: .key(contains)),
        CommandSpec(
            "hstrlen", arity: 3, group: .hash, since: "3.2.0",
            flags: [.readonly, .fast],
            categories: [.read, .hash, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly])],
            complexity: "O(1)",
            summary: "Get the size in bytes of a field's value",
            run: .key(inspect { .integer(Int64($0?.value.count ?? 0)) })),
        CommandSpec(
            "hlen", arity: 2, group: .hash, since: "2.0.0",
            flags: [.readonly, .fast],
            categories: [.read, .hash, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly])],
            complexity: "O(1)",
            summary: "Count the fields of a hash",
            run: .key(length)),
        CommandSpec(
            "hdel", arity: -3, group: .hash, since: "2.0.0",
            flags: [.write, .fast],
            categories: [.write, .hash, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .delete])],
            complexity: "O(N) for N fields",
            summary: "Remove fields from a hash",
            run: .key(remove)),
        CommandSpec(
            "hgetdel", arity: -5, group: .hash, since: "9.1.0",
            flags: [.write, .fast],
            categories: [.write, .hash, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .access, .delete])],
            complexity: "O(N) for N fields",
            summary: "Get fields of a hash and remove them",
            run: .key(getAndRemove)),
        CommandSpec(
            "hgetall", arity: 2, group: .hash, since: "2.0.0",
            flags: [.readonly],
            categories: [.read, .hash, .slow],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            tips: ["nondeterministic_output_order"],
            complexity: "O(N) for a hash of N fields",
            summary: "List the fields of a hash with their values",
            run: .key(list { .map($0.flatMap(\.pair)) })),
        CommandSpec(
            "hkeys", arity: 2, group: .hash, since: "2.0.0",
            flags: [.readonly],
            categories: [.read, .hash, .slow],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            tips: ["nondeterministic_output_order"],
            complexity: "O(N) for a hash of N fields",
            summary: "List the field names of a hash",
            run: .key(list { .array($0.map { .bulk($0.name) }) })),
        CommandSpec(
            "hvals", arity: 2, group: .hash, since: "2.0.0",
            flags: [.readonly],
            categories: [.read, .hash, .slow],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            tips: ["nondeterministic_output_order"],
            complexity: "O(N) for a hash of N fields",
            summary: "List the values of a hash",
            run: .key(list { .array($0.map { .bulk($0.value) }) })),
        CommandSpec(
            "hincrby", arity: 4, group: .hash, since: "2.0.0",
            flags: [.write, .denyoom, .fast],
            categories: [.write, .hash, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .access, .update])],
            complexity: "O(1)",
            summary: "Add an integer to a field of a hash",
            run: .key(incrementBy)),
        CommandSpec(
            "hincrbyfloat", arity: 4, group: .hash, since: "2.6.0",
            flags: [.write, .denyoom, .fast],
            categories: [.write, .hash, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .access, .update])],
            complexity: "O(1)",
            summary: "Add a decimal number to a field of a hash",
            run: .key(incrementByFloat)),
        CommandSpec(
            "hrandfield", arity: -2, group: .hash, since: "6.2.0",
            flags: [.readonly],
            categories: [.read, .hash, .slow],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            tips: ["nondeterministic_output"],
            complexity: "O(N) for N fields in the reply",
            summary: "Pick fields of a hash at random",
            run: .key(randomFields)),
        CommandSpec(
            "hscan", arity: -3, group: .hash, since: "2.8.0",
            flags: [.readonly],
            categories: [.read, .hash, .slow],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            tips: ["nondeterministic_output"],
            complexity: "O(N) for N fields in the page",
            summary: "Get the next page of a hash's fields",
            run: .key(scan)),
    ]

    // MARK: Reads

    /// A command that replies with something about one field.
    private static func inspect(
        _ reply: @escaping @Sendable (HashField?) -> Reply
    ) -> CommandImplementation.KeyParser {
        { arguments in
            let name = arguments.argument(2)
            return KeyOperation(.read, workload: .readsElements(1)) {
                input throws(CommandFailure) in
                Outcome(reply(try input.hash()?.field(named: name)))
            }
        }
    }

    /// A command that replies with something about all fields.
    private static func list(
        _ reply: @escaping @Sendable ([HashField]) -> Reply
    ) -> CommandImplementation.KeyParser {
        { _ in
            KeyOperation(.read) { input throws(CommandFailure) in
                let hash = try input.hash() ?? .empty
                try input.checkReply(elements: hash.count)
                return Outcome(reply(hash.allFields()))
            }.streaming { input in
                try input.hash().map { ReplyElements(count: $0.count, scan: $0.scan, reply: reply) }
            }
        }
    }

    private static func contains(_ arguments: ArgumentList) -> KeyOperation {
        let name = arguments.argument(2)
        return KeyOperation(.read, workload: .constant) { input throws(CommandFailure) in
            Outcome(.integer(try input.hash()?.contains(name) == true ? 1 : 0))
        }
    }

    private static func length(_: ArgumentList) -> KeyOperation {
        KeyOperation(.read, workload: .constant) { input throws(CommandFailure) in
            Outcome(.integer(Int64(try input.hash()?.count ?? 0)))
        }
    }

    private static func getMany(_ arguments: ArgumentList) -> KeyOperation {
        let names = arguments.arguments(from: 2)
        return KeyOperation(.read, workload: .readsElements(names.count)) {
            input throws(CommandFailure) in
            var hash = try HashDraft(input)
            return Outcome(try input.reply(withValuesOf: names) { hash.value(of: $0) })
        }
    }

    private static func randomFields(_ arguments: ArgumentList) throws(CommandFailure)
        -> KeyOperation
    {
        guard let picks = try RandomPicks(arguments, option: "withvalues") else {
            return KeyOperation(.read) { input throws(CommandFailure) in
                let hash = try input.hash() ?? .empty
                let index = RandomPicks.index(below: hash.count, seed: input.seed)
                return Outcome(index.map { .bulk(hash.name(at: $0)) } ?? .null)
            }
        }
        return KeyOperation(.read, workload: picks.workload) { input throws(CommandFailure) in
            let hash = try input.hash()?.indexed ?? .empty
            guard picks.hasOption else {
                let names = try picks.elements(
                    size: hash.count, input, at: hash.name(at:), bytes: \.count)
                return Outcome(.array(names.map { .bulk($0) }))
            }
            let fields = try picks.elements(size: hash.count, input, at: hash.field(at:)) {
                $0.name.count + $0.value.count
            }
            return Outcome(.pairs(fields.flatMap(\.pair)))
        }
    }

    private static func scan(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let scan = try ElementScan(arguments, allowsNoValues: true)
        return KeyOperation(.read) { input throws(CommandFailure) in
            let hash = try input.hash() ?? .empty
            let reply = try scan.reply(size: hash.count, page: hash.scan, name: \.name) {
                scan.omitsValues ? [.bulk($0.name)] : $0.pair
            }
            return Outcome(reply)
        }
    }

    // MARK: Writes

    /// - Parameter reply: takes the number of new fields.
    private static func set(
        _ command: String, reply: @escaping @Sendable (Int) -> Reply
    ) -> CommandImplementation.KeyParser {
        { arguments throws(CommandFailure) in
            guard arguments.argumentCount.isMultiple(of: 2) else {
                throw CommandFailure("ERR wrong number of arguments for '\(command)' command")
            }
            let fields = arguments.fields(from: 2)
            return KeyOperation(.readModifyWrite, payloadSize: arguments.size(from: 2)) {
                input throws(CommandFailure) in
                let hash = try input.hash() ?? .empty
                let added = Set(fields.lazy.map(\.name).filter { !hash.contains($0) })
                let edits = fields.map { HashEdit.set($0.name, value: $0.value, deadline: .remove) }
                return Outcome(reply(added.count), .edit(.hash(edits)))
            }
        }
    }

    private static func setIfAbsent(_ arguments: ArgumentList) -> KeyOperation {
        let (name, value) = (arguments.argument(2), arguments.argument(3))
        return KeyOperation(.readModifyWrite, payloadSize: arguments.size(from: 2)) {
            input throws(CommandFailure) in
            guard try input.hash()?.contains(name) != true else { return Outcome(.integer(0)) }
            return Outcome(.integer(1), .edit(.hash([.set(name, value: value, deadline: .remove)])))
        }
    }

    private static func remove(_ arguments: ArgumentList) -> KeyOperation {
        let names = arguments.arguments(from: 2)
        return KeyOperation(.readModifyWrite) { input throws(CommandFailure) in
            var hash = try HashDraft(input)
            let count = names.count { hash.remove($0) }
            return Outcome(.integer(Int64(count)), hash.mutation)
        }
    }

    private static func getAndRemove(_ arguments: ArgumentList) throws(CommandFailure)
        -> KeyOperation
    {
        let names = arguments.arguments(from: try arguments.firstField(countAt: 3))
        return KeyOperation(.readModifyWrite) { input throws(CommandFailure) in
            var hash = try HashDraft(input)
            let reply = try input.reply(withValuesOf: names) { name in
                defer { _ = hash.remove(name) }
                return hash.value(of: name)
            }
            return Outcome(reply, hash.mutation)
        }
    }

    private static func incrementBy(_ arguments: ArgumentList) throws(CommandFailure)
        -> KeyOperation
    {
        let (name, amount) = (arguments.argument(2), try arguments.requiredInteger(3))
        return KeyOperation(.readModifyWrite, payloadSize: name.count) {
            input throws(CommandFailure) in
            var value: Int64 = 0
            if let field = try input.hash()?.field(named: name) {
                guard let parsed = Int64(decimal: field.value) else {
                    throw CommandFailure("ERR hash value is not an integer")
                }
                value = parsed
            }
            let (sum, overflow) = value.addingReportingOverflow(amount)
            guard !overflow else {
                throw CommandFailure("ERR increment or decrement would overflow")
            }
            let edit = HashEdit.increment(name, by: .integer(amount), result: [UInt8](decimal: sum))
            return Outcome(.integer(sum), .edit(.hash([edit])))
        }
    }

    private static func incrementByFloat(_ arguments: ArgumentList) throws(CommandFailure)
        -> KeyOperation
    {
        let (name, text) = (arguments.argument(2), arguments.argument(3))
        let amount = try FixedDecimal.read(text)
        // Of the numbers that cannot be held, only an infinity is spelled without digits.
        if amount == nil, !text.contains(where: { $0 &- UInt8(ascii: "0") < 10 }) {
            throw CommandFailure("ERR value is NaN or Infinity")
        }
        return KeyOperation(.readModifyWrite, payloadSize: name.count) {
            input throws(CommandFailure) in
            let value = try decimal(in: input.hash()?.field(named: name))
            guard let amount, let sum = value?.adding(amount) else { throw .notFinite }
            let edit = HashEdit.increment(name, by: .decimal(amount), result: sum.text)
            return Outcome(.bulk(sum.text), .edit(.hash([edit])))
        }
    }

    /// Zero for an absent field; nil for a number that cannot be held.
    private static func decimal(in field: HashField?) throws(CommandFailure) -> FixedDecimal? {
        guard let field else { return .zero }
        do {
            return try FixedDecimal.read(field.value)
        } catch {
            throw CommandFailure("ERR hash value is not a float")
        }
    }
}

extension HashField {
    fileprivate var pair: [Reply] { [.bulk(name), .bulk(value)] }
}

extension EvaluationInput {
    /// The value of each field. A request may repeat a name, so the hash's size is no bound.
    func reply(withValuesOf names: [[UInt8]], _ value: ([UInt8]) -> [UInt8]?) throws(CommandFailure)
        -> Reply
    {
        var budget = makeReplyBudget()
        return .array(
            try names.map { name throws(CommandFailure) in
                guard let value = value(name) else { return .null }
                try budget.spend(bytes: value.count)
                return .bulk(value)
            })
    }
}
