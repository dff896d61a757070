internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletReplication

/// What a request needs of its replicas.
extension Request {
    /// Whether the command depends on more than its coordinator's copy. A fallback always looks for
    /// what its hints may lack.
    @inline(__always)
    func needsRead(_ replicas: ReplicaSet) -> Bool {
        if operation.skipsReadByInjectedBug { return false }
        if needsLock(replicas) { return true }
        guard operation.readsReplicas else { return false }
        guard replicas.isHeldHere else { return true }
        let consistency = self.consistency.among(replicas.primaries)
        return replicas.primaries > 1 && max(consistency.r, consistency.pr) > 1
    }

    /// Whether only a locking round can serve the command.
    @inline(__always)
    func needsLock(_ replicas: ReplicaSet) -> Bool {
        switch locking {
        case .wanted, .kept: replicas.canLock
        case .claims, .queued: replicas.isHeldHere
        case .none, .granted, .waived, .exempt: false
        }
    }

    /// Whether the command has read every write that was acknowledged before it began. Anything
    /// that its own write does not supersede is then a later write.
    @inline(__always)
    func hasSeenAll(_ replicas: ReplicaSet, _ unreached: PlaceSet) -> Bool {
        if locking == .granted { return true }
        guard replicas.isHeldHere, needsRead(replicas) else { return false }
        let bounded = self.consistency.bounded(by: replicas.primaries)
        // With fewer primaries than r, fallbacks may have responded for some.
        let primaries = replicas.primaries - unreached.count(below: replicas.primaries)
        return bounded.r >= bounded.w && bounded.r <= primaries
    }

    /// The acknowledgements that its write needs from a set of so many primaries.
    func writeRequirement(among primaries: Int) -> WriteQuorum.Requirement {
        let bounded = consistency.bounded(by: primaries)
        var (w, pw) = (bounded.w, bounded.pw)
        if injected(.answersBeforeQuorum) { (w, pw) = (max(1, w - 1), max(0, pw - 1)) }
        if injected(.countsFallbacksForPw) { (w, pw) = (max(w, pw), 0) }
        if injected(.ignoresPw) { pw = 0 }
        return WriteQuorum.Requirement(w: w, pw: pw, dw: bounded.dw)
    }

    /// Why its write cannot succeed; nil if it may.
    ///
    /// - Parameter fallbacks: how many of them are reachable.
    func writeShortfall(
        _ replicas: ReplicaSet, _ unreached: PlaceSet, fallbacks: Int
    ) -> WriteQuorum.Shortfall? {
        func shortfall(in places: PlaceSet) -> WriteQuorum.Shortfall? {
            let reached = places.subtracting(unreached).count
            return writeRequirement(among: places.count).shortfall(
                primaries: reached, fallbacks: min(fallbacks, places.count - reached))
        }
        return shortfall(in: PlaceSet(first: replicas.primaries))
            ?? replicas.nextPrimaries.flatMap(shortfall)
    }
}

extension Operation {
    private static let ttlCommands = [
        "expire", "pexpire", "expireat", "pexpireat", "persist", "getex",
    ]
    private static let editCommands = ["append", "setrange", "setbit", "bitfield", "bitfield_ro"]

    @inline(__always)
    fileprivate var skipsReadByInjectedBug: Bool {
        if injected(.getAsksNobody) { return name == "get" }
        if injected(.deleteAsksNobody) { return ["del", "unlink", "getdel"].contains(name) }
        if injected(.conditionAsksNobody) { return ["set", "setnx", "getset"].contains(name) }
        if injected(.deadlineAsksNobody) { return Self.ttlCommands.contains(name) }
        if injected(.changeAsksNobody) { return Self.editCommands.contains(name) }
        return false
    }
}

extension Request {
    /// Whether its coordinator would have noticed that its own copy has lost an old write.
    func readsMajority(of replicas: ReplicaSet) -> Bool {
        replicas.isHeldHere && operation.kind != .blindWrite
            && 2 * consistency.bounded(by: replicas.primaries).r > replicas.primaries
    }
}
