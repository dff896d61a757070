internal import MartletCommands
internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// A quorum read of one key, and all requests that it serves.
///
/// One is under way for a key at a time. Requests that need the replicas and come meanwhile wait
/// for the next, which then serves all of them: it begins after each of them has come, as their own
/// would have, and a hot key costs one round of messages instead of hundreds. Requests on the key
/// from a source that has one waiting wait, too, so that a client's pipeline keeps its order.
struct ReadFlight: InFlight {
    /// A repair that is not acknowledged for so long is helped out by asking one more replica: an
    /// fsync of a slow disk, and then some.
    static let lateRepairNs: UInt64 = 30_000_000

    var quorum: ReadQuorum
    let key: ObjectKey
    /// As it was when the read began: answers are counted by the places in it.
    let replicas: ReplicaSet
    /// The pinned entry of the key's object; somebody else's once the read is detached.
    let handle: CacheHandle
    let askedAtStart: PlaceSet
    let startedNs: UInt64
    /// The last of the deadlines of those that it serves.
    let deadlineNs: UInt64
    /// The fingerprint of the copy that replicas are asked to compare with.
    let comparedFingerprint: UInt64
    /// In the order of arrival; all of them came before the read began.
    var served: [Arrival]
    /// In the order of arrival; these came later.
    var waiting: [Arrival]
    /// What differed, by its fingerprint.
    var differing: [(place: Int, fingerprint: UInt64)] = []
    /// At its end: the object as it was when replicas were asked, where it has changed since.
    var compared: ObjectSnapshot?
    /// What enough replicas must hold before the read is answered, where they differed.
    var merged: ObjectSnapshot?
    /// Since when `merged` is on its way to replicas.
    var settlingNs: UInt64 = 0
    /// The replicas that were asked to compare with `merged`.
    var askedWithMerged = PlaceSet()
    /// Who was asked last beside those asked at the start, and when.
    var lastAsked: (place: Int, atNs: UInt64)?
    /// The replica that was asked because others were slow, and the one that was only probed.
    var hedge: Int?
    var probe: Int?
    /// When the deadlines of its requests are looked at next. While that is not planned, it is the
    /// latest that it may be: the time at which the read is late is planned, and comes before.
    var lookNs: UInt64
    var isLookPlanned = false
    /// Whether fallbacks may be asked, too.
    var hasFallbacks = false
    /// Whether a primary has told what it holds; the coordinator's own copy aside.
    var hasPrimary = false
    /// It may show what came before an overwrite that is above others now.
    var isOverruled = false
    /// Its requests are answered. What is left are answers to come, from which latencies and
    /// repairs are counted: it serves nobody and holds no entry.
    var isDetached = false

    var requestCount: Int { served.count + waiting.count }

    /// Bytes of the values that they bring.
    var payloadSize: Int {
        var size = 0
        // By index: walking a list copies its entries.
        for index in served.indices { size += served[index].request.operation.payloadSize }
        for index in waiting.indices { size += waiting[index].request.operation.payloadSize }
        return size
    }

    /// What its requests are shown; nil: the object as it is now.
    var shown: ObjectSnapshot? { merged ?? compared }

    /// Whether a request from `origin` would overtake one from the same source.
    func isAhead(of origin: Request.Origin) -> Bool {
        served.contains { $0.request.origin.hasSource(of: origin) }
            || waiting.contains { $0.request.origin.hasSource(of: origin) }
    }

    /// When the replica at `place` was asked; nil where others were since.
    func askedNs(_ place: Int) -> UInt64? {
        if let lastAsked, lastAsked.place == place { return lastAsked.atNs }
        return askedAtStart.contains(place) ? startedNs : nil
    }

    /// A stand-in's read goes on without a primary that has failed.
    mutating func failPrimary(_ place: Int) {
        let pr = served.first?.request.consistency.bounded(by: replicas.primaries).pr ?? 0
        quorum.fail(place)
        quorum.relaxPrimaries(to: pr)
    }

    // MARK: What answers mean

    /// The primaries that have answered with less than `merged`, be it that they differed or that
    /// they agreed with what the coordinator had before.
    func behind(_ merged: ObjectSnapshot) -> PlaceSet {
        var behind = PlaceSet()
        for place in 0..<replicas.primaries
        where quorum.isCounted(place) && place != replicas.own {
            let theirs = differing.first { $0.place == place }?.fingerprint
            if (theirs ?? comparedFingerprint) != merged.fingerprint { behind.insert(place) }
        }
        return behind
    }

