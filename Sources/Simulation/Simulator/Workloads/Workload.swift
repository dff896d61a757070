/// Clients, operators or faults that act during a run. `Simulation` calls these in this order.
protocol Workload: AnyObject {
    /// Before any fault. Virtual time may pass.
    func setUp()
    /// One step before the faults begin.
    func stepHealthy()
    /// One step while faults come and go. During a lull there are no new ones.
    func step(makesFaults: Bool)
    /// Ends the faults that it has made.
    func endFaults()
    /// Waits for the topology changes that it has requested.
    func finishChanges()
    /// Waits for its remaining requests. All members can reach each other.
    func finish()
    /// Whether it still waits for a reply.
    var isBusy: Bool { get }
    /// Reads its keys. The replicas are equal.
    func readAll()
    /// Checks what its clients have seen.
    func check()
    func report(to exercise: inout Exercise)
}

extension Workload {
    func setUp() {}
    func stepHealthy() {}
    func endFaults() {}
    func finishChanges() {}
    func finish() {}
    var isBusy: Bool { false }
    func readAll() {}
    func check() {}
    func report(to exercise: inout Exercise) {}
}
