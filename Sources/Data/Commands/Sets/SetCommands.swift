internal import MartletObjects
internal import MartletRESP

/// Commands on sets.
enum SetCommands {
    static let all = own + SetMove.specs + SetAlgebra.specs

    private static let own: [CommandSpec] = [
        CommandSpec(
            "sadd", arity: -3, group: .set, since: "1.0.0",
            flags: [.write, .denyoom, .fast],
            categories: [.write, .set, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .insert])],
            complexity: "O(N) for N members",
            summary: "Add members to a set",
            run: .key(add)),
        CommandSpec(
            "srem", arity: -3, group: .set, since: "1.0.0",
            flags: [.write, .fast],
            categories: [.write, .set, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .delete])],
            complexity: "O(N) for N members",
            summary: "Remove members from a set",
            run: .key(remove)),
        CommandSpec(
            "scard", arity: 2, group: .set, since: "1.0.0",
            flags: [.readonly, .fast],
            categories: [.read, .set, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly])],
            complexity: "O(1)",
            summary: "Count the members of a set",
            run: .key(count)),
        CommandSpec(
            "sismember", arity: 3, group: .set, since: "1.0.0",
            flags: [.readonly, .fast],
            categories: [.read, .set, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly])],
            complexity: "O(1)",
            summary: "Check whether a set has a member",
            run: .key(contains)),
        CommandSpec(
            "smismember", arity: -3, group: .set, since: "6.2.0",
            flags: [.readonly, .fast],
            categories: [.read, .set, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            complexity: "O(N) for N members",
            summary: "Check which of several members a set has",
            run: .key(containsEach)),
        CommandSpec(
            "smembers", arity: 2, group: .set, since: "1.0.0",
            flags: [.readonly],
            categories: [.read, .set, .slow],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            tips: ["nondeterministic_output_order"],
            complexity: "O(N) for a set of N members",
            summary: "List the members of a set",
            run: .key(members)),
        CommandSpec(
            "spop", arity: -2, group: .set, since: "1.0.0",
            flags: [.write, .fast],
            categories: [.write, .set, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readWrite, .access, .delete])],
            tips: ["nondeterministic_output"],
            complexity: "O(N) for N members in the reply",
            summary: "Remove and return random members of a set",
            run: .key(pop)),
        CommandSpec(
            "srandmember", arity: -2, group: .set, since: "1.0.0",
            flags: [.readonly],
            categories: [.read, .set, .slow],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            tips: ["nondeterministic_output"],
            complexity: "O(N) for N members in the reply",
            summary: "Pick members of a set at random",
            run: .key(randomMembers)),
        CommandSpec(
            "sscan", arity: -3, group: .set, since: "2.8.0",
            flags: [.readonly],
            categories: [.read, .set, .slow],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly, .access])],
            tips: ["nondeterministic_output"],
            complexity: "O(N) for N members in the page",
            summary: "Get the next page of a set's members",
            run: .key(scan)),
    ]

    /// Also writes members that are present, so that the add wins over a concurrent removal.
    private static func add(_ arguments: ArgumentList) -> KeyOperation {
        let members = arguments.arguments(from: 2)
        return KeyOperation(
            .readModifyWrite, payloadSize: arguments.size(from: 2), traits: .mayBeRedundant
        ) {
            input throws(CommandFailure) in
            let set = try input.set() ?? .empty
            let added = Set(members.lazy.filter { !set.contains($0) })
            return Outcome(
                .integer(Int64(added.count)), .edit(.set(members.map { .add($0) })),
                isRedundant: added.isEmpty)
        }
    }

    private static func remove(_ arguments: ArgumentList) -> KeyOperation {
        let members = arguments.arguments(from: 2)
        return KeyOperation(.readModifyWrite) { input throws(CommandFailure) in
            let present = members.filter((try input.set() ?? .empty).contains)
            return Outcome(.integer(Int64(Set(present).count)), removal(of: present))
        }
    }

    private static func removal(of members: [[UInt8]]) -> Mutation? {
        members.isEmpty ? nil : .edit(.set(members.map { .remove($0) }))
    }

    private static func count(_: ArgumentList) -> KeyOperation {
        KeyOperation(.read, workload: .constant) { input throws(CommandFailure) in
            Outcome(.integer(Int64(try input.set()?.count ?? 0)))
        }
    }

    private static func contains(_ arguments: ArgumentList) -> KeyOperation {
        let member = arguments.argument(2)
        return KeyOperation(.read, workload: .constant) { input throws(CommandFailure) in
            Outcome(.integer(try input.set()?.contains(member) == true ? 1 : 0))
        }
    }

    private static func containsEach(_ arguments: ArgumentList) -> KeyOperation {
        let members = arguments.arguments(from: 2)
        let operation = KeyOperation(.read) { input throws(CommandFailure) in
            let set = try input.set() ?? .empty
            return Outcome(.array(members.map { .integer(set.contains($0) ? 1 : 0) }))
        }
        // A thousand lookups take about a millisecond, and their estimate would cost an allocation.
        return members.count <= 1024 ? operation : operation.processing { _ in members.count }
    }

    private static func members(_: ArgumentList) -> KeyOperation {
        KeyOperation(.read) { input throws(CommandFailure) in
            let set = try input.set() ?? .empty
            try input.checkReply(elements: set.count)
            return Outcome(.set(set.allMembers().map { .bulk($0) }))
        }.streaming { input in
            guard let set = try input.set() else { return nil }
            return ReplyElements(count: set.count, scan: set.scan) { .set($0.map { .bulk($0) }) }
        }.processing { _ in .max }
    }

    private static func pop(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        guard arguments.argumentCount <= 3 else { throw .syntax }
        let hasCount = arguments.argumentCount == 3
        guard let count = hasCount ? arguments.integer(2) : 1, count >= 0 else {
            throw CommandFailure("ERR value is out of range, must be positive")
        }
        return KeyOperation(.readModifyWrite) { input throws(CommandFailure) in
            let members = try pick(RandomPicks(distinct: Int(count)), input)
            let replies = members.map { Reply.bulk($0) }
            return Outcome(hasCount ? .set(replies) : replies.first ?? .null, removal(of: members))
        }
    }

    private static func randomMembers(_ arguments: ArgumentList) throws(CommandFailure)
        -> KeyOperation
    {
        let counted = try RandomPicks(arguments)
        let picks = counted ?? RandomPicks(distinct: 1)
        return KeyOperation(.read, workload: picks.workload) { input throws(CommandFailure) in
            let replies = try pick(picks, input).map { Reply.bulk($0) }
            return Outcome(counted != nil ? .array(replies) : replies.first ?? .null)
        }
    }

    private static func pick(
        _ picks: RandomPicks, _ input: EvaluationInput
    ) throws(CommandFailure) -> [[UInt8]] {
        let set = try input.set() ?? .empty
        return try picks.elements(
            size: set.count, input, at: set.member(at:), bytes: \.count)
    }

    private static func scan(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let scan = try ElementScan(arguments)
        return KeyOperation(.read) { input throws(CommandFailure) in
            let set = try input.set() ?? .empty
            return Outcome(
                try scan.reply(
                    size: set.count, page: set.scan, name: { $0 }, items: { [.bulk($0)] }))
        }
    }
}