    /// What it means that the replica at `place` holds what it was asked to compare with.
    func takesSame(from place: Int) -> ReadQuorum.Event {
        guard let merged, !isDetached, !askedWithMerged.contains(place) else {
            return .answered(by: place)
        }
        return takes(comparedFingerprint, from: place, merged)
    }

    /// What it means that the replica at `place` holds the object with this fingerprint.
    func takes(_ fingerprint: UInt64, from place: Int) -> ReadQuorum.Event {
        guard let merged, !isDetached else { return .answered(by: place) }
        return takes(fingerprint, from: place, merged)
    }

    private func takes(
        _ fingerprint: UInt64, from place: Int, _ merged: ObjectSnapshot
    ) -> ReadQuorum.Event {
        fingerprint == merged.fingerprint ? .answered(by: place) : .behind(place)
    }
}

extension ReadFlight {
    /// When its replicas are late: the first of those asked at the start; after that, the one asked
    /// last.
    func lateNs(_ paces: borrowing PeerPaces) -> UInt64 {
        if let asked = lastAsked, asked.place != probe, quorum.isPending(asked.place) {
            return asked.atNs + paces.lateNs(of: replicas.nodes[asked.place])
        }
        if merged != nil { return settlingNs + Self.lateRepairNs }
        var dueNs = UInt64.max
        for place in 0..<PlaceSet.placesMax where quorum.isPending(place) && place != probe {
            dueNs = min(dueNs, startedNs + paces.lateNs(of: replicas.nodes[place]))
        }
        return dueNs
    }

    /// Whether `node` owes it an answer, or the word that it has what it was sent.
    func isWaiting(for node: NodeNumber) -> Bool {
        guard let place = replicas.readPlace(of: node) else { return false }
        return quorum.isPending(place) || quorum.isRepairing(place)
    }

    /// The replicas that were asked have not answered in their time.
    func noteTimeouts(_ context: inout ShardContext) {
        for place in 0..<PlaceSet.placesMax
        where quorum.isPending(place) || quorum.isRepairing(place) {
            context.noteTimeout(of: replicas.nodes[place])
        }
    }

    /// Tells one of its requests that too few replicas have answered.
    ///
    /// - Parameter isServed: whether somebody was asked for it; this node's own copy is there.
    func reject(
        _ arrival: Arrival, isServed: Bool, _ shared: inout CoordinationContext,
        _ context: inout ShardContext
    ) {
        let bounded = arrival.request.consistency.bounded(by: replicas.primaries)
        let shortfall =
            isServed
            ? quorum.shortfall
            : ReadQuorum.Shortfall(
                unaskedOf: bounded.r, pr: bounded.pr, isPrimary: replicas.isHeldHere)
        reject(arrival, shortfall, &shared, &context)
    }

    func reject(
        _ arrival: Arrival, _ shortfall: ReadQuorum.Shortfall, _ shared: inout CoordinationContext,
        _ context: inout ShardContext
    ) {
        let bounded = arrival.request.consistency.bounded(by: replicas.primaries)
        let asked = shortfall.kind == .primaries ? bounded.pr : bounded.r
        guard shortfall.answered < asked else {
            // It had as many as asked for, and none that would have known.
            context.counters.quorumFailures += 1
            return shared.respond(to: arrival.request.origin, ClientError.unknownKey, &context)
        }
        shared.reject(
            arrival.request.origin, since: arrival.atNs, answered: shortfall.answered,
            required: shortfall.required, shortfall.kind == .primaries ? "primaries" : "replicas",
            outcome: arrival.request.operation.kind == .read ? .notDone : .unknown, &context)
    }
}

extension ReadFlight {
    /// The first deadline of all requests that a read is to serve or let wait, and the last of
    /// those that it is for.
    static func times(
        of served: [Arrival], _ waiting: [Arrival], _ replicas: ReplicaSet
    ) -> (firstNs: UInt64, lastNs: UInt64) {
        // One that waits for nobody and serves one request is for that.
        if served.count == 1, waiting.isEmpty {
            return (served[0].deadlineNs, served[0].deadlineNs)
        }
        var (firstNs, lastNs) = (UInt64.max, UInt64.min)
        // By index: walking an array of requests copies each.
        for index in served.indices {
            firstNs = min(firstNs, served[index].deadlineNs)
            if served[index].request.needsRead(replicas) {
                lastNs = max(lastNs, served[index].deadlineNs)
            }
        }
        for index in waiting.indices { firstNs = min(firstNs, waiting[index].deadlineNs) }
        return (firstNs, lastNs)
    }
}
