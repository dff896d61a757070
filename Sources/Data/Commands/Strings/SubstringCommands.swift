internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP

/// Commands on a part of a string.
enum SubstringCommands {
    static let all: [CommandSpec] = [
        CommandSpec(
            "append", arity: 3, group: .string, since: "2.0.0",
            flags: [.write, .denyoom, .fast],
            categories: [.write, .string, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .insert])],
            complexity: """
                O(1). The amortized time complexity is O(1) assuming the appended value is small\
                 and the already present value is of any size, since the dynamic string library \
                used by Redis will double the free space available on every reallocation.
                """,
            summary: "Append a value to a key",
            run: .key(append)),
        CommandSpec(
            "strlen", arity: 2, group: .string, since: "2.2.0",
            flags: [.readonly, .fast],
            categories: [.read, .string, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly])],
            complexity: "O(1)",
            summary: "Get the length of the value stored in a key",
            run: .key(length)),
        CommandSpec(
            "getrange", arity: 4, group: .string, since: "2.4.0",
            flags: [.readonly],
            categories: [.read, .string, .slow],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            complexity: """
                O(N) where N is the length of the returned string. The complexity is ultimately \
                determined by the returned length, but because creating a substring from an \
                existing string is very cheap, it can be considered O(1) for small strings.
                """,
            summary: "Get a substring of the string stored at a key",
            run: .key(getRange)),
        CommandSpec(
            "substr", arity: 4, group: .string, since: "1.0.0",
            flags: [.readonly],
            categories: [.read, .string, .slow],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            complexity: """
                O(N) where N is the length of the returned string. The complexity is ultimately \
                determined by the returned length, but because creating a substring from an \
                existing string is very cheap, it can be considered O(1) for small strings.
                """,
            summary: "Get a substring of the string stored at a key",
            deprecation: Deprecation(
                since: "2.0.0",
                replacement: "`GETRANGE`"),
            run: .key(getRange)),
        CommandSpec(
            "setrange", arity: 4, group: .string, since: "2.2.0",
            flags: [.write, .denyoom],
            categories: [.write, .string, .slow],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .update])],
            complexity: """
                O(1), not counting the time taken to copy the new string in place. Usually, this\
                 string is very small so the amortized complexity is O(1). Otherwise, complexity\
                 is O(M) with M being the length of the value argument.
                """,
            summary: "Overwrite part of a string at key starting at the specified offset",
            run: .key(setRange)),
    ]

    private static func append(_ arguments: ArgumentList) -> KeyOperation {
        let suffix = arguments.argument(2)
        return KeyOperation(.readModifyWrite, payloadSize: suffix.count) {
            input throws(CommandFailure) in
            let count = try input.stringRanges()?.count
            if suffix.isEmpty, let count { return Outcome(.integer(Int64(count))) }
            return try write(suffix, at: count ?? 0, input)
        }
    }

    private static func length(_: ArgumentList) -> KeyOperation {
        KeyOperation(.read, workload: .constant) { input throws(CommandFailure) in
            Outcome(.integer(Int64(try input.stringRanges()?.count ?? 0)))
        }
    }

    private static func getRange(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let start = try arguments.requiredInteger(2)
        let end = try arguments.requiredInteger(3)
        var workload = WorkEstimate.readsValue
        if 0 <= start, start <= end { workload.sizes = 0...Int(end - start) }
        return KeyOperation(.read, workload: workload) { input throws(CommandFailure) in
            guard let string = try input.stringRanges() else { return Outcome(.bulk([])) }
            return Outcome(
                .bulk(try input.bytes(in: range(start, end, in: string.count), of: string)))
        }
    }

    /// Both ends are inclusive; negative indices count from the end.
    private static func range(_ start: Int64, _ end: Int64, in count: Int) -> Range<Int> {
        let size = Int64(count)
        if start < 0, end < 0, start > end { return 0..<0 }
        let first = max(0, start < 0 ? start + size : start)
        let last = min(size - 1, max(0, end < 0 ? end + size : end))
        return first <= last ? Int(first)..<Int(last) + 1 : 0..<0
    }

    private static func setRange(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let offset = try arguments.requiredInteger(2)
        guard offset >= 0 else { throw CommandFailure("ERR offset is out of range") }
        let value = arguments.argument(3)
        return KeyOperation(
            .readModifyWrite, payloadSize: value.count, workload: .writes(value.count, at: offset)
        ) {
            input throws(CommandFailure) in
            let count = try input.stringRanges()?.count ?? 0
            return value.isEmpty
                ? Outcome(.integer(Int64(count))) : try write(value, at: Int(offset), input)
        }
    }

    private static func write(_ bytes: [UInt8], at offset: Int, _ input: EvaluationInput)
        throws(CommandFailure) -> Outcome
    {
        guard offset <= input.stringSizeMax - bytes.count else { throw .tooLarge }
        var draft = try StringDraft(input)
        try draft.write(bytes, at: offset)
        return Outcome(.integer(Int64(draft.count)), draft.mutation())
    }
}
