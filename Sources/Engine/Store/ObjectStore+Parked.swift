internal import MartletEssentials
internal import MartletRecords

/// Events that wait until their key's object is in memory.
extension ObjectStore {
    var parkedCount: Int { parked.count }
    var hasParkedCoverings: Bool { parked.coveringCount > 0 }

    func isAwaited(load token: UInt64) -> Bool { parked.isAwaited(token) }

    func hasCommand(on key: ObjectKey, from origin: Request.Origin) -> Bool {
        parked.hasCommand(on: key, from: origin)
    }

    /// Lets an event wait until its key's object is in memory; false where too many do.
    ///
    /// - Parameter deadlineNs: until when somebody waits for what comes of it.
    mutating func park(
        _ event: ParkedEvents.Event, for key: ObjectKey, deadlineNs: UInt64 = .max,
        _ scope: inout Scope
    ) -> Bool {
        guard hasRoomToPark(&scope), !scope.routing.isSeeding(key) else { return false }
        let source = event.source
        let token = parked.append(
            event, for: key, deadlineNs: deadlineNs, nowNs: scope.now.monotonicNs)
        guard let token else { return true }
        var names = InlineFirst<[UInt8]>()
        names.append(RecordKey.head(of: key))
        scope.effects.append(.read(names, ReadToken(.objects, token), for: source, after: .none))
        return true
    }

    /// Lets a command wait until it is known which hints its key has; false where too many do.
    mutating func park(
        _ event: ParkedEvents.Event, forHintsOf key: ObjectKey, deadlineNs: UInt64,
        _ scope: inout Scope
    ) -> Bool {
        guard hasRoomToPark(&scope) else { return false }
        let token = parked.append(
            event, for: key.ofStandIn, deadlineNs: deadlineNs, nowNs: scope.now.monotonicNs)
        if let token { scope.errands.append(.hint(.standIn(token: token), key)) }
        return true
    }

    /// The key's record was found damaged, though nobody has asked for it: it is written anew, as
    /// it is in memory, or as others have it. Where too much waits, it is found another time.
    mutating func restore(_ key: ObjectKey, _ scope: inout Scope) {
        guard let slot = look(for: key) else { return _ = park(.restoration, for: key, &scope) }
        rewrite(slot: slot, &scope)
    }

    /// The same for one with stamps that no clock can have given. A load settles them by itself.
    mutating func settleStamps(of key: ObjectKey, _ scope: inout Scope) {
        guard let slot = look(for: key) else { return _ = park(.expiry, for: key, &scope) }
        settleStamps(slot: slot, &scope)
    }

    /// The same for one that is only others' by now: see `Shedding`.
    mutating func shed(_ key: ObjectKey, _ scope: inout Scope) {
        guard let slot = look(for: key) else { return _ = park(.shedding, for: key, &scope) }
        shed(slot: slot, &scope)
    }

    private func hasRoomToPark(_ scope: inout Scope) -> Bool {
        let isFull =
            parked.count >= scope.settings.parkedMax
            || parked.bytes >= scope.settings.parkedBytesMax
        if isFull { scope.counters.overloads += 1 }
        return !isFull
    }

    /// Takes the events that wait for what hints tell of the key.
    mutating func takeWaiting(forHintsOf key: ObjectKey, token: UInt64) -> [ParkedEvents.Waiter]? {
        parked.take(key.ofStandIn, token: token)
    }

    /// Takes what has waited for longer than anybody waits for it.
    mutating func takeLate(nowNs: UInt64) -> [ParkedEvents.Waiter] {
        parked.count > 0 ? parked.takeLate(nowNs: nowNs) : []
    }

    /// Takes what waits for keys of partitions that others hold from now on.
    mutating func takeWaiting(_ change: Routing.Change) -> [ParkedEvents.Waiter] {
        parked.takeAll { change.concerns($0) }
    }
}
