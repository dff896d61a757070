internal import MartletObjects
internal import MartletRESP

/// Unions, intersections and differences of sets, which may be on different nodes.
///
/// It first asks for the sources' sizes, which also checks their types. An intersection starts from
/// the smallest source. A source that is larger than the result so far is not read, but asked which
/// of those members it has.
struct SetAlgebra: MultiKeyCommand {
    static let specs: [CommandSpec] = [
        CommandSpec(
            "sunion", arity: -2, group: .set, since: "1.0.0",
            flags: [.readonly],
            categories: [.read, .set, .slow],
            keys: [KeySpec(from: 1, last: -1, step: 1, [.readOnly, .access])],
            tips: ["nondeterministic_output_order"],
            complexity: "O(N) for N members in all sets",
            summary: "List the union of sets",
            run: .plan { SetAlgebra(.union, listing: $0) }),
        CommandSpec(
            "sinter", arity: -2, group: .set, since: "1.0.0",
            flags: [.readonly],
            categories: [.read, .set, .slow],
            keys: [KeySpec(from: 1, last: -1, step: 1, [.readOnly, .access])],
            tips: ["nondeterministic_output_order"],
            complexity: "O(N*M) for M sets, the smallest of N members",
            summary: "List the intersection of sets",
            run: .plan { SetAlgebra(.intersection, listing: $0) }),
        CommandSpec(
            "sdiff", arity: -2, group: .set, since: "1.0.0",
            flags: [.readonly],
            categories: [.read, .set, .slow],
            keys: [KeySpec(from: 1, last: -1, step: 1, [.readOnly, .access])],
            tips: ["nondeterministic_output_order"],
            complexity: "O(N*M) for M sets, the first of N members",
            summary: "List the members of a set that are in none of the others",
            run: .plan { SetAlgebra(.difference, listing: $0) }),
        CommandSpec(
            "sunionstore", arity: -3, group: .set, since: "1.0.0",
            flags: [.write, .denyoom],
            categories: [.write, .set, .slow],
            keys: [
                KeySpec(from: 1, last: 0, step: 1, [.overwrite, .update]),
                KeySpec(from: 2, last: -1, step: 1, [.readOnly, .access]),
            ],
            complexity: "O(N) for N members in all sets",
            summary: "Store the union of sets",
            run: .plan { SetAlgebra(.union, storing: $0) }),
        CommandSpec(
            "sinterstore", arity: -3, group: .set, since: "1.0.0",
            flags: [.write, .denyoom],
            categories: [.write, .set, .slow],
            keys: [
                KeySpec(from: 1, last: 0, step: 1, [.readWrite, .update]),
                KeySpec(from: 2, last: -1, step: 1, [.readOnly, .access]),
            ],
            complexity: "O(N*M) for M sets, the smallest of N members",
            summary: "Store the intersection of sets",
            run: .plan { SetAlgebra(.intersection, storing: $0) }),
        CommandSpec(
            "sdiffstore", arity: -3, group: .set, since: "1.0.0",
            flags: [.write, .denyoom],
            categories: [.write, .set, .slow],
            keys: [
                KeySpec(from: 1, last: 0, step: 1, [.overwrite, .update]),
                KeySpec(from: 2, last: -1, step: 1, [.readOnly, .access]),
            ],
            complexity: "O(N*M) for M sets, the first of N members",
            summary: "Store the members of a set that are in none of the others",
            run: .plan { SetAlgebra(.difference, storing: $0) }),
        CommandSpec(
            "sintercard", arity: -3, group: .set, since: "7.0.0",
            flags: [.readonly, .movableKeys],
            categories: [.read, .set, .slow],
            keys: [KeySpec(countAt: 1, [.readOnly, .access])],
            complexity: "O(N*M) for M sets, the smallest of N members",
            summary: "Count the members that sets have in common",
            run: .plan(SetAlgebra.init(counting:))),
    ]

    private enum Operator: Sendable { case union, intersection, difference }

    private enum Output: Sendable {
        case members
        case count(limit: Int)
        case store([UInt8])
    }

    private enum Stage: Sendable {
        case sizing, combining
        case storing(count: Int)
    }

    private static let sizesAtOnceMax = 4096
    /// What a member of the result counts towards the budget in each step that looks through it.
    private static let narrowingCost = 16

    private let combining: Operator
    private let output: Output
    private let keys: [[UInt8]]
    private var stage = Stage.sizing
    private var sizes: [Int] = []
    /// Indices of the keys that remain to be combined.
    private var unread: ArraySlice<Int> = []
    private var result: [[UInt8]] = []
    private var hasBase = false
    /// For a union: the members of `result`.
    private var seen: Set<[UInt8]> = []
    private var budget = SourceBudget(keys: [])
    /// Nil unless the reply lists a union.
    private var replyBudget: ReplyBudget?

    private init(_ combining: Operator, _ output: Output, keys: [[UInt8]]) {
        self.combining = combining
        self.output = output
        // A repeated source changes nothing, unless a difference subtracts its first.
        var named: Set<[UInt8]> = []
        let first = combining == .difference ? 1 : 0
        self.keys = keys[..<first] + keys[first...].filter { named.insert($0).inserted }
    }

    private init(_ combining: Operator, listing arguments: any RequestArguments) {
        self.init(combining, .members, keys: arguments.arguments(from: 1))
        if combining == .union { replyBudget = ReplyBudget(sizeMax: arguments.replySizeMax) }
    }

