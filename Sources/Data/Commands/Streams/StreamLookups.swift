internal import MartletObjects
internal import MartletRESP

// The lookups, limits and replies that several stream commands share.

extension StreamEntry {
    var reply: Reply { .array([id.reply, .array(fields.map { .bulk($0) })]) }

    /// For `XREADGROUP … CLAIM`.
    func reply(idleMs: Int64, deliveryCount: UInt64) -> Reply {
        .array([
            id.reply, .array(fields.map { .bulk($0) }), .integer(idleMs), .number(deliveryCount),
        ])
    }
}

extension Reply {
    static func number(_ value: some BinaryInteger) -> Reply { .integer(Int64(clamping: value)) }

    static func fields(_ fields: [(name: String, value: Reply)]) -> Reply {
        .map(fields.flatMap { [.bulk($0.name), $0.value] })
    }
}

extension EvaluationInput {
    /// The time since `ms`, which may be ahead of this node's clock.
    func idleMs(since ms: UInt64) -> Int64 { Int64(clamping: nowMs - min(ms, nowMs)) }

    /// A consumer that polls in vain is noted as seen only this often, since that is a write.
    private static let seenResolutionMs: Int64 = 100

    /// Creates the consumer, or notes that it was seen.
    ///
    /// - Parameter isActive: whether it has got a new or claimed entry.
    func note(
        consumer name: [UInt8], of group: StreamGroupView, isActive: Bool,
        in edits: inout StreamEdits
    ) {
        let old = group.consumer(named: name)
        if let old, !isActive, idleMs(since: old.seenMs) < Self.seenResolutionMs { return }
        var consumer = StreamConsumer(name: name, seenMs: nowMs)
        if !isActive { consumer.activeMs = old?.activeMs }
        edits.set(consumer, inGroup: group.state.name)
        edits.createsConsumer = old == nil
    }

    /// The stream and group that the first two arguments of a command name.
    func streamAndGroup(_ arguments: ArgumentList) throws(CommandFailure)
        -> (stream: StreamView, group: StreamGroupView)
    {
        guard let stream = try stream(), let group = stream.group(named: arguments.argument(2))
        else {
            throw CommandFailure(
                "NOGROUP No such key '\(arguments.text(1))' or consumer group "
                    + "'\(arguments.text(2))'")
        }
        return (stream, group)
    }

    /// The entries at `indices`, unless they are too many for a reply.
    func entries(of stream: StreamView, in indices: Range<Int>) throws(CommandFailure)
        -> [StreamEntry]
    {
        try checkReply(elements: indices.count)
        var budget = makeReplyBudget()
        let extent = stream.extent(of: indices)
        try budget.spend(bytes: extent.bytes, values: extent.values)
        return stream.entries(in: indices)
    }
}

extension StreamGroupView {
    /// Bounds the memory and time of one command to what a large value takes.
    private static let nameBytesMax = 32 << 20

    /// Rejects a command on `count` pending entries, each of which repeats both names, if those
    /// are very long.
    func checkPending(count: Int, consumer: [UInt8] = []) throws(CommandFailure) {
        guard count * (state.name.count + consumer.count) > Self.nameBytesMax else { return }
        throw CommandFailure(
            "ERR the group and consumer names are too long for \(count) entries in one command")
    }
}

extension StreamView {
    /// The group that a subcommand names after its key.
    func group(ofSubcommand arguments: ArgumentList) throws(CommandFailure) -> StreamGroupView {
        guard let group = group(named: arguments.argument(3)) else {
            throw CommandFailure(
                "NOGROUP No such consumer group '\(arguments.text(3))' for key name "
                    + "'\(arguments.text(2))'")
        }
        return group
    }
}
