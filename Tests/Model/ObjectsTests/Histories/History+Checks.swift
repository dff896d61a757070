import MartletCausality
import MartletObjects

/// What must hold after every history. Expected values come from its events, not from any entry.
extension History {
    /// The first rule that is broken.
    func brokenRule() throws -> String? {
        let whole = merged
        if let rule = try brokenLaw(whole) ?? brokenForm(whole) { return rule }
        if zip(events, events.dropFirst()).allSatisfy({ $1.hasSeen($0) }) {
            let redis = events.reduce(Shown?.none) {
                $1.command.result(on: $0?.at($1.nowMs), index: $1.index, nowMs: $1.nowMs) ?? $0
            }
            for ms in nowMs...nowMs + 2 where Shown(whole, nowMs: ms) != redis?.at(ms) {
                return "sequential commands differ from Redis at \(ms) ms"
            }
        }
        if let rule = returnedIncrement(Shown(whole, nowMs: nowMs)) { return rule }
        // Timestamps decide what a plain `SET` keeps, and which type is shown.
        let types = Set(events.compactMap(\.writtenType))
        guard leadMs == 0, types.count == 1, !events.contains(where: { $0.command == .set }) else {
            return nil
        }
        return (nowMs...nowMs + 1).lazy.compactMap {
            brokenExpectation(Shown(whole, nowMs: $0), $0)
        }
        .first
    }

    private func brokenLaw(_ whole: Object) throws -> String? {
        let (a, b, c) = (replicas[0], replicas[1], replicas[2])
        let bytes = whole.encoded()
        let (ab, ac, bc) = (a.merging(b), a.merging(c), b.merging(c))
        if a.merging(bc).encoded() != bytes || ac.merging(b).encoded() != bytes {
            return "merge is not associative"
        }
        if b.merging(a) != ab || c.merging(a) != ac || c.merging(b) != bc {
            return "merge is not commutative"
        }
        var again = try Object(decoding: bytes)
        if again != whole || again.merge(whole) || again.merge(a) || again.merge(bc) {
            return "merge is not idempotent"
        }
        if replicas.contains(where: { ($0 == whole) != ($0.fingerprint == whole.fingerprint) }) {
            return "digests do not distinguish the states"
        }
        return nil
    }

    /// Outlines and exports describe the key as the whole object does.
    private func brokenForm(_ whole: Object) throws -> String? {
        let head = whole.needsCollections ? try Object(head: whole.outline()) : whole
        let exported = try Object(decoding: whole.inLevel4Form.encoded())
        if head.lifetime != whole.lifetime || head.fingerprint != whole.fingerprint {
            return "the outline differs"
        }
        if exported.hasSpans || exported.hasMarks { return "an export needs level 5" }
        for ms in nowMs...nowMs + 2 {
            let shown = Shown(whole, nowMs: ms)
            if head.isLive(nowMs: ms) != (shown != nil) { return "it is live without a value" }
            if Shown(exported, nowMs: ms) != shown { return "an export differs at \(ms) ms" }
        }
        return nil
    }

    private func returnedIncrement(_ shown: Shown?) -> String? {
        let isBack = events.contains { write in
            write.command == .increment(shown?.type) && events.contains { $0.removes(write) }
                && (shown?.values[write.element] ?? 0) & 1 << write.index != 0
        }
        return isBack ? "an increment that a removal has seen is back" : nil
    }

    private func brokenExpectation(_ shown: Shown?, _ nowMs: UInt64) -> String? {
        let writes = events.filter(\.command.isWrite)
        let kept = writes.filter { write in !events.contains { $0.removes(write) } }
        let timed = events.filter { $0.deadlineMs != nil }
        func isShown(_ write: Event) -> Bool {
            guard let value = shown?.values[write.element] else { return false }
            return write.isIncrement ? value & 1 << write.index != 0 : true
        }
        // Without a TTL this is every write, so increments also count into a `SET NX`.
        let late = kept.filter { write in timed.allSatisfy { $0.deadlineMs ?? 0 <= write.nowMs } }
        if !late.allSatisfy(isShown) { return "a write after every deadline is lost" }
        guard !events.contains(where: \.concernsField) else { return nil }
        // A key stays timed if each write has found it so, or has been followed by an `EXPIRE`.
        let areTimed = writes.allSatisfy { write in
            write.deadlineMs != nil || write.before?.deadlineMs != nil
                || timed.contains {
                    $0.dot.actor == write.dot.actor && $0.dot.counter == write.dot.counter + 1
                }
        }
        let outlivesUnseenTTL = writes.contains { write in
            timed.contains { $0.deadlineMs ?? 0 <= write.nowMs && !write.hasSeen($0) }
        }
        if areTimed, !outlivesUnseenTTL, !events.contains(where: { $0.command == .expire(nil) }),
            shown != nil, shown?.deadlineMs == nil
        {
            return "the key has lost its TTL"
        }
        return nil
    }
}

extension History.Event {
    fileprivate var isIncrement: Bool { if case .increment = command { true } else { false } }

    fileprivate var concernsField: Bool { if case .expireField = command { true } else { false } }

    /// The inner nil is a string.
    fileprivate var writtenType: CollectionType?? {
        switch command {
        case .increment(let type): .some(type)
        case .add(let type, _): .some(type)
        case .set, .setIfAbsent: .some(nil)
        default: nil
        }
    }

    fileprivate func removes(_ write: Self) -> Bool {
        guard hasSeen(write) else { return false }
        switch command {
        case .delete, .set: return true
        case .remove(.list): return write.element == before?.values.keys.min()
        case .remove(let type), .add(let type, _):
            return write.writtenType == type && write.element == element
        default: return false
        }
    }
}
