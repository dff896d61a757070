internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletRecords
internal import MartletReplication

/// The reads that are under way, how they end, and what their ends tell of the replicas.
struct ReadTable: Sendable {
    /// Answers that are still to come are waited for by so many reads at most; past it, those of
    /// further reads are not counted.
    private static let detachedMax = 1024
    /// Where more wait for a read they are not looked through for each that comes.
    private static let lookedAtMax = 64

    /// Where the first so many requests of a read came from.
    private struct KnownSources: Sendable {
        var sources: Set<Request.Origin.Source> = []
        var count = 0
    }

    var flights = FlightTable<ReadFlight>(.read)
    var paces = PeerPaces()
    /// Requests that reads serve or let wait.
    private(set) var requestCount = 0
    /// Bytes of the values that these requests bring.
    private(set) var bytes = 0
    /// By read, where many wait. Looked up, as the sources in it are, and never iterated.
    private var known: [UInt64: KnownSources] = [:]
    /// Reads whose requests are answered and that only wait for answers to count.
    private var detachedCount = 0
    /// The reads that repair replicas after their answer, by key: one for a key at a time. Looked
    /// up and never iterated.
    private var backgroundRepairs: [ObjectKey: UInt64] = [:]

    /// Whether anybody waits for a read.
    var isAwaited: Bool { flights.count > detachedCount }

    /// Of the requests, those that write, or may. Looks at all of them.
    var writesCount: Int {
        flights.ids.reduce(0) { count, id in
            count
                + flights.look(id) { flight in
                    guard let flight else { return 0 }
                    return (flight.served + flight.waiting).count {
                        $0.request.operation.kind != .read
                    }
                }
        }
    }

    @inline(__always)
    mutating func insert(_ flight: consuming ReadFlight) -> UInt64 {
        requestCount += flight.requestCount
        bytes += flight.payloadSize
        return flights.insert(flight)
    }

    /// Whether a request from `origin` would overtake one from the same source.
    mutating func isAhead(_ id: UInt64, of origin: Request.Origin) -> Bool {
        let count = flights.look(id) { $0?.requestCount ?? 0 }
        guard count > Self.lookedAtMax else {
            return flights.look(id) { $0?.isAhead(of: origin) } ?? false
        }
        var known = self.known[id] ?? KnownSources()
        self.known[id] = nil
        flights.look(id) { flight in
            guard let flight else { return }
            let served = flight.served.count
            for index in known.count..<count {
                let arrival = index < served ? flight.served[index] : flight.waiting[index - served]
                known.sources.insert(arrival.request.origin.source)
            }
        }
        known.count = count
        defer { self.known[id] = known }
        return known.sources.contains(origin.source)
    }

    /// Some of its requests have ended.
    mutating func keep(_ id: UInt64, served: [Arrival], waiting: [Arrival]) {
        forgetSources(of: id)
        _ = flights.update(id) { flight in
            flight.served = served
            flight.waiting = waiting
        }
    }

    private mutating func forgetSources(of id: UInt64) { if !known.isEmpty { known[id] = nil } }

    mutating func noteWaiting(_ request: Request) {
        requestCount += 1
        bytes += request.operation.payloadSize
    }

    mutating func noteEnded(_ requests: [Arrival]) {
        requestCount -= requests.count
        for one in requests { bytes -= one.request.operation.payloadSize }
    }

    // MARK: Repairs that nobody waits for

    /// Returns whether the read may repair replicas after its end.
    mutating func beginRepair(of key: ObjectKey, by id: UInt64) -> Bool {
        guard backgroundRepairs[key] == nil, detachedCount < Self.detachedMax else { return false }
        backgroundRepairs[key] = id
        return true
    }

    mutating func endRepair(of key: ObjectKey, _ context: inout ShardContext) {
        if let id = backgroundRepairs[key] { forget(id, &context) }
    }

    // MARK: The end

    /// Takes a read's requests out. Where answers are still to come, the flight stays for them,
    /// detached.
    mutating func finish(
        _ id: UInt64, _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> ReadFlight? {
        forgetSources(of: id)
        guard let isQuiet = flights.update(id, { $0.quorum.isQuiet }) else { return nil }
        let isKept = !isQuiet && !injected(.answersLateReads) && detachedCount < Self.detachedMax
        guard isKept else { return remove(id, &shared, &store, &context) }
        var found = flights.update(id) { flight -> ReadFlight in
            let whole = flight
            flight.served = []
            flight.waiting = []
            flight.isDetached = true
            return whole
        }
        found?.update { flight in
            detachedCount += 1
            if let hedge = flight.hedge, flight.quorum.isCounted(hedge) {
                context.counters.hedgesWon += 1
            }
            end(&flight, &shared, &store)
        }
        return consume found
    }

    private mutating func end(
        _ flight: inout ReadFlight, _ shared: inout CoordinationContext, _ store: inout ReplicaStore
    ) {
        requestCount -= flight.requestCount
        // None of them has a value, as a rule.
        if bytes > 0 { bytes -= flight.payloadSize }
        flight.compared = shared.keys.endRead(flight.handle, &store)
    }

    /// Takes a read out with all its requests.
    mutating func remove(
        _ id: UInt64, _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> ReadFlight? {
        forgetSources(of: id)
        var found = flights.remove(id)
        found?.update { flight in
            if !flight.quorum.isQuiet { forgetPending(of: flight, &context) }
            end(&flight, &shared, &store)
        }
        // Said, or all of it would be copied.
        return consume found
    }

    /// Ends a detached flight.
    mutating func forget(_ id: UInt64, _ context: inout ShardContext) {
        guard let flight = flights.remove(id) else { return }
        forgetPending(of: flight, &context)
        detachedCount -= 1
        if backgroundRepairs[flight.key] == id { backgroundRepairs[flight.key] = nil }
    }

    /// A flight ends with answers outstanding, which nobody will connect with it any more.
    mutating func forgetPending(of flight: ReadFlight, _ context: inout ShardContext) {
        guard !flight.quorum.isQuiet else { return }
        let nowNs = context.now.monotonicNs
        for place in 0..<PlaceSet.placesMax where flight.quorum.isPending(place) {
            paces.noteUnanswered(
                flight.replicas.nodes[place], askedNs: flight.askedNs(place) ?? nowNs,
                nowNs: nowNs)
        }
    }

    /// Ends these reads, and returns their requests.
    mutating func interrupt(
        where isConcerned: (ReadFlight) -> Bool, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> [Arrival] {
        var interrupted: [Arrival] = []
        for id in flights.ids {
            let isDetached = flights.look(id) { flight in
                flight.flatMap { isConcerned($0) ? $0.isDetached : nil }
            }
            guard let isDetached else { continue }
            guard !isDetached else {
                forget(id, &context)
                continue
            }
            guard let flight = remove(id, &shared, &store, &context) else { continue }
            store.unpin(flight.handle)
            interrupted += flight.served
            interrupted += flight.waiting
        }
        return interrupted
    }
}
