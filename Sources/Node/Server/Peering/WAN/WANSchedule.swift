internal import MartletPeerProtocol
internal import Synchronization

/// Gives each frame to another region a departure time, so that a node keeps 'wan-rate-max'.
///
/// This is the generic cell rate algorithm with two clocks. Foreground frames wait only for one
/// another, and background frames for all. So a large batch of hints delays no client, and the
/// background gets the rate that the foreground leaves.
struct WANSchedule: Sendable {
    enum Priority: Sendable {
        case foreground
        /// Hinted handoff, anti-entropy, streaming, and data that would delay the foreground.
        case background
    }

    /// Unused time that may be made up for: a few of the ticks at which frames leave.
    private static let burstNs: UInt64 = 50_000_000
    /// A quarter of the default request timeout.
    private static let foregroundWaitNsMax: UInt64 = 250_000_000
    /// What data for which no client waits may add to the wait of foreground frames.
    private static let deferrableWaitNsMax: UInt64 = 50_000_000
    /// Well within the timeouts of maintenance, so that nothing is sent twice.
    private static let backgroundWaitNsMax: UInt64 = 3_000_000_000

    /// Bytes per second.
    let rate: Int
    /// When the foreground frames so far, and all frames, will have been paid for.
    private var foregroundNs: UInt64 = 0
    private var allNs: UInt64 = 0

    init(rate: Int) { self.rate = rate }

    /// Whether a further message would leave soon enough to be of use.
    func admits(_ priority: Priority, nowNs: UInt64) -> Bool {
        switch priority {
        case .foreground: foregroundNs <= nowNs + Self.foregroundWaitNsMax
        case .background: allNs <= nowNs + Self.backgroundWaitNsMax
        }
    }

    /// The priority of data that no client waits for. It keeps the lag low in the foreground, as
    /// long as that delays no request for long.
    func priority(ofDeferrable size: Int, nowNs: UInt64) -> Priority {
        let endNs = max(foregroundNs, nowNs - min(nowNs, Self.burstNs)) + costNs(of: size)
        return endNs <= nowNs + Self.deferrableWaitNsMax ? .foreground : .background
    }

    private func costNs(of size: Int) -> UInt64 { UInt64(size) * 1_000_000_000 / UInt64(rate) }

    /// Returns when a frame of `size` bytes may leave.
    mutating func reserve(_ size: Int, _ priority: Priority, nowNs: UInt64) -> UInt64 {
        let costNs = self.costNs(of: size)
        let earliestNs = nowNs - min(nowNs, Self.burstNs)
        let departureNs = max(priority == .foreground ? foregroundNs : allNs, earliestNs)
        if priority == .foreground { foregroundNs = departureNs + costNs }
        allNs = max(allNs, earliestNs) + costNs
        return departureNs
    }
}

/// The node's schedule, which all loops share; nil without a limit. Any thread.
final class SharedWANSchedule: Sendable {
    let value = Mutex<WANSchedule?>(nil)
}

extension PeerMessage {
    /// The bytes of the key's data that it carries.
    var recordSize: Int {
        if case .write(_, _, _, let record, _, _, _, _, _) = self { return record.count }
        if case .propose(_, _, let write) = self { return write.record.count }
        if case .differs(_, let record) = self { return record.count }
        return 0
    }

    var priority: WANSchedule.Priority {
        switch self {
        case .handoff, .tree, .treeTold: .background
        case .write, .propose, .inquiry, .probe, .shown, .outbid, .intent, .check, .lock, .unlock,
            .chosen,
            .cellsWanted, .hint, .hintsWanted, .batch, .batchServed,
            .epochWanted, .forward, .execute, .wait, .bound, .log, .wrote, .wroteBeside,
            .handedOver, .hintsKept, .epochTold, .same, .differs, .forwarded, .executed, .refused,
            .control:
            .foreground
        }
    }
}
