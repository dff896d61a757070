internal import MartletCommands

/// Commands behind an overwrite that may yet have to remove something.
///
/// While an overwrite made here is under way, another coordinator's write may arrive that it has
/// not covered. Nobody knows yet which of the two is the later: what replicas report decides it
/// (`WriteCoordinator`). What looks at the key meanwhile would build on a value that may be
/// removed, so it waits until the overwrite is answered, in its order, and no longer than its own
/// time. Nobody waits where one coordinator writes, or writes follow one another.
struct Contests: Sendable {
    /// By the overwrite that they wait for. Looked up and never iterated.
    private var waiting: [UInt64: [Arrival]] = [:]
    /// When the first of them is to be given up, by the overwrite: one look serves all that are
    /// due, however many they are. Looked up and never iterated.
    private var wakesNs: [UInt64: UInt64] = [:]
    private(set) var count = 0
    /// Of those, the ones that write, or may.
    private(set) var writesCount = 0
    /// Bytes of the values that wait.
    private(set) var bytes = 0

    /// Returns whether a look has to be planned for its deadline.
    mutating func append(_ arrival: Arrival, for write: UInt64) -> Bool {
        waiting[write, default: []].append(arrival)
        count += 1
        bytes += arrival.request.operation.payloadSize
        if arrival.request.operation.kind != .read { writesCount += 1 }
        guard arrival.deadlineNs < wakesNs[write] ?? .max else { return false }
        wakesNs[write] = arrival.deadlineNs
        return true
    }

    /// Whether somebody waits for the write whose time is over.
    func isDue(_ write: UInt64, nowNs: UInt64) -> Bool {
        wakesNs[write].map { $0 <= nowNs } ?? false
    }

    /// Takes those that wait for the write, in their order.
    mutating func take(for write: UInt64) -> [Arrival] {
        let arrivals = waiting.removeValue(forKey: write) ?? []
        wakesNs[write] = nil
        count -= arrivals.count
        for arrival in arrivals {
            bytes -= arrival.request.operation.payloadSize
            if arrival.request.operation.kind != .read { writesCount -= 1 }
        }
        return arrivals
    }
}
