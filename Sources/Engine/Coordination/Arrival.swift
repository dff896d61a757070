internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletReplication

/// A request and when it came: its time-out counts from there, wherever it had to wait.
struct Arrival: Sendable {
    var request: Request
    var atNs: UInt64

    var deadlineNs: UInt64 { atNs + UInt64(request.consistency.timeoutMs) * 1_000_000 }
}

extension Request.Origin {
    var source: Source {
        switch self {
        case .client(let number): .client(number >> 32)
        case .peer(let link, _): .peer(link)
        case .transaction(let slot, _): .transaction(slot: slot)
        }
    }

    /// Whether both come over one connection.
    func hasSource(of other: Request.Origin) -> Bool { source == other.source }
}

extension Arrival {
    /// Whether this is a write of the source that `later` comes from, too.
    func isWrite(before later: Request) -> Bool {
        request.operation.kind != .read && request.origin.hasSource(of: later.origin)
    }
}

/// Empty lists that reads have left, for those to come: to allocate and free one is a twentieth of
/// what a read costs.
struct ArrivalLists: Sendable {
    private static let countMax = 1024
    private static let capacityMax = 4

    private var spare: [[Arrival]] = []

    /// A list of one.
    mutating func make(_ arrival: consuming Arrival) -> [Arrival] {
        var list = spare.popLast() ?? []
        list.append(arrival)
        return list
    }

    mutating func giveBack(_ list: consuming [Arrival]) {
        guard list.isEmpty, list.capacity <= Self.capacityMax, spare.count < Self.countMax else {
            return
        }
        spare.append(list)
    }
}

extension Request {
    /// Whether the command depends on more than the copy of its coordinator. One that stands in
    /// always looks for what it may not know.
    @inline(__always)
    func needsRead(_ replicas: ReplicaSet) -> Bool {
        guard operation.readsReplicas else { return false }
        if operation.skipsReadByInjectedBug { return false }
        guard replicas.isHeldHere else { return true }
        let consistency = self.consistency.among(replicas.primaries)
        return replicas.primaries > 1 && max(consistency.r, consistency.pr) > 1
    }

    /// Whether the command has read what was acknowledged before it began: then whatever it has
    /// not covered came after what it has answered by.
    @inline(__always)
    func hasSeenAll(
        _ replicas: ReplicaSet, _ unreached: PlaceSet
    ) -> Bool {
        guard replicas.isHeldHere, needsRead(replicas),
            !injected(.coversWhatCameAfter)
        else { return false }
        let bounded = self.consistency.bounded(by: replicas.primaries)
        // With fewer primaries than that, fallbacks may have answered for some.
        let primaries = replicas.primaries - unreached.count(below: replicas.primaries)
        return bounded.r >= bounded.w && bounded.r <= primaries
    }

}

extension Operation {
    @inline(__always)
    fileprivate var skipsReadByInjectedBug: Bool {
        if injected(.getAsksNobody) { return name == "get" }
        if injected(.deleteAsksNobody) { return ["del", "unlink", "getdel"].contains(name) }
        if injected(.conditionAsksNobody) { return ["set", "setnx", "getset"].contains(name) }
        if injected(.deadlineAsksNobody) {
            return ["expire", "pexpire", "expireat", "pexpireat", "persist", "getex"].contains(name)
        }
        if injected(.changeAsksNobody) {
            return ["append", "setrange", "setbit", "bitfield", "bitfield_ro"].contains(name)
        }
        return false
    }
}
