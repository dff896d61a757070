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

extension Operation {
    /// Whether the answer, or what is written, depends on what other replicas hold. A write that
    /// names its causal context does not: it covers what the context says, wherever it is.
    var readsReplicas: Bool {
        switch self {
        case .dynamoPut, .dynamoDelete: false
        case .get, .set, .setExpiring, .setIfAbsent, .getSet, .getEx, .getDel, .append, .size,
            .getRange, .setRange, .increment, .incrementDecimal, .getBit, .setBit, .bitCount,
            .bitPosition, .bitField, .exists, .type, .touch, .expire, .timeToLive, .expireTime,
            .persist, .delete, .objectEncoding, .objectRefcount, .objectIdleTime,
            .objectFrequency, .memoryUsage, .dump, .restore, .dynamoGet, .readEntry,
            .dynamoExport, .dynamoImport, .deleteUnchanged, .version, .transaction:
            kind != .blindWrite
        }
    }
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
        if injected(.getAsksNobody), case .get = self { return true }
        if injected(.deleteAsksNobody), case .delete = self { return true }
        if injected(.deleteAsksNobody), case .getDel = self { return true }
        if injected(.conditionAsksNobody), case .set = self { return true }
        if injected(.conditionAsksNobody), case .setIfAbsent = self { return true }
        if injected(.conditionAsksNobody), case .getSet = self { return true }
        if injected(.deadlineAsksNobody), case .expire = self { return true }
        if injected(.deadlineAsksNobody), case .persist = self { return true }
        if injected(.deadlineAsksNobody), case .getEx = self { return true }
        if injected(.changeAsksNobody), case .append = self { return true }
        if injected(.changeAsksNobody), case .setRange = self { return true }
        if injected(.changeAsksNobody), case .setBit = self { return true }
        if injected(.changeAsksNobody), case .bitField = self { return true }
        return false
    }
}
