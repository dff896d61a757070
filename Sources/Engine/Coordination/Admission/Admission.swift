/// Decides whether a shard takes on what clients begin anew.
///
/// Two queues of a shard can grow without anybody seeing it: what its loop has not come to, and
/// what waits for the disk. The first is seen by how long passes take (whatever came during one has
/// waited for its end), the second by how long loads take. What is under way, and what other
/// coordinators ask of this shard as a replica, is always carried out: refusing that would waste
/// the work already done for it elsewhere.
public struct Admission: Sendable {
    /// Waits from this on are too long, in ns; 0: none is.
    public var waitNsMax: UInt64 = 0

    private var loop = DelayGate()
    private var disk = DelayGate()

    /// Whether the loop is so far behind that nothing new is begun.
    public var isLoopBehind: Bool { loop.isRefusing }
    /// Whether the disk is so far behind that nothing new is begun that has to read it.
    public var isDiskBehind: Bool { disk.isRefusing }

    /// A pass of the loop took so long.
    mutating func notePass(ns: UInt64, nowNs: UInt64) {
        loop.note(waitNs: ns, targetNs: waitNsMax, nowNs: nowNs)
    }

    /// A record that memory did not hold was there after so long.
    mutating func noteLoad(ns: UInt64, nowNs: UInt64) {
        disk.note(waitNs: ns, targetNs: waitNsMax, nowNs: nowNs)
    }
}
