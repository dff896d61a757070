internal import MartletObjects
internal import MartletRESP

/// The options of `XTRIM` and `XADD`, and how many entries they remove.
///
/// With `~`, Redis removes only whole nodes. Here every 100 added entries count as a node.
struct StreamTrim: Sendable {
    /// Redis' default of `stream-node-max-entries`.
    static let nodeSize = 100
    /// Redis' default of `LIMIT`.
    private static let limitDefault = 100 * nodeSize

    private enum Threshold { case length(Int), id(StreamID) }

    private var threshold: Threshold?
    private var isApproximate = false
    /// 0 for none.
    private var limit: Int?
    private(set) var createsStream = true
    /// The index of the first argument after the options.
    private(set) var end = 2

    init(_ arguments: ArgumentList, isAdd: Bool) throws(CommandFailure) {
        while end < arguments.argumentCount {
            let (keyword, hasValue) = (arguments.keyword(end), end + 1 < arguments.argumentCount)
            if hasValue, keyword == "maxlen" || keyword == "minid" {
                try readThreshold(arguments, isLength: keyword == "maxlen")
            } else if hasValue, keyword == "limit" {
                end += 1
                limit = Int(try arguments.requiredInteger(end))
                guard limit ?? 0 >= 0 else {
                    throw CommandFailure("ERR The LIMIT argument must be >= 0.")
                }
            } else if isAdd, keyword == "nomkstream" {
                createsStream = false
            } else {
                guard isAdd else { throw .syntax }
                _ = try StreamAddition.RequestedID(arguments.argument(end))
                break
            }
            end += 1
        }
        try validate(isAdd: isAdd)
    }

    private mutating func readThreshold(_ arguments: ArgumentList, isLength: Bool)
        throws(CommandFailure)
    {
        guard threshold == nil else {
            throw Self.misuse("MAXLEN and MINID options at the same time are not compatible")
        }
        end += 1
        let mode = arguments.keyword(end)
        if end + 1 < arguments.argumentCount, mode == "~" || mode == "=" {
            isApproximate = mode == "~"
            end += 1
        }
        guard isLength else { return threshold = .id(try arguments.streamID(end)) }
        let length = try arguments.requiredInteger(end)
        guard length >= 0 else { throw CommandFailure("ERR The MAXLEN argument must be >= 0.") }
        threshold = .length(Int(length))
    }

    private func validate(isAdd: Bool) throws(CommandFailure) {
        if threshold == nil, limit ?? 0 > 0 {
            throw Self.misuse("LIMIT cannot be used without specifying a trimming strategy")
        }
        if threshold == nil, !isAdd {
            throw Self.misuse("XTRIM must be called with a trimming strategy")
        }
        if limit != nil, !isApproximate {
            throw Self.misuse("LIMIT cannot be used without the special ~ option")
        }
    }

    private static func misuse(_ text: String) -> CommandFailure {
        CommandFailure("ERR syntax error, " + text)
    }

    /// How many of the oldest entries go, counting one that is being added.
    func removedCount(in stream: StreamView, adding added: StreamID? = nil) -> Int {
        let length = stream.count + (added == nil ? 0 : 1)
        let excess: Int
        switch threshold {
        case nil: return 0
        case .length(let kept): excess = max(0, length - kept)
        case .id(let id):
            excess = added ?? .max < id ? length : stream.indices(from: id).lowerBound
        }
        guard isApproximate else { return excess }
        let allowed = limit == 0 ? excess : min(excess, limit ?? Self.limitDefault)
        guard allowed < length else { return length }
        return max(0, allowed - (stream.trimmedOfFirstNode + allowed) % Self.nodeSize)
    }
}

extension StreamView {
    /// The number of nodes that Redis would have.
    var nodeCount: Int {
        count == 0 ? 0 : (trimmedOfFirstNode + count - 1) / StreamTrim.nodeSize + 1
    }

    fileprivate var trimmedOfFirstNode: Int {
        (Int(metadata.entriesAdded) - count) % StreamTrim.nodeSize
    }
}
