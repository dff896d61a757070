internal import MartletEssentials
internal import MartletRESP

/// `LMPOP` or `ZMPOP`: tries a pop on one key after the other, until one yields elements.
struct MultiPop: MultiKeyCommand {
    private var untried: ArraySlice<[UInt8]>
    private var current: [UInt8] = []
    private let pop: Operation

    /// Parses `numkeys key... end [COUNT count]`.
    ///
    /// - Parameter commands: for each name of an end, the command that pops there.
    init(
        _ arguments: any RequestArguments, commands: KeyValuePairs<Keyword, String>
    ) throws(CommandFailure) {
        let total = arguments.argumentCount
        let keyCount = try arguments.count(at: 1, atLeast: 1, "numkeys should be greater than 0")
        guard keyCount < total - 2,
            let command = commands.first(where: { $0.key == arguments.keyword(keyCount + 2) })
        else { throw .syntax }
        var count = 1
        let option = keyCount + 3
        if option < total {
            guard arguments.keyword(option) == "count", option + 1 < total else { throw .syntax }
            count = try arguments.count(
                at: option + 1, atLeast: 1, "count should be greater than 0")
            guard option + 2 == total else { throw .syntax }
        }
        untried = (2..<keyCount + 2).map { arguments.argument($0) }[...]
        pop = Operation(command.value, String(count))
    }

    mutating func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
        if case .array(let elements) = replies.first, !elements.isEmpty {
            return .finished(.array([.bulk(current), .array(elements)]))
        }
        if case .pairs(let items) = replies.first, !items.isEmpty {
            // Nested in RESP2 too.
            let pairs = stride(from: 1, to: items.count, by: 2).map {
                Reply.array([items[$0 - 1], items[$0]])
            }
            return .finished(.array([.bulk(current), .array(pairs)]))
        }
        guard let key = untried.popFirst() else { return .finished(.nullArray) }
        current = key
        return .each([key], pop)
    }
}

extension RequestArguments {
    /// A count for which Redis has one error, whether it is too small or not a number.
    func count(
        at index: Int, atLeast least: Int = 0,
        _ message: String = "value is out of range, must be positive"
    ) throws(CommandFailure) -> Int {
        guard let value = integer(index), value >= least else {
            throw CommandFailure("ERR " + message)
        }
        return Int(value)
    }
}
