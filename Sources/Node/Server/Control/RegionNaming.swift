internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPlatform
internal import MartletSettings

/// Names the only region of an existing cluster after this node's 'region' setting.
///
/// Confined to the control loop.
final class RegionNaming {
    typealias Propose = (TopologyChange, @escaping (_ refusal: String?) -> Void) -> Void

    private static let retryPauseNs: UInt64 = 2_000_000_000

    /// `.max` while a proposal is in flight, and once the region has had a name, so that an
    /// operator's later renaming stands.
    private var nextTryNs: UInt64 = 0
    private var lastRefusal = ""

    func tick(_ host: any ControlHost, _ log: Log, propose: Propose) {
        let nowNs = host.loop.now.monotonicNs
        guard nowNs >= nextTryNs else { return }
        nextTryNs = .max
        guard let member = host.topology.member(host.number),
            let change = host.configuration.regionNaming(in: host.topology, as: member)
        else { return }
        let name = LogValue.text(host.configuration.region)
        propose(change) { [self] refusal in
            guard let refusal else {
                return log.info("the cluster's region is named", ["region": name])
            }
            nextTryNs = nowNs + Self.retryPauseNs
            guard refusal != lastRefusal else { return }
            lastRefusal = refusal
            log.warn(
                "failed to name the cluster's region; retrying",
                ["region": name, "reason": .text(refusal)])
        }
    }
}
