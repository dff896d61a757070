/// Decides whether a shard sheds new client commands.
///
/// Two queues can grow unseen: input that the event loop has not read, and reads that wait for the
/// disk. The duration of a pass measures the first, and the latency of a load the second. Commands
/// in flight and replica requests are never shed, since that would waste the work already done for
/// them.
public struct Admission: Sendable {
    /// The delay from which on a queue counts as too long; 0 turns load shedding off.
    public var waitNsMax: UInt64 = 0

    private var loop = DelayGate()
    private var disk = DelayGate()

    /// Whether all new commands are rejected.
    public var isLoopBehind: Bool { loop.isRefusing }
    /// Whether new commands that need a disk read are rejected.
    public var isDiskBehind: Bool { disk.isRefusing }

    mutating func notePass(ns: UInt64, nowNs: UInt64) {
        loop.note(waitNs: ns, targetNs: waitNsMax, nowNs: nowNs)
    }

    mutating func noteLoad(ns: UInt64, nowNs: UInt64) {
        disk.note(waitNs: ns, targetNs: waitNsMax, nowNs: nowNs)
    }
}
