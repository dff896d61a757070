internal import MartletObjects
internal import MartletRESP

/// Commands on lists: those that work at the ends are here.
enum ListCommands {
    static let type = (group: CommandGroup.list, category: CommandCategories.list)
    static let all = ends + ListIndexCommands.all + ListSearchCommands.all + ListMove.all

    private static let ends: [CommandSpec] = [
        CommandSpec(
            "lpush", arity: -3, type: type, since: "1.0.0", flags: [.write, .denyoom, .fast],
            keys: [KeySpec(at: 1, [.readWrite, .insert])],
            complexity: "O(1) per element",
            summary: "Add elements at the head of a list",
            run: .key { push($0, at: .left, creates: true) }),
        CommandSpec(
            "rpush", arity: -3, type: type, since: "1.0.0", flags: [.write, .denyoom, .fast],
            keys: [KeySpec(at: 1, [.readWrite, .insert])],
            complexity: "O(1) per element",
            summary: "Add elements at the tail of a list",
            run: .key { push($0, at: .right, creates: true) }),
        CommandSpec(
            "lpushx", arity: -3, type: type, since: "2.2.0", flags: [.write, .denyoom, .fast],
            keys: [KeySpec(at: 1, [.readWrite, .insert])],
            complexity: "O(1) per element",
            summary: "Add elements at the head of a list that exists",
            run: .key { push($0, at: .left, creates: false) }),
        CommandSpec(
            "rpushx", arity: -3, type: type, since: "2.2.0", flags: [.write, .denyoom, .fast],
            keys: [KeySpec(at: 1, [.readWrite, .insert])],
            complexity: "O(1) per element",
            summary: "Add elements at the tail of a list that exists",
            run: .key { push($0, at: .right, creates: false) }),
        CommandSpec(
            "lpop", arity: -2, type: type, since: "1.0.0", flags: [.write, .fast],
            keys: [KeySpec(at: 1, [.readWrite, .access, .delete])],
            complexity: "O(1) per element",
            summary: "Pop elements from the head of a list",
            run: .key { arguments throws(CommandFailure) in try pop(arguments, at: .left) }),
        CommandSpec(
            "rpop", arity: -2, type: type, since: "1.0.0", flags: [.write, .fast],
            keys: [KeySpec(at: 1, [.readWrite, .access, .delete])],
            complexity: "O(1) per element",
            summary: "Pop elements from the tail of a list",
            run: .key { arguments throws(CommandFailure) in try pop(arguments, at: .right) }),
        CommandSpec(
            "lmpop", arity: -4, type: type, since: "7.0.0", flags: [.write, .movableKeys],
            keys: [KeySpec(countAt: 1, [.readWrite, .access, .delete])],
            complexity: "O(1) per key tried and per element",
            summary: "Pop elements from the first non-empty list",
            run: .plan { arguments throws(CommandFailure) in
                try MultiPop(arguments, countAt: 1, ends: MultiPop.End.ofLists)
            }),
    ]

    private static func push(_ arguments: ArgumentList, at end: ListEnd, creates: Bool)
        -> KeyOperation
    {
        let elements = arguments.arguments(from: 2)
        let size = elements.reduce(0) { $0 + $1.count }
        return KeyOperation(.readModifyWrite, payloadSize: size) { input throws(CommandFailure) in
            let count = try input.list()?.count ?? 0
            guard creates || count > 0 else { return Outcome(.integer(0)) }
            return Outcome(
                .integer(Int64(count + elements.count)), .edit(.list([end.push(elements)])))
        }
    }

    private static func pop(_ arguments: ArgumentList, at end: ListEnd) throws(CommandFailure)
        -> KeyOperation
    {
        guard arguments.argumentCount <= 3 else {
            let name = end == .left ? "lpop" : "rpop"
            throw CommandFailure("ERR wrong number of arguments for '\(name)' command")
        }
        let count = arguments.argumentCount == 3 ? try arguments.count(at: 2) : nil
        return KeyOperation(.readModifyWrite) { input throws(CommandFailure) in
            guard let list = try input.list() else {
                return Outcome(count == nil ? .null : .nullArray)
            }
            let indices = end.indices(count ?? 1, of: list)
            guard !indices.isEmpty else { return Outcome(.array([])) }
            try input.checkReply(elements: indices.count)
            try input.checkReply(bytes: list.size(of: indices))
            var elements = list.elements(in: indices).map { Reply.bulk($0) }
            if end == .right { elements.reverse() }
            return Outcome(
                count == nil ? elements[0] : .array(elements), .edit(.list([.remove(indices)])))
        }
    }
}

/// The head or the tail of a list.
enum ListEnd: String, Sendable {
    case left = "LEFT"
    case right = "RIGHT"

    init(_ keyword: Keyword) throws(CommandFailure) {
        switch keyword {
        case "left": self = .left
        case "right": self = .right
        default: throw .syntax
        }
    }

    func push(_ elements: [[UInt8]]) -> ListEdit {
        self == .left ? .pushFirst(elements) : .pushLast(elements)
    }

    /// The indices of up to `count` elements at this end.
    func indices(_ count: Int, of list: ListView) -> Range<Int> {
        let count = min(count, list.count)
        return self == .left ? 0..<count : list.count - count..<list.count
    }
}
