internal import MartletCausality
internal import MartletCommands
internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP
internal import MartletRecords

/// What a command does to an object, once it is known what the client has seen.
enum ObjectMutation {
    /// Covers all that the coordinator knows (or adds to it).
    case plain(Mutation)
    /// Covers what `seen` says; nil removes.
    case dynamo(value: [UInt8]?, seen: Sighting)
    /// What the object is to become, by dots that were made elsewhere. Boxed, since it is rare.
    indirect case imported(Object)

    /// Whether it may make the data larger; such writes are refused when the disk is nearly full.
    var addsData: Bool {
        switch self {
        case .plain(.assign), .plain(.increment), .plain(.incrementDecimal): true
        case .plain(.setDeadline), .plain(.delete): false
        case .dynamo(let value, _): value != nil
        case .imported: true
        }
    }
}

/// What a command answers and does.
enum Evaluation {
    /// - Parameter isFound: whether there was a value to look at.
    case reply(Reply, isFound: Bool = false)
    case write(Reply, ObjectMutation)
}

/// An object as a read shows it, and as it travels. A class, so that whatever has one stays small:
/// few reads do.
final class ReadObject: Sendable {
    let object: Object
    let fingerprint: UInt64

    init(_ object: Object) {
        self.object = object
        fingerprint = object.fingerprint
    }
}

/// What commands come to on an object in memory.
extension ObjectCache.Slot {
    /// By how much the members' clocks differ without anybody minding.
    static let clockDifferenceMsMax: UInt64 = 250

    /// What the command answers and does.
    ///
    /// - Parameter shown: the object that a read is to show instead.
    mutating func evaluate(
        _ request: Request, as shown: ReadObject? = nil, _ scope: inout Scope
    ) -> Evaluation {
        let evaluation: Evaluation
        switch request.operation.engineOperation {
        case .dynamoGet:
            let object = shown?.object ?? object
            let token = ContextToken.encode(object.sighting, of: request.key.bytes)
            let values = object.siblings(nowMs: scope.now.wallMs).map { Reply.bulk($0) }
            return .reply(.array([.bulk(token), .array(values)]), isFound: !values.isEmpty)
        case .dynamoExport:
            let object = shown?.object ?? object
            let isLive = object.isLive(nowMs: scope.now.wallMs)
            return .reply(isLive ? .bulk(object.encoded()) : .null, isFound: isLive)
        case .version: return .reply(version(as: shown, &scope))
        case .idleTime: return .reply(idleTime(scope.now))
        case .dynamoPut(let context, let value):
            evaluation = put(value, context, request, &scope)
        case .dynamoDelete(let context): evaluation = put(nil, context, request, &scope)
        case nil, .dynamoImport, .transaction:
            if request.operation.countsAsAccess {
                usedSeconds = UInt32(truncatingIfNeeded: scope.now.wallMs / 1000 + 1)
            }
            let current: StringView?
            if let shown {
                current = shown.object.visible(nowMs: scope.now.wallMs)
            } else {
                current = object.visible(nowMs: scope.now.wallMs)
            }
            let input = EvaluationInput(
                string: current, nowMs: evaluationMs(request.operation, as: shown, scope.now),
                valueSizeMax: scope.settings.valueSizeMax)
            let outcome = request.operation.evaluate(input)
            guard let mutation = outcome.mutation else {
                return .reply(outcome.reply, isFound: current != nil)
            }
            evaluation = .write(outcome.reply, .plain(mutation))
        }
        if scope.isSpaceLow, case .write(_, let mutation) = evaluation, mutation.addsData {
            return .reply(ClientError.diskFull)
        }
        return evaluation
    }

    /// The time for `operation`. What is left of a deadline is never more than it was set to: the
    /// clock of who has set it may be a little later, as its stamp tells. One that is much later is
    /// no clock's: stamps go past a flush's, too.
    private func evaluationMs(
        _ operation: Operation, as shown: ReadObject?, _ now: Now
    ) -> UInt64 {
        guard operation.readsTimeToLive else { return now.wallMs }
        let stamp = shown?.object.latestStamp ?? object.latestStamp
        let isClocks = stamp.wallMs <= now.wallMs + Self.clockDifferenceMsMax
        return isClocks ? max(now.wallMs, stamp.wallMs) : now.wallMs
    }

