internal import MartletObjects
internal import MartletRESP

/// `XREAD` and `XREADGROUP`, and the internal commands with which `StreamRead` reads one key.
///
/// Those reply with an array of entries, with null if there is nothing new, or with a `Missing`.
enum StreamReadCommands {
    enum Missing: Int64 { case key, group }

    private static let type = StreamCommands.type

    static let all: [CommandSpec] = [
        CommandSpec(
            "xread", arity: -4, type: type, since: "5.0.0",
            flags: [.readonly, .blocking, .movableKeys], keys: [KeySpec(streamsFrom: 1)],
            complexity: "O(log N) per key, and O(1) per returned entry",
            summary: "Get the entries after an ID from each stream, or wait for some",
            run: .plan { arguments throws(CommandFailure) in
                try StreamRead(arguments, hasGroup: false)
            }),
        CommandSpec(
            "xreadgroup", arity: -7, type: type, since: "5.0.0",
            flags: [.write, .blocking, .movableKeys], keys: [KeySpec(streamsFrom: 4)],
            complexity: "O(log N) per key and per returned entry",
            summary: "Get new or pending entries as a consumer of a group, or wait for some",
            run: .plan { arguments throws(CommandFailure) in
                try StreamRead(arguments, hasGroup: true)
            }),
        CommandSpec(
            "martlet.xread", arity: 4, type: type, since: "0.2.0", flags: .readonly,
            keys: [KeySpec(at: 1, [.readOnly, .access])],
            summary: "Get the entries after an ID, or the last ID for $", isInternal: true,
            run: .key(read)),
        CommandSpec(
            "martlet.xcheck", arity: 3, type: type, since: "0.2.0", flags: .readonly,
            keys: [KeySpec(at: 1, .readOnly)], summary: "Check that a consumer group exists",
            isInternal: true, run: .key(checkGroup)),
        CommandSpec(
            "martlet.deliver", arity: 7, type: type, since: "0.2.0", flags: .write,
            keys: [KeySpec(at: 1, [.readWrite, .access, .update])],
            summary: "Deliver new or pending entries to a consumer", isInternal: true,
            run: .key(deliver)),
    ]

    /// `martlet.xread key id count`
    private static func read(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let after = arguments.keyword(2) == "$" ? nil : try arguments.streamID(2)
        let count = max(1, Int(try arguments.requiredInteger(3)))
        return KeyOperation(.read) { input throws(CommandFailure) in
            let stream = try input.stream() ?? .empty
            guard let after else { return Outcome(stream.metadata.lastID.reply) }
            let indices = stream.indices(after: after).prefix(count)
            let entries = try input.entries(of: stream, in: indices)
            return Outcome(entries.isEmpty ? .null : .array(entries.map(\.reply)))
        }
    }

    /// `martlet.xcheck key group`
    private static func checkGroup(_ arguments: ArgumentList) -> KeyOperation {
        KeyOperation(.read, workload: .constant) { input throws(CommandFailure) in
            let exists = try input.stream()?.group(named: arguments.argument(2)) != nil
            return Outcome(exists ? .null : .integer(Missing.group.rawValue))
        }
    }

    /// `martlet.deliver key group consumer id count ACK|NOACK`. It may take a stream past
    /// `collection-max`, since a full one must still be consumed.
    private static func deliver(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let after = arguments.keyword(4) == ">" ? nil : try arguments.streamID(4)
        let count = max(1, Int(try arguments.requiredInteger(5)))
        return KeyOperation(.readModifyWrite, traits: .undoesRemoval) {
            input throws(CommandFailure) in
            guard let stream = try input.stream() else {
                return Outcome(.integer(Missing.key.rawValue))
            }
            guard let group = stream.group(named: arguments.argument(2)) else {
                return Outcome(.integer(Missing.group.rawValue))
            }
            let delivery = Delivery(
                input: input, stream: stream, group: group, consumer: arguments.argument(3))
            if let after { return try delivery.ofPending(after: after, countMax: count) }
            return try delivery.ofNew(countMax: count, awaitsAck: arguments.keyword(6) == "ack")
        }
    }
}

/// What one consumer gets from one stream.
private struct Delivery {
    let input: EvaluationInput
    let stream: StreamView
    let group: StreamGroupView
    let consumer: [UInt8]

    /// Writes nothing if there is no entry, so that an attempt in vain wakes no other waiter.
    func ofNew(countMax: Int, awaitsAck: Bool) throws(CommandFailure) -> Outcome {
        let indices = stream.indices(after: group.state.lastDeliveredID).prefix(countMax)
        let entries = try input.entries(of: stream, in: indices)
        guard !entries.isEmpty else { return Outcome(.null) }
        try group.checkPending(count: entries.count, consumer: consumer)
        var (state, edits) = (group.state, visit)
        let counters = stream.counters
        for entry in entries where entry.id > state.lastDeliveredID {
            counters.advance(&state, to: entry.id)
            if awaitsAck { edits.set(pending(entry.id, deliveryCount: 1), in: group) }
        }
        edits.set(state)
        return Outcome(.array(entries.map(\.reply)), edits.mutation)
    }

    func ofPending(after id: StreamID, countMax: Int) throws(CommandFailure) -> Outcome {
        try input.checkReply(elements: min(countMax, group.pendingCount(of: consumer)))
        let found = id.successor.map { group.pending(of: consumer, from: $0, countMax: countMax) }
        var (replies, edits) = ([Reply](), visit)
        var budget = input.makeReplyBudget()
        for old in found ?? [] {
            let entries = stream.entries(withID: old.id)
            guard !entries.isEmpty else {
                replies.append(.array([old.id.reply, .nullArray]))
                continue
            }
            let shown = entries.map(\.reply)
            try budget.spend(on: shown)
            replies += shown
            edits.set(pending(old.id, deliveryCount: old.deliveryCount &+ 1), in: group)
        }
        return Outcome(.array(replies), edits.mutation)
    }

    /// Creates the consumer, or notes that it was seen.
    private var visit: StreamEdits {
        var edits = StreamEdits()
        edits.set(StreamConsumer(name: consumer, seenMs: input.nowMs), inGroup: group.state.name)
        return edits
    }

    private func pending(_ id: StreamID, deliveryCount: UInt64) -> PendingEntry {
        PendingEntry(
            id: id, consumer: consumer, deliveredMs: input.nowMs, deliveryCount: deliveryCount)
    }
}
