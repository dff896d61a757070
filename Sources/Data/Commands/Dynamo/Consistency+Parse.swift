internal import MartletEssentials
public import MartletPlacement
internal import MartletRESP

// Quorums as clients write them: `DGET key R 2`, `CONSISTENCY W QUORUM`.

extension Quorum {
    /// What a text that is no quorum is answered.
    public static let expectation =
        "a quorum is an integer from 0 to \(numberMax), ONE, QUORUM, ALL or DEFAULT"

    /// Reads an integer or a name, in whichever case; nil for anything else.
    public init?(_ text: [UInt8]) {
        switch Keyword(text) {
        case "one": self = .one
        case "quorum": self = .quorum
        case "all": self = .all
        case "each": self = .each
        case "default": self = .default
        default:
            guard let number = Int64(decimal: text), 0 <= number, number <= Self.numberMax else {
                return nil
            }
            self = .number(Int(number))
        }
    }
}

extension ConsistencyOverride {
    /// Reads the arguments of `CONSISTENCY [name value]…`, the command's name included. All that
    /// is not named stays as in `before`.
    public init(
        arguments: [[UInt8]], before: ConsistencyOverride
    ) throws(CommandFailure) {
        self = before
        try read(ArgumentList(arguments), from: 1, allowed: [.r, .w, .pr, .pw, .dw, .timeout])
    }

    /// Reads pairs of a name and a value up to the last argument.
    mutating func read(
        _ arguments: some RequestArguments, from first: Int, allowed: [Keyword]
    ) throws(CommandFailure) {
        var index = first
        while index < arguments.argumentCount {
            let name = arguments.keyword(index)
            guard allowed.contains(name), index + 1 < arguments.argumentCount else {
                throw .syntax
            }
            if name == .timeout {
                timeoutMs = try Self.readTimeout(arguments, index + 1)
            } else {
                try assign(name, arguments.argument(index + 1))
            }
            index += 2
        }
    }

    private static func readTimeout(
        _ arguments: some RequestArguments, _ index: Int
    ) throws(CommandFailure) -> Int {
        let timeoutMs = try arguments.requiredInteger(index)
        guard 1 <= timeoutMs, timeoutMs <= timeoutMsMax else {
            throw CommandFailure("ERR TIMEOUT must be between 1 and \(timeoutMsMax) milliseconds")
        }
        return Int(timeoutMs)
    }

    private mutating func assign(
        _ keyword: Keyword, _ text: [UInt8]
    ) throws(CommandFailure) {
        guard let quorum = Quorum(text) else {
            throw CommandFailure("ERR \(Quorum.expectation)")
        }
        let place: Quorums.Name =
            switch keyword {
            case .r: .r
            case .w: .w
            case .pr: .pr
            case .pw: .pw
            default: .dw
            }
        if quorum == .number(0), !place.mayBeZero {
            throw CommandFailure("ERR R and W must be at least 1")
        }
        if quorum == .each, place != .w { throw CommandFailure("ERR only W can be EACH") }
        quorums[place] = quorum
    }
}
