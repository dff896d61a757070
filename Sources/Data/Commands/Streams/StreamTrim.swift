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
    private var policy: StreamRemoval.Policy?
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
            } else if policy == nil, let given = StreamRemoval.Policy(keyword) {
                policy = given
            } else if isAdd, keyword == "nomkstream" {
                createsStream = false
            } else if isAdd, keyword == "idmp" || keyword == "idmpauto" {
                // Ignoring the option would add the entry again for each retry.
                throw CommandFailure(
                    "ERR IDMP and IDMPAUTO are not supported: use DCALL ONCE to add an entry at "
                        + "most once")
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

    var traits: KeyOperation.Traits {
        policy == .onlyAcknowledged ? .searchesCollection : []
    }

    /// The removals and their number, which exceeds the stream's length if the added entry goes
    /// too.
    func edits(
        of stream: StreamView, adding added: StreamID? = nil, _ metadata: inout StreamMetadata
    ) throws(CommandFailure) -> (StreamEdits, count: Int) {
        let wanted = removedCount(in: stream, adding: added)
        guard wanted > 0, let policy, policy != .keepReferences, stream.groupCount > 0 else {
            var edits = StreamEdits()
            if wanted > 0, let last = wanted > stream.count ? added : stream.id(at: wanted - 1) {
                edits.removeEntries(through: last)
            }
            return (edits, wanted)
        }
        var end = min(wanted, stream.count)
        if policy == .onlyAcknowledged {
            // Newer entries go in place of pending ones, but none that a group has yet to read.
            if case .length = threshold { end = stream.count }
            for group in stream.groups() {
                end = min(end, stream.indices(after: group.state.lastDeliveredID).lowerBound)
            }
        }
        var removal = try StreamRemoval(from: stream, policy, count: min(end, wanted))
        var index = 0
        while index < end, removal.count < wanted {
            if removal.mayRemove(stream.id(at: index)) { removal.remove(stream.id(at: index)) }
            index += 1
        }
        if removal.count > 0, removal.greatestID != stream.id(at: removal.count - 1) {
            metadata.maxDeletedID = max(metadata.maxDeletedID, removal.greatestID)
        }
        return (removal.edits, policy == .onlyAcknowledged ? removal.count : wanted)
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
