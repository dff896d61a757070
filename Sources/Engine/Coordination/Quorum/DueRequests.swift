internal import MartletEssentials

/// Tells the requests of a read whose time is over, or that have nobody left to wait for, from the
/// others, in their order.
struct DueRequests {
    let nowNs: UInt64
    private(set) var due: [Arrival] = []
    /// Those that stay, and are answered by this read.
    private(set) var served: [Arrival] = []
    /// Those that stay and wait for another one. What comes after a write that goes on now is
    /// among them: this read knows nothing of that.
    private(set) var waiting: [Arrival] = []
    /// The first deadline of those that stay.
    private(set) var nextNs = UInt64.max
    /// Whose requests stay, and whose writes go on. Looked up and never iterated.
    private var waitingSources: Set<Request.Origin.Source> = []
    private var writingSources: Set<Request.Origin.Source> = []

    init(nowNs: UInt64) { self.nowNs = nowNs }

    /// Takes in a request, which came after those that were taken in before.
    mutating func add(_ arrival: Arrival, _ needsRead: Bool, isServed: Bool) {
        let source = arrival.request.origin.source
        let isPatient = arrival.deadlineNs > nowNs
        guard needsRead ? isPatient : waitingSources.contains(source) else {
            if !needsRead { writingSources.insert(source) }
            return due.append(arrival)
        }
        if isPatient { nextNs = min(nextNs, arrival.deadlineNs) }
        waitingSources.insert(source)
        if isServed, !writingSources.contains(source) {
            served.append(arrival)
        } else {
            waiting.append(arrival)
        }
    }
}
