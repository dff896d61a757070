internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletReplication

/// What a command needs of its replicas before it is evaluated.
extension PendingCommand {
    /// Whether it depends on more than its coordinator's copy. A fallback always looks for what its
    /// hints may lack.
    @inline(__always)
    func needsRead(_ replicas: ReplicaSet) -> Bool {
        if request.operation.skipsReadByInjectedBug { return false }
        return needsLock(replicas) || request.readsOtherCopies(replicas)
    }

    /// Whether only a locking round can serve it.
    @inline(__always)
    func needsLock(_ replicas: ReplicaSet) -> Bool {
        switch lock.need {
        case .waived: false
        case .behindTransaction: replicas.isHeldHere
        case .behindLock, .none:
            request.opensBranch
                ? replicas.isHeldHere
                : (lock.need == .behindLock || request.locksKey) && replicas.canLock
        }
    }
    /// Whether it would read a majority without a lock, while this replica awaits a notice.
    @inline(__always)
    func passesIntent(of acceptor: borrowing Acceptor, _ replicas: ReplicaSet) -> Bool {
        if injected(.readsPassIntents) { return false }
        return !acceptor.isEmpty && !needsLock(replicas) && request.readsMajority(of: replicas)
            && request.operation.readsReplicas && acceptor[request.key]?.isOverdue == false
    }
    /// Whether it has read every write that was acknowledged before it began. Anything that its own
    /// write does not supersede is then a later write.
    @inline(__always)
    func hasSeenAll(_ replicas: ReplicaSet, _ unreached: PlaceSet) -> Bool {

        guard replicas.isHeldHere, needsRead(replicas) else { return false }
        let bounded = request.consistency.bounded(by: replicas.primaries)
        // With fewer primaries than r, fallbacks may have responded for some.
        let primaries = replicas.primaries - unreached.count(below: replicas.primaries)
        return bounded.r >= bounded.w && bounded.r <= primaries
    }
}

/// A request's quorums among its replicas.
extension Request {
    @inline(__always)
    fileprivate func readsOtherCopies(_ replicas: ReplicaSet) -> Bool {
        guard operation.readsReplicas else { return false }
        guard replicas.isHeldHere else { return true }
        let consistency = self.consistency.among(replicas.primaries)
        return replicas.primaries > 1 && max(consistency.r, consistency.pr) > 1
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
