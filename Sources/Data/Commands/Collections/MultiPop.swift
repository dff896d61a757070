internal import MartletEssentials
internal import MartletRESP

/// `LMPOP` or `ZMPOP`: tries a pop on one key after the other, until one yields elements.
struct MultiPop: MultiKeyCommand {
    /// Where elements are taken.
    enum End: String, Sendable {
        case left = "LEFT"
        case right = "RIGHT"
        case min = "MIN"
        case max = "MAX"

        static let ofLists = [End.left, .right]
        static let ofSortedSets = [End.min, .max]

        var isOfSortedSet: Bool { Self.ofSortedSets.contains(self) }

        var command: String {
            switch self {
            case .left: "LPOP"
            case .right: "RPOP"
            case .min: "ZPOPMIN"
            case .max: "ZPOPMAX"
            }
        }
    }

    var untried: ArraySlice<[UInt8]>
    let end: End
    private var current: [UInt8] = []
    /// Parsed when it is first needed.
    private var pop: Operation?
    private let count: Int
    private var wantsReceipts = false

    init(keys: [[UInt8]], from end: End, count: Int) {
        untried = keys[...]
        self.end = end
        self.count = count
    }

    /// See `Reinsertion`. The caller takes the receipt out of each reply.
    mutating func askForReceipts() { (wantsReceipts, pop) = (true, nil) }

    /// Parses `numkeys key... end [COUNT count]`, which starts at the argument `start`.
    init(_ arguments: any RequestArguments, countAt start: Int, ends: [End]) throws(CommandFailure)
    {
        let total = arguments.argumentCount
        let keyCount = try arguments.count(
            at: start, atLeast: 1, "numkeys should be greater than 0")
        guard keyCount < total - start - 1 else { throw .syntax }
        let place = start + 1 + keyCount
        let name = arguments.keyword(place)
        guard let end = ends.first(where: { Keyword(Array($0.rawValue.utf8)) == name }) else {
            throw .syntax
        }
        var count = 1
        let option = place + 1
        if option < total {
            guard arguments.keyword(option) == "count", option + 1 < total else { throw .syntax }
            count = try arguments.count(
                at: option + 1, atLeast: 1, "count should be greater than 0")
            guard option + 2 == total else { throw .syntax }
        }
        self.init(keys: (start + 1..<place).map { arguments.argument($0) }, from: end, count: count)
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
        let operation = pop ?? parsePop()
        (current, pop) = (key, operation)
        return .each([key], operation)
    }

    private func parsePop() -> Operation {
        wantsReceipts
            ? Operation("martlet.borrow", end.rawValue, String(count))
            : Operation(end.command, String(count))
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
