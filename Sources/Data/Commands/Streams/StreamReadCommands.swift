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
            summary: "Get the entries after an ID from each stream, optionally blocking",
            run: .plan { arguments throws(CommandFailure) in
                try StreamRead(arguments, hasGroup: false)
            }),
        CommandSpec(
            "xreadgroup", arity: -7, type: type, since: "5.0.0",
            flags: [.write, .blocking, .movableKeys], keys: [KeySpec(streamsFrom: 4)],
            complexity: "O(log N) per key and per returned entry",
            summary: "Get new or pending entries as a consumer of a group, optionally blocking",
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
            "martlet.deliver", arity: -7, type: type, since: "0.2.0", flags: .write,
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

    /// `martlet.deliver key group consumer id count ACK|NOACK [idle]`. It may take a stream past
    /// `collection-max`, since a full one must still be consumed.
    private static func deliver(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let after = arguments.keyword(4) == ">" ? nil : try arguments.streamID(4)
        let count = max(1, Int(try arguments.requiredInteger(5)))
        let claimMs = arguments.argumentCount > 7 ? try arguments.requiredInteger(7) : nil
        return KeyOperation(
            .readModifyWrite,
            traits: claimMs == nil ? .undoesRemoval : [.undoesRemoval, .searchesCollection]
        ) {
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
            return try delivery.ofNew(
                countMax: count, awaitsAck: arguments.keyword(6) == "ack", claimMs: claimMs)
        }
    }
}

/// What one consumer gets from one stream.
private struct Delivery {
    let input: EvaluationInput
    let stream: StreamView
    let group: StreamGroupView
    let consumer: [UInt8]

    /// - Parameter claimMs: the idle time from which pending entries come before new ones.
    func ofNew(countMax: Int, awaitsAck: Bool, claimMs: Int64?) throws(CommandFailure) -> Outcome {
        var (state, edits, replies) = (group.state, StreamEdits(), [Reply]())
        if let claimMs { replies = try claim(idleMs: claimMs, countMax: countMax, &edits) }
        let indices = stream.indices(after: state.lastDeliveredID).prefix(
            max(0, countMax - replies.count))
        let entries = try input.entries(of: stream, in: indices)
        replies += entries.map { claimMs == nil ? $0.reply : $0.reply(idleMs: 0, deliveryCount: 0) }
        input.note(consumer: consumer, of: group, isActive: !replies.isEmpty, in: &edits)
        guard !replies.isEmpty else { return Outcome(.null, edits.mutation) }
        try group.checkPending(count: replies.count, consumer: consumer)
        let counters = stream.counters
        for entry in entries where entry.id > state.lastDeliveredID {
            counters.advance(&state, to: entry.id)
            if awaitsAck { edits.set(pending(entry.id, deliveryCount: 1), in: group) }
        }
        edits.set(state)
        return Outcome(.array(replies), edits.mutation)
    }

    /// Takes over the entries that have been idle longest.
    private func claim(idleMs: Int64, countMax: Int, _ edits: inout StreamEdits)
        throws(CommandFailure) -> [Reply]
    {
        var (replies, budget) = ([Reply](), input.makeReplyBudget())
        // A reply with more entries exceeds its budget anyway.
        let idle = longestIdle(atLeastMs: idleMs, countMax: min(countMax, budget.valuesMax / 4))
        try input.checkReply(elements: idle.count)
        try group.checkPending(count: idle.count, consumer: consumer)
        for old in idle where replies.count < countMax {
            let shown = stream.entries(withID: old.id).map {
                $0.reply(
                    idleMs: input.idleMs(since: old.deliveredMs), deliveryCount: old.deliveryCount)
            }
            try budget.spend(on: shown)
            replies += shown
            edits.set(pending(old.id, deliveryCount: old.deliveryCount &+ 1), in: group)
        }
        return replies
    }

    /// Holds at most twice `countMax` entries, however many are pending.
    private func longestIdle(atLeastMs idleMs: Int64, countMax: Int) -> [PendingEntry] {
        var found: [PendingEntry] = []
        func keepOldest() {
            found.sort { ($0.deliveredMs, $0.id) < ($1.deliveredMs, $1.id) }
            found.removeLast(max(0, found.count - countMax))
        }
        _ = group.pending { entry in
            if input.idleMs(since: entry.deliveredMs) >= idleMs, stream.contains(entry.id) {
                found.append(entry)
                if found.count >= 2 * countMax { keepOldest() }
            }
            return false
        }
        keepOldest()
        return found
    }

    func ofPending(after id: StreamID, countMax: Int) throws(CommandFailure) -> Outcome {
        try input.checkReply(elements: min(countMax, group.pendingCount(of: consumer)))
        let found = id.successor.map { group.pending(of: consumer, from: $0, countMax: countMax) }
        var (replies, edits) = ([Reply](), StreamEdits())
        input.note(consumer: consumer, of: group, isActive: false, in: &edits)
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

    private func pending(_ id: StreamID, deliveryCount: UInt64) -> PendingEntry {
        PendingEntry(
            id: id, consumer: consumer, deliveredMs: input.nowMs, deliveryCount: deliveryCount)
    }
}
