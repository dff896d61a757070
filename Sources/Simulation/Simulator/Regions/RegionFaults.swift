internal import MartletEssentials

/// What goes wrong between regions, or to a whole one. The raw value is its name in the summary.
enum RegionFault: String, CaseIterable {
    case cut = "region cut off"
    case silence = "region cut off silently"
    case loss = "WAN loses frames"
    case delay = "WAN slow"
    case blackout = "power loss in a region"

    static let ofNetwork: [RegionFault] = [.cut, .silence, .loss, .delay]
}

/// Makes one `RegionFault` at a time, beside those of `FaultMaker`.
final class RegionFaults {
    private static let faultOneIn = 20
    /// Long enough for the failure detector's verdict.
    private static let longMsMax = 5000
    private static let shortMsMax = 800
    /// With the `FaultProfile`'s, a message still takes less than the shortest `purge-rest`.
    private static let slowMs = 200
    private static let restartMsMax = 400

    private let cluster: Cluster
    private let layout: RegionLayout
    private let kinds: [RegionFault]
    private var random: SeededRandom
    private var current: (fault: RegionFault, region: Int)?
    private var endNs = UInt64.max
    private(set) var made = Tally()

    init(_ cluster: Cluster, _ layout: RegionLayout, _ kinds: [RegionFault], seed: UInt64) {
        (self.cluster, self.layout, self.kinds) = (cluster, layout, kinds)
        random = SeededRandom(seed: seed)
    }

    func step(makesFaults: Bool) {
        if cluster.timeNs >= endNs { end() }
        guard makesFaults, random.oneIn(Self.faultOneIn) else { return }
        let region = Int.random(in: layout.sizes.indices, using: &random)
        if let current {
            guard current.fault == .cut || current.fault == .silence, random.oneIn(2) else {
                return
            }
            return restartDuringCut(in: region)
        }
        guard let fault = kinds.randomElement(using: &random) else { return }
        begin(fault, at: region)
        let ms = random.oneIn(4) ? Self.longMsMax : Self.shortMsMax
        endNs = cluster.timeNs + (fault == .blackout ? 0 : random.durationNs(upToMs: ms))
    }

    /// It lasts until `end`.
    func begin(_ fault: RegionFault, at region: Int) {
        note(fault.rawValue, region)
        current = (fault, region)
        switch fault {
        case .cut: cluster.setCut(true, around: region)
        case .silence: cluster.wideArea?.silentRegion = region
        case .loss: cluster.wideArea?.lossOneIn = Int.random(in: 3...20, using: &random)
        case .delay: cluster.wideArea?.delayMs = Self.slowMs
        case .blackout: restart(cluster.members(in: region), losesPower: true)
        }
    }

    func end() {
        guard let (fault, region) = current.take() else { return }
        cluster.trace.note(.faults, RegionLayout.name(region), "end of: \(fault.rawValue)")
        if fault == .cut { cluster.setCut(false, around: region) }
        cluster.wideArea?.silentRegion = nil
        cluster.wideArea?.lossOneIn = nil
        cluster.wideArea?.delayMs = layout.delayMs
        endNs = .max
    }

    /// One node, or all of the region.
    func restartDuringCut(in region: Int) {
        let nodes = cluster.members(in: region).shuffled(using: &random)
        note("restart during a region's cut", region)
        restart(random.oneIn(3) ? nodes : Array(nodes.prefix(1)), losesPower: false)
    }

    private func restart(_ nodes: [Machine], losesPower: Bool) {
        for node in nodes where node.isRunning {
            cluster.crash(node.index, losesPower: losesPower)
            cluster.plan(
                .restart(node: node.index), inNs: random.durationNs(upToMs: Self.restartMsMax))
        }
    }

    private func note(_ name: String, _ region: Int) {
        made.add(name)
        cluster.mix(Array(name.utf8))
        cluster.trace.note(.faults, RegionLayout.name(region), name)
    }
}
