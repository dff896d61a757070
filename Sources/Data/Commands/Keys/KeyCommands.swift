internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP

/// Commands on the existence of a key of any type.
enum KeyCommands {
    static let all: [CommandSpec] = [
        own, ExpiryCommands.all, ScanSpecs.all, RenameCommands.all, ObjectCommands.all,
        DumpCommands.all, ValueTransfer.all,
    ].flatMap { $0 }

    private static let own: [CommandSpec] = [
        CommandSpec(
            "del", arity: -2, group: .generic, since: "1.0.0",
            flags: [.write],
            categories: [.keyspace, .write, .slow],
            keys: [KeySpec(from: 1, last: -1, step: 1, [.remove, .delete])],
            tips: ["request_policy:multi_shard", "response_policy:agg_sum"],
            complexity: """
                O(N) where N is the number of keys that will be removed. When a key to remove \
                holds a value other than a string, the individual complexity for this key is \
                O(M) where M is the number of elements in the list, set, sorted set or hash. \
                Removing a single key that holds a string value is O(1).
                """,
            summary: "Delete a key",
            run: .keyOrPlan(delete, sum(of: "DEL"))),
        CommandSpec(
            "unlink", arity: -2, group: .generic, since: "4.0.0",
            flags: [.write, .fast],
            categories: [.keyspace, .write, .fast],
            keys: [KeySpec(from: 1, last: -1, step: 1, [.remove, .delete])],
            tips: ["request_policy:multi_shard", "response_policy:agg_sum"],
            complexity: """
                O(1) for each key removed regardless of its size. Then the command does O(N) \
                work in a different thread in order to reclaim memory, where N is the number of \
                allocations the deleted objects where composed of.
                """,
            summary: """
                Delete a key asynchronously in another thread. Otherwise it is just as DEL, but \
                non blocking.
                """,
            run: .keyOrPlan(delete, sum(of: "DEL"))),
        CommandSpec(
            "exists", arity: -2, group: .generic, since: "1.0.0",
            flags: [.readonly, .fast],
            categories: [.keyspace, .read, .fast],
            keys: [KeySpec(from: 1, last: -1, step: 1, [.readOnly])],
            tips: ["request_policy:multi_shard", "response_policy:agg_sum"],
            complexity: "O(N) where N is the number of keys to check.",
            summary: "Determine if a key exists",
            run: .keyOrPlan(exists, sum(of: "EXISTS"))),
        CommandSpec(
            "type", arity: 2, group: .generic, since: "1.0.0",
            flags: [.readonly, .fast],
            categories: [.keyspace, .read, .fast],
            keys: [KeySpec(from: 1, last: 0, step: 1, [.readOnly])],
            complexity: "O(1)",
            summary: "Determine the type stored at key",
            run: .key(typeName)),
        CommandSpec(
            "touch", arity: -2, group: .generic, since: "3.2.1",
            flags: [.readonly, .fast],
            categories: [.keyspace, .read, .fast],
            keys: [KeySpec(from: 1, last: -1, step: 1, [.readOnly])],
            tips: ["request_policy:multi_shard", "response_policy:agg_sum"],
            complexity: "O(N) where N is the number of keys that will be touched.",
            summary: """
                Alters the last access time of a key(s). Returns the number of existing keys \
                specified.
                """,
            run: .keyOrPlan(touch, sum(of: "TOUCH"))),
    ]

    private static func delete(_: ArgumentList) -> KeyOperation {
        KeyOperation(.readModifyWrite, workload: .constant) { input in
            if input.exists { return Outcome(.integer(1), .delete) }
            return Outcome(.integer(0), input.collectionObject?.isVacated == true ? .delete : nil)
        }
    }

    private static func exists(_: ArgumentList) -> KeyOperation {
        KeyOperation(.read, workload: .constant, traits: .noAccess) { input in
            Outcome(.integer(input.exists ? 1 : 0))
        }
    }

    private static func touch(_: ArgumentList) -> KeyOperation {
        KeyOperation(.read, workload: .constant) { Outcome(.integer($0.exists ? 1 : 0)) }
    }

    private static func typeName(_: ArgumentList) -> KeyOperation {
        KeyOperation(.read, workload: .constant, traits: .noAccess) { input in
            Outcome(.simple(input.typeName))
        }
    }

    /// If there are several keys, runs `command` on each and adds up the replies.
    private static func sum(
        of command: String
    ) -> CommandImplementation.Parser<(any MultiKeyCommand)?> {
        { arguments in
            guard arguments.argumentCount > 2 else { return nil }
            return ReplySum(operation: Operation(command), keys: KeyBatches(arguments, from: 1))
        }
    }
}

private struct ReplySum: MultiKeyCommand {
    let operation: Operation
    var keys: KeyBatches
    var total: Int64 = 0

    var runsAlone: Bool { false }
    var writesBlindly: Bool { operation.kind != .read }

    mutating func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
        for case .integer(let count) in replies { total += count }
        guard let batch = keys.next() else { return .finished(.integer(total)) }
        guard writesBlindly else { return .each(batch, operation) }
        // The requests run concurrently, so a repeated key could be counted twice.
        var seen: Set<[UInt8]> = []
        return .each(batch.filter { seen.insert($0).inserted }, operation)
    }
}

extension Operation {
    public static var exists: Operation { Operation("EXISTS") }
}