    private init(_ combining: Operator, storing arguments: any RequestArguments) {
        self.init(combining, .store(arguments.argument(1)), keys: arguments.arguments(from: 2))
    }

    private init(counting arguments: any RequestArguments) throws(CommandFailure) {
        guard let count = arguments.integer(1), count > 0 else {
            throw CommandFailure("ERR numkeys should be greater than 0")
        }
        guard count <= arguments.argumentCount - 2 else {
            throw CommandFailure("ERR Number of keys can't be greater than number of args")
        }
        let end = 2 + Int(count)
        var limit = Int.max
        for index in stride(from: end, to: arguments.argumentCount, by: 2) {
            guard arguments.keyword(index) == "limit", index + 1 < arguments.argumentCount else {
                throw .syntax
            }
            guard let value = arguments.integer(index + 1), value >= 0 else {
                throw CommandFailure("ERR LIMIT can't be negative")
            }
            limit = value == 0 ? .max : Int(value)
        }
        self.init(
            .intersection, .count(limit: limit), keys: (2..<end).map { arguments.argument($0) })
    }

    func elementCount(given replies: [Reply]) -> Int {
        guard case .combining = stage else { return 0 }
        return replies.reduce(result.count) { $0 + $1.items.count }
    }

    mutating func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
        do {
            return try step(replies)
        } catch {
            return .finished(.error(error.text))
        }
    }

    private mutating func step(_ replies: [Reply]) throws(CommandFailure) -> MultiKeyPlan.Step {
        switch stage {
        case .sizing:
            sizes += replies.map { if case .integer(let size) = $0 { Int(size) } else { 0 } }
            if sizes.count < keys.count {
                let batch = keys[sizes.count...].prefix(Self.sizesAtOnceMax)
                return .each(Array(batch), Operation("SCARD"))
            }
            if combining == .union { try SourceBudget.check(elements: sizes.reduce(0, +)) }
            unread = readingOrder[...]
            stage = .combining
        case .combining: try combine(replies)
        case .storing(let count): return .finished(.integer(Int64(count)))
        }
        let requests = try nextRequests()

        return requests.isEmpty ? finish() : .requests(requests)
    }

    /// The sources that can affect the result.
    private var readingOrder: [Int] {
        let present = keys.indices.filter { sizes[$0] > 0 }
        switch combining {
        case .union: return present
        case .difference: return sizes[0] > 0 ? present : []
        case .intersection:
            return present.count < keys.count ? [] : present.sorted { sizes[$0] < sizes[$1] }
        }
    }

    private mutating func nextRequests() throws(CommandFailure) -> [KeyRequest] {
        let narrows = combining != .union
        if narrows, hasBase, result.isEmpty { return [] }
        let keysMax = narrows && !hasBase ? 1 : SourceBudget.keysAtOnceMax
        var requests: [KeyRequest] = []
        var members = 0
        while requests.count < keysMax, members < SourceBudget.elementsAtOnceMax,
            let index = unread.popFirst()
        {
            let probes = narrows && hasBase && sizes[index] > result.count
            if probes { try budget.spend(bytes: Value.set(result).storedSize) }
            let operation =
                probes ? Operation("SMISMEMBER", arguments: result) : Operation("SMEMBERS")
            requests.append(KeyRequest(key: keys[index], operation: operation))
            members += probes ? result.count : sizes[index]
        }
        return requests
    }

    private mutating func combine(_ replies: [Reply]) throws(CommandFailure) {
        if hasBase { return try narrow(by: replies) }
        for reply in replies {
            let members = reply.items.map(\.bulkBytes)
            try budget.spend(bytes: Value.set(members).storedSize)
            let added = combining == .union ? members.filter { seen.insert($0).inserted } : members
            try replyBudget?.spend(bytes: added.reduce(0) { $0 + $1.count }, values: added.count)
            result += added
        }
        hasBase = combining != .union
    }

    /// Each reply lists a source's members, or has a flag for each member of `result`.
    private mutating func narrow(by replies: [Reply]) throws(CommandFailure) {
        try budget.spend(bytes: Self.narrowingCost * result.count)
        // In how many of these sources each member is.
        var hits = [Int](repeating: 0, count: result.count)
        var places: [[UInt8]: Int]?
        for items in replies.map(\.items) {
            if case .integer = items.first {
                for (place, flag) in zip(result.indices, items) where flag == .integer(1) {
                    hits[place] += 1
                }
                continue
            }
            let members = items.map(\.bulkBytes)
            try budget.spend(bytes: Value.set(members).storedSize)
            places = places ?? Dictionary(zip(result, result.indices)) { first, _ in first }
            for member in members {
                if let place = places?[member] { hits[place] += 1 }
            }
        }
        let required = combining == .difference ? 0 : replies.count
        result = result.indices.filter { hits[$0] == required }.map { result[$0] }
    }

    private mutating func finish() -> MultiKeyPlan.Step {
        switch output {
        case .members: return .finished(.set(result.map { .bulk($0) }))
        case .count(let limit): return .finished(.integer(Int64(min(result.count, limit))))
        case .store(let destination):
            stage = .storing(count: result.count)
            // The last step runs on the loop, and so must have nothing to free.
            defer { (result, seen) = ([], []) }
            return .each([destination], .store(.set(result)))
        }
    }
}

extension Reply {
    /// The elements of an array or a set.
    fileprivate var items: [Reply] {
        if case .set(let items) = self { return items }
        return if case .array(let items) = self { items } else { [] }
    }
}