    /// What tells whether a key that is watched has changed: by somebody, by its deadline, or by a
    /// flush, which leaves nothing to compare.
    private func version(as shown: ReadObject?, _ scope: inout Scope) -> Reply {
        let fingerprint = shown?.fingerprint ?? object.fingerprint
        let isExpired =
            shown?.object.isExpired(nowMs: scope.now.wallMs)
            ?? object.isExpired(nowMs: scope.now.wallMs)
        let flush = scope.routing.flushStamp.rawValue &* 0x9E37_79B9_7F4A_7C15
        return .integer(Int64(bitPattern: fingerprint ^ flush ^ (isExpired ? 1 : 0)))
    }

    /// In seconds: since a client asked for the value here, as far as memory tells, or since it was
    /// written anywhere.
    private func idleTime(_ now: Now) -> Reply {
        guard object.isLive(nowMs: now.wallMs) else { return .null }
        let usedMs = max(object.latestStamp.wallMs, UInt64(usedSeconds) * 1000)
        return .integer(Int64((now.wallMs - min(now.wallMs, usedMs)) / 1000))
    }

    // MARK: What clients say that they have seen

    private func put(
        _ value: [UInt8]?, _ context: [UInt8], _ request: Request, _ scope: inout Scope
    ) -> Evaluation {
        let seen: Sighting
        do {
            seen = try ContextToken.decode(context, of: request.key.bytes)
        } catch {
            return .reply(.error(error.text))
        }
        let unseen = object.entries.count { !seen.context.contains($0.dot) }
        guard isPlausible(seen.context, scope.now) else {
            return .reply(.error(ContextToken.Failure.malformed.text))
        }
        if value != nil, unseen >= scope.settings.siblingsMax {
            let text = "ERR \(unseen) siblings: read them with DGET and write with its context"
            return .reply(.error(text))
        }
        let excess = object.excess(
            writing: value, seen: seen, siblingBytesMax: scope.siblingBytesMax)
        if let excess { return .reply(.error(excess.text)) }
        return .write(.null, .dynamo(value: value, seen: seen))
    }

    /// Contexts come back from clients, who may have made them up. An actor beyond all that runs
    /// come to would drive this node's own epochs past it, and a further one further: so it has to
    /// be known here.
    private func isPlausible(_ seen: CausalContext, _ now: Now) -> Bool {
        let limitMs = now.wallMs + Life.aheadMsMax
        guard seen.newestEpochMs() > limitMs else { return true }
        let known = object.context
        let areEntriesKnown = seen.entries.allSatisfy { entry in
            entry.actor.epochMs <= limitMs
                || entry.counter <= known.highestCounter(of: entry.actor)
        }
        return areEntriesKnown
            && seen.exceptions.allSatisfy { dot in
                dot.actor.epochMs <= limitMs
                    || dot.counter <= known.highestCounter(of: dot.actor)
            }
    }

    /// What the writer of `dot` knows now: what it had seen, and its own write. Not all that the
    /// object knows, or its next write would cover siblings that it has never read.
    ///
    /// - Parameter exceptionsMax: dots beyond gaps that it may gather before those are left out
    ///   whose values have been replaced.
    func token(seen: Sighting, _ dot: Dot, exceptionsMax: Int) -> [UInt8] {
        var seen = seen
        seen.context.insert(dot)
        if seen.context.exceptions.count > exceptionsMax {
            // Beside a sibling that it never reads, each of a client's writes lies beyond a gap.
            seen.context.filterExceptions { dot in object.entries.contains { $0.dot == dot } }
        }
        return ContextToken.encode(seen, of: key.bytes)
    }
}

extension Object.Excess {
    fileprivate var text: String {
        switch self {
        case .siblings(let bytes):
            "ERR \(bytes) bytes of siblings: read them with DGET and write with its context"
        case .events:
            "ERR the causal context has too many gaps: read the key with DGET and write with its "
                + "context"
        }
    }
}

extension ObjectMutation {
    /// Whether replicas are to say what it leaves beside it.
    var isOverwrite: Bool {
        if case .plain(let plain) = self { plain.isOverwrite } else { false }
    }
}
