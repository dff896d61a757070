internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP

/// Commands that read or replace a whole string.
enum StringCommands {
    static let all: [CommandSpec] = [
        own, MultiStringCommands.all, SubstringCommands.all, CounterCommands.all,
        [SubsequenceRequest.spec], ComparisonCommands.all,
    ].flatMap { $0 }

    private static let own: [CommandSpec] = [
        CommandSpec(
            "get", arity: 2, group: .string, since: "1.0.0",
            flags: [.readonly, .fast],
            categories: [.read, .string, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            complexity: "O(1)",
            summary: "Get the value of a key",
            run: .key(get)),
        CommandSpec(
            "set", arity: -3, group: .string, since: "1.0.0",
            flags: [.write, .denyoom],
            categories: [.write, .string, .slow],
            keys: [
                KeySpec(
                    from: 1, last: 0, step: 1, [.readWrite, .access, .update, .variable],
                    notes: "RW and ACCESS due to the optional `GET` argument",
                    conditional: KeySpec.ConditionalAccess(
                        options: [.get] + ValueCondition.options, from: 3,
                        present: [.readWrite, .access, .update],
                        absent: [.overwrite, .update]))
            ],
            complexity: "O(1)",
            summary: "Set the string value of a key",
            run: .key(set)),
        CommandSpec(
            "getex", arity: -2, group: .string, since: "6.2.0",
            flags: [.write, .fast],
            categories: [.write, .string, .fast],
            keys: [
                KeySpec(
                    from: 1, last: 0, step: 1, [.readWrite, .access, .update],
                    notes: "RW and UPDATE because it changes the TTL")
            ],
            complexity: "O(1)",
            summary: "Get the value of a key and optionally set its expiration",
            run: .key(getEx)),
        CommandSpec(
            "getdel", arity: 2, group: .string, since: "6.2.0",
            flags: [.write, .fast],
            categories: [.write, .string, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .access, .delete])],
            complexity: "O(1)",
            summary: "Get the value of a key and delete the key",
            run: .key(getDel)),
        CommandSpec(
            "getset", arity: 3, group: .string, since: "1.0.0",
            flags: [.write, .denyoom, .fast],
            categories: [.write, .string, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .access, .update])],
            complexity: "O(1)",
            summary: "Set the string value of a key and return its old value",
            deprecation: Deprecation(
                since: "6.2.0",
                replacement: "`SET` with the `!GET` argument"),
            run: .key(getSet)),
        CommandSpec(
            "setex", arity: 4, group: .string, since: "2.0.0",
            flags: [.write, .denyoom],
            categories: [.write, .string, .slow],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.overwrite, .update])],
            complexity: "O(1)",
            summary: "Set the value and expiration of a key",
            run: .key(setEx)),
        CommandSpec(
            "psetex", arity: 4, group: .string, since: "2.6.0",
            flags: [.write, .denyoom],
            categories: [.write, .string, .slow],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.overwrite, .update])],
            complexity: "O(1)",
            summary: "Set the value and expiration in milliseconds of a key",
            run: .key(psetEx)),
        CommandSpec(
            "setnx", arity: 3, group: .string, since: "1.0.0",
            flags: [.write, .denyoom, .fast],
            categories: [.write, .string, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.overwrite, .insert])],
            complexity: "O(1)",
            summary: "Set the value of a key, only if the key does not exist",
            run: .key(setNX)),
    ]

    enum Condition: Equatable {
        case always, ifAbsent, ifPresent
        case ifValue(ValueCondition)
    }

    /// What `SET` or `GETEX` is asked to do with the key's TTL.
    enum ExpiryOption: Equatable {
        case keep, remove
        case expire(Expiry)

        var isExpiry: Bool { if case .expire = self { true } else { false } }
    }

    struct SetOptions {
        var condition = Condition.always
        var expiry = ExpiryOption.remove
        var returnsOld = false

        var isBlind: Bool { condition == .always && !returnsOld && expiry != .keep }
    }

    private static func get(_: ArgumentList) -> KeyOperation {
        KeyOperation(.read) { Operation.get.evaluate($0) }
    }

    private static func set(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let value = arguments.argument(2)
        let options = try parseSetOptions(arguments, from: 3)
        var (size, traits) = (value.count, KeyOperation.Traits.mayKeepValue)
        if case .ifValue(let condition) = options.condition {
            size += condition.operand.count

        }
        return KeyOperation(
            options.isBlind ? .blindWrite : .readModifyWrite, payloadSize: size,
            workload: .stores(value.count), traits: traits
        ) { input throws(CommandFailure) in
            try assign(value, options, input)
        }
    }

    static func parseSetOptions(
        _ arguments: ArgumentList, from first: Int
    ) throws(CommandFailure) -> SetOptions {
        var options = SetOptions()
        var index = first
        while index < arguments.argumentCount {
            switch arguments.keyword(index) {
            case .nx where options.condition == .always || options.condition == .ifAbsent:
                options.condition = .ifAbsent
            case .xx where options.condition == .always || options.condition == .ifPresent:
                options.condition = .ifPresent
            case let option where ValueCondition.options.contains(option):
                index += 1
                guard options.condition == .always, index < arguments.argumentCount else {
                    throw .syntax
                }
                options.condition = .ifValue(
                    ValueCondition(option: option, operand: arguments.argument(index)))
            case .get: options.returnsOld = true
            case .keepTTL where !options.expiry.isExpiry: options.expiry = .keep
            default:
                guard options.expiry != .keep else { throw .syntax }
                options.expiry = try parseExpiry(arguments, &index, options.expiry)
            }
            index += 1
        }
        return options
    }

    /// Parses `EX`, `PX`, `EXAT` or `PXAT` with its argument. The same option may be repeated, and
    /// the last one wins; two different ones are an error.
    private static func parseExpiry(
        _ arguments: ArgumentList, _ index: inout Int, _ before: ExpiryOption
    ) throws(CommandFailure) -> ExpiryOption {
        let unit: Expiry.Unit
        let isAbsolute: Bool
        switch arguments.keyword(index) {
        case .ex: (unit, isAbsolute) = (.seconds, false)
        case .px: (unit, isAbsolute) = (.milliseconds, false)
        case .exAt: (unit, isAbsolute) = (.seconds, true)
        case .pxAt: (unit, isAbsolute) = (.milliseconds, true)
        default: throw .syntax
        }
        if case .expire(let other) = before {
            guard other.unit == unit, other.isAbsolute == isAbsolute else { throw .syntax }
        }
        index += 1
        guard index < arguments.argumentCount else { throw .syntax }
        return .expire(Expiry(arguments.integer(index), unit, isAbsolute: isAbsolute))
    }

    private static func assign(
        _ value: [UInt8], _ options: SetOptions, _ input: EvaluationInput
    ) throws(CommandFailure) -> Outcome {
        let change: DeadlineChange
        switch options.expiry {
        case .keep: change = .keep
        case .remove: change = .remove
        case .expire(let expiry):
            change = .set(try expiry.positiveTimeMs(nowMs: input.nowMs, command: "set"))
        }
        try input.checkSize(value.count)
        var old: Reply?
        if options.returnsOld { old = try reply(input) }
        switch options.condition {
        case .ifAbsent where input.exists, .ifPresent where !input.exists:
            return Outcome(old ?? .null)
        case .ifValue(let condition):
            guard try condition.holds(for: input.string()?.bytes) else {
                return Outcome(old ?? .null)
            }
        case .always, .ifAbsent, .ifPresent: break
        }
        // A value that has already expired would never be visible.
        if case .set(let expiryMs) = change, expiryMs <= input.ttlClockMs {
            return Outcome(old ?? .ok, options.isBlind || input.exists ? .delete : nil)
        }
        if case .ifAbsent = options.condition {
            return Outcome(old ?? .ok, .assign(value, deadline: change, ifAbsent: true))
        }
        return Outcome(old ?? .ok, .assign(value, deadline: change))
    }

    /// The current value, or null.
    private static func reply(_ input: EvaluationInput) throws(CommandFailure) -> Reply {
        guard let current = try input.string() else { return .null }
        return .bulk(current.bytes)
    }

    private static func getEx(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        var option = ExpiryOption.keep
        var index = 2
        while index < arguments.argumentCount {
            if arguments.keyword(index) == .persist, !option.isExpiry {
                option = .remove
            } else {
                guard option != .remove else { throw .syntax }
                option = try parseExpiry(arguments, &index, option)
            }
            index += 1
        }
        return KeyOperation(option == .keep ? .read : .readModifyWrite) {
            [option] input throws(CommandFailure) in
            let value = try reply(input)
            guard input.exists else { return Outcome(value) }
            switch option {
            case .keep: return Outcome(value)
            case .remove: return Outcome(value, input.expiryMs == nil ? nil : .setDeadline(.remove))
            case .expire(let expiry):
                let expiryMs = try expiry.positiveTimeMs(nowMs: input.nowMs, command: "getex")
                return Outcome(
                    value, expiryMs <= input.ttlClockMs ? .delete : .setDeadline(.set(expiryMs)))
            }
        }
    }

    private static func getDel(_: ArgumentList) -> KeyOperation {
        KeyOperation(.readModifyWrite, workload: .readsValue) { input throws(CommandFailure) in
            Outcome(try reply(input), input.exists ? .delete : nil)
        }
    }

    private static func getSet(_ arguments: ArgumentList) -> KeyOperation {
        let value = arguments.argument(2)
        let workload = WorkEstimate(fixed: Operation.storingCost * value.count, perValueByte: 1)
        return KeyOperation(.readModifyWrite, payloadSize: value.count, workload: workload) {
            input throws(CommandFailure) in
            try input.checkSize(value.count)
            return Outcome(try reply(input), .assign(value, deadline: .remove))
        }
    }

    private static func setEx(_ arguments: ArgumentList) -> KeyOperation {
        setExpiring(arguments, .seconds, command: "setex")
    }

    private static func psetEx(_ arguments: ArgumentList) -> KeyOperation {
        setExpiring(arguments, .milliseconds, command: "psetex")
    }

    private static func setExpiring(
        _ arguments: ArgumentList, _ unit: Expiry.Unit, command: String
    ) -> KeyOperation {
        let expiry = Expiry(arguments.integer(2), unit, isAbsolute: false)
        let value = arguments.argument(3)
        return KeyOperation(.blindWrite, payloadSize: value.count) { input throws(CommandFailure) in
            let expiryMs = try expiry.positiveTimeMs(nowMs: input.nowMs, command: command)
            try input.checkSize(value.count)
            return Outcome(.ok, .assign(value, deadline: .set(expiryMs)))
        }
    }

    static func setNX(_ arguments: ArgumentList) -> KeyOperation {
        let value = arguments.argument(2)
        return KeyOperation(
            .readModifyWrite, payloadSize: value.count, workload: .stores(value.count),
            traits: .mayKeepValue
        ) { input throws(CommandFailure) in
            try input.checkSize(value.count)
            guard !input.exists else { return Outcome(.integer(0)) }
            return Outcome(.integer(1), .assign(value, deadline: .remove, ifAbsent: true))
        }
    }
}

extension CommandID {
    public static let get = CommandID(named: "get")
    public static let set = CommandID(named: "set")
}
