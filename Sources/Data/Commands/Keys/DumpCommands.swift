internal import MartletEssentials
internal import MartletObjects
internal import MartletRDB
internal import MartletRESP

/// `DUMP` and `RESTORE`: a value in Redis' serialization format.
enum DumpCommands {
    static let all: [CommandSpec] = [
        CommandSpec(
            "dump", arity: 2, group: .generic, since: "2.6.0",
            flags: [.readonly],
            categories: [.keyspace, .read, .slow],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            tips: ["nondeterministic_output"],
            complexity: """
                O(1) to access the key and additional O(N*M) to serialize it, where N is the \
                number of Redis objects composing the value and M their average size. For small \
                string values the time complexity is thus O(1)+O(1*M) where M is small, so \
                simply O(1).
                """,
            summary: "Return a serialized version of the value stored at the specified key.",
            run: .key(serialize)),
        CommandSpec(
            "restore", arity: -4, group: .generic, since: "2.6.0",
            flags: [.write, .denyoom],
            categories: [.keyspace, .write, .slow, .dangerous],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.overwrite, .update])],
            complexity: """
                O(1) to create the new key and additional O(N*M) to reconstruct the serialized \
                value, where N is the number of Redis objects composing the value and M their \
                average size. For small string values the time complexity is thus O(1)+O(1*M) \
                where M is small, so simply O(1). However for sorted set values the complexity \
                is O(N*M*log(N)) because inserting values into sorted sets is O(log(N)).
                """,
            summary: """
                Create a key using the provided serialized value, previously obtained using \
                DUMP.
                """,
            run: .key(restore)),
        // Martlet never redirects, so this is RESTORE. Nodes below the feature level of
        // collections do not know its name, and could not run it when it is forwarded.
        CommandSpec(
            "restore-asking", arity: -4, group: .generic, since: "3.0.0",
            flags: [.write, .denyoom],
            categories: [.keyspace, .write, .slow, .dangerous],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.overwrite, .update])],
            complexity: "As for RESTORE.",
            summary: "RESTORE, as MIGRATE sends it from a server in cluster mode.",
            run: .key(restore)),
    ]

    private struct RestoreRequest {
        let payload: [UInt8]
        /// Milliseconds; 0 for none, nil if the argument was not an integer.
        let timeToLive: Int64?
        var isAbsolute = false
        var replaces = false
    }

    private static func serialize(_: ArgumentList) -> KeyOperation {
        KeyOperation(.read, workload: WorkEstimate(perValueByte: Operation.storingCost)) {
            input throws(CommandFailure) in
            try input.checkReply(
                bytes: input.exists && input.size > Object.payloadSizeMax
                    ? .max : input.contents?.size ?? 0)
            return Outcome(input.contents.map { .bulk(DumpPayload.encode($0.value)) } ?? .null)
        }.processing { _ in .max }
    }

    private static func restore(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let request = try parseRestore(arguments)
        let size = request.payload.count
        // A few bytes of a bitmap can stand for a long string.
        let expandedSize = DumpPayload.stringSize(in: request.payload) ?? 0
        var workload = WorkEstimate.restores(size)
        workload.fixed = max(workload.fixed, expandedSize)
        return KeyOperation(
            .readModifyWrite, payloadSize: size, workload: workload,
            traits: KeyOperation.Traits(restoring: request.payload).union(.mayKeepValue)
        ) { input throws(CommandFailure) in
            try evaluate(request, input)
        }
    }

    private static func parseRestore(
        _ arguments: ArgumentList
    ) throws(CommandFailure) -> RestoreRequest {
        var request = RestoreRequest(
            payload: arguments.argument(3), timeToLive: arguments.integer(2))
        var idleTime: Int64 = -1
        var frequency: Int64 = -1
        var index = 4
        while index < arguments.argumentCount {
            let hasValue = index + 1 < arguments.argumentCount
            switch arguments.keyword(index) {
            case .replace: request.replaces = true
            case .absTTL: request.isAbsolute = true
            case .idleTime where hasValue && frequency == -1:
                index += 1
                idleTime = try arguments.requiredInteger(index)
                guard idleTime >= 0 else {
                    throw CommandFailure("ERR Invalid IDLETIME value, must be >= 0")
                }
            case .freq where hasValue && idleTime == -1:
                index += 1
                frequency = try arguments.requiredInteger(index)
                guard 0 <= frequency, frequency <= 255 else {
                    throw CommandFailure("ERR Invalid FREQ value, must be >= 0 and <= 255")
                }
            default: throw .syntax
            }
            index += 1
        }
        guard idleTime <= 0 else {
            throw CommandFailure("ERR IDLETIME must be 0: a restored key counts as just written")
        }
        return request
    }

    private static func evaluate(
        _ request: RestoreRequest, _ input: EvaluationInput
    ) throws(CommandFailure) -> Outcome {
        if !request.replaces, input.exists {
            throw CommandFailure("BUSYKEY Target key name already exists.")
        }
        guard let timeToLive = request.timeToLive else { throw .notAnInteger }
        guard timeToLive >= 0 else {
            throw CommandFailure("ERR Invalid TTL value, must be >= 0")
        }
        let value = try input.value(
            ofPayload: request.payload,
            command: DumpPayload.CommandLimits(valueSizeMax: input.valueSizeMax))
        let base = request.isAbsolute ? 0 : Int64(clamping: input.nowMs)
        let (sum, overflow) = timeToLive.addingReportingOverflow(base)
        let expiryMs = timeToLive == 0 ? nil : overflow ? 0 : UInt64(sum)
        return Outcome(
            .ok, input.replacement(by: value, expiryMs: expiryMs, plainSizeMax: input.valueSizeMax))
    }
}
