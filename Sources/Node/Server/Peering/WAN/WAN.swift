internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlatform
internal import MartletSettings
internal import Synchronization

/// What one loop's connections to other regions share: compression, the rate limit and statistics.
///
/// Confined to its loop.
final class WAN {
    let compressor = FrameCompressor()
    private(set) var codec: CompressedFrame.Codec?
    /// By region. A cluster of one region has none.
    private(set) var traffic: [String: WANTraffic] = [:]
    /// The regions of the members outside this node's.
    private var regions: [NodeNumber: String] = [:]
    private var shared = SharedWANSchedule()
    /// A copy from the last tick or reservation, so that admitting a message takes no lock. It
    /// includes the deferrable messages since then, which have no frame yet.
    private var schedule: WANSchedule?
    private var nowNs: UInt64 = 0
    /// The outputs with frames that wait for their departure.
    private var waiting: [PeerOutput] = []

    var isLimited: Bool { schedule != nil }

    func configure(_ configuration: Configuration, sharing shared: SharedWANSchedule) {
        codec =
            switch configuration.wanCompression {
            case .none: nil
            case .lz4: .lz4
            case .zstd: .zstd
            }
        self.shared = shared
        let rate = configuration.wanRateMax
        schedule = shared.value.withLock { schedule in
            if schedule?.rate != rate { schedule = rate.map(WANSchedule.init) }
            return schedule
        }
        nowNs = SystemClock.monotonicNs()
    }

    func update(_ topology: Topology, as node: NodeNumber) {
        guard let own = topology.member(node)?.region else { return }
        let remote = topology.members.filter { $0.region != own }
        regions = Dictionary(uniqueKeysWithValues: remote.map { ($0.number, $0.region) })
        let names = Set(regions.values)
        traffic = Dictionary(uniqueKeysWithValues: names.map { ($0, traffic[$0] ?? WANTraffic()) })
    }

    /// Nil for a member of this node's region.
    func traffic(with node: NodeNumber) -> WANTraffic? { regions[node].flatMap { traffic[$0] } }

    func admits(_ priority: WANSchedule.Priority) -> Bool {
        schedule?.admits(priority, nowNs: nowNs) ?? true
    }

    func priority(ofDeferrable size: Int) -> WANSchedule.Priority {
        schedule?.priority(ofDeferrable: size, nowNs: nowNs) ?? .foreground
    }

    /// Counts a deferrable message of this pass against the next ones.
    func anticipate(_ size: Int, _ priority: WANSchedule.Priority) {
        _ = schedule?.reserve(size, priority, nowNs: nowNs)
    }

    /// Returns when the frame may leave; nil for at once.
    func reserve(_ size: Int, _ priority: WANSchedule.Priority) -> UInt64? {
        guard isLimited else { return nil }
        nowNs = SystemClock.monotonicNs()
        let departureNs = shared.value.withLock { shared in
            defer { schedule = shared }
            return shared?.reserve(size, priority, nowNs: nowNs) ?? 0
        }
        return departureNs > nowNs ? departureNs : nil
    }

    func noteWaiting(_ output: PeerOutput) {
        if !waiting.contains(where: { $0 === output }) { waiting.append(output) }
    }

    /// To be called every 10 ms.
    func ticked() {
        guard isLimited || !waiting.isEmpty else { return }
        nowNs = SystemClock.monotonicNs()
        schedule = shared.value.withLock { $0 }
        let dueNs = isLimited ? nowNs : .max
        waiting = exchange(&waiting, with: []).filter { $0.writeFrames(dueBy: dueNs) }
    }

    func secondPassed() {
        for region in traffic.values { region.secondPassed() }
    }
}
