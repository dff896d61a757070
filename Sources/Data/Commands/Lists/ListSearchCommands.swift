internal import MartletObjects
internal import MartletRESP

/// Commands that find the elements of a list by value.
enum ListSearchCommands {
    private static let type = ListCommands.type
    /// Elements that a search reads at once.
    private static let windowSize = 256

    static let all: [CommandSpec] = [
        CommandSpec(
            "lpos", arity: -3, type: type, since: "6.0.6", flags: [.readonly],
            keys: [KeySpec(at: 1, [.readOnly, .access])],
            complexity: "O(N)",
            summary: "Find the indices of matching elements in a list",
            run: .key(positions)),
        CommandSpec(
            "linsert", arity: 5, type: type, since: "2.2.0", flags: [.write, .denyoom],
            keys: [KeySpec(at: 1, [.readWrite, .insert])],
            complexity: "O(N)",
            summary: "Insert an element before or after another element in a list",
            run: .key(insert)),
        CommandSpec(
            "lrem", arity: 4, type: type, since: "1.0.0", flags: [.write],
            keys: [KeySpec(at: 1, [.readWrite, .delete])],
            complexity: "O(N)",
            summary: "Remove matching elements from a list",
            run: .key(remove)),
    ]

    /// The indices of `element`, in the order in which a search from `end` meets them.
    private static func search(
        _ list: ListView, for element: [UInt8], from end: ListEnd, skipping skipped: Int = 0,
        countMax: Int, comparisonsMax: Int = .max
    ) -> [Int] {
        var unread = end.indices(comparisonsMax, of: list)
        var skipped = skipped
        var found: [Int] = []
        while !unread.isEmpty {
            let window = end == .left ? unread.prefix(windowSize) : unread.suffix(windowSize)
            unread = end == .left ? unread.dropFirst(windowSize) : unread.dropLast(windowSize)
            var matches = list.indices(of: element, in: window)
            if end == .right { matches.reverse() }
            found += matches.dropFirst(skipped).prefix(countMax - found.count)
            skipped -= min(skipped, matches.count)
            if found.count == countMax { break }
        }
        return found
    }

    private static func positions(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation
    {
        let element = arguments.argument(2)
        var rank = 1
        var count: Int?
        var lengthMax = 0
        for index in stride(from: 3, to: arguments.argumentCount, by: 2) {
            guard index + 1 < arguments.argumentCount else { throw .syntax }
            switch arguments.keyword(index) {
            case "rank": rank = try Self.rank(arguments.requiredInteger(index + 1))
            case "count": count = try arguments.count(at: index + 1, "COUNT can't be negative")
            case "maxlen":
                lengthMax = try arguments.count(at: index + 1, "MAXLEN can't be negative")
            default: throw .syntax
            }
        }
        return KeyOperation(.read, traits: .searchesCollection) {
            [rank, count, lengthMax] input throws(CommandFailure) in
            var budget = input.makeReplyBudget()
            let found = search(
                try input.list() ?? .empty, for: element, from: rank > 0 ? .left : .right,
                skipping: abs(rank) - 1,
                countMax: min(count == 0 ? .max : count ?? 1, budget.valuesMax + 1),
                comparisonsMax: lengthMax == 0 ? .max : lengthMax)
            try budget.spend(bytes: 0, values: found.count)
            let indices = found.map { Reply.integer(Int64($0)) }
            return Outcome(count == nil ? indices.first ?? .null : .array(indices))
        }
    }

    private static func rank(_ value: Int64) throws(CommandFailure) -> Int {
        guard value != 0 else {
            throw CommandFailure(
                "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second "
                    + "... or use negative to start from the end of the list")
        }
        guard value != .min else {
            throw CommandFailure(
                "ERR value is out of range, value must between \(-Int.max) and \(Int.max)")
        }
        return Int(value)
    }

    private static func insert(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let isAfter = arguments.keyword(2) == "after"
        guard isAfter || arguments.keyword(2) == "before" else { throw .syntax }
        let (pivot, element) = (arguments.argument(3), arguments.argument(4))
        return KeyOperation(
            .readModifyWrite, payloadSize: element.count, traits: .searchesCollection
        ) {
            input throws(CommandFailure) in
            guard let list = try input.list() else { return Outcome(.integer(0)) }
            guard let index = search(list, for: pivot, from: .left, countMax: 1).first else {
                return Outcome(.integer(-1))
            }
            let edit = ListEdit.insert(element, at: isAfter ? index + 1 : index)
            return Outcome(.integer(Int64(list.count + 1)), .edit(.list([edit])))
        }
    }

    private static func remove(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let (count, element) = (try arguments.requiredInteger(2), arguments.argument(3))
        return KeyOperation(.readModifyWrite, traits: .searchesCollection) {
            input throws(CommandFailure) in
            let wanted = count == 0 ? Int.max : Int(clamping: count.magnitude)
            var found = search(
                try input.list() ?? .empty, for: element, from: count < 0 ? .right : .left,
                countMax: min(wanted - 1, input.removalCountMax) + 1)
            try input.checkRemoval(elements: found.count)
            // From the tail, so that no removal shifts the index of a later one.
            if count >= 0 { found.reverse() }
            let edits = found.map { ListEdit.remove($0..<$0 + 1) }
            return Outcome(.integer(Int64(edits.count)), edits.isEmpty ? nil : .edit(.list(edits)))
        }.processing { input in
            // Comparing an element costs much less than removing it. With a count, the search
            // usually ends early.
            try count == 0 ? (input.list()?.count ?? 0) / 8 : Int(clamping: count.magnitude)
        }
    }
}
