internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPlacement
internal import MartletSettings

/// Learns each member's `consistency-mode` from its statistics, and reports those that differ.
///
/// The setting changes only with a restart, so one response per connection is enough. Release 0.2.0
/// does not report its mode.
///
/// Confined to its loop.
final class ModeSurvey {
    /// The field of a node's statistics.
    static let field = "consistency_mode"
    /// A member that has not responded by then is asked again.
    private static let timeoutMs: UInt64 = 2000

    private unowned let host: any ControlHost
    private let services: any ControlServices
    /// Members that have not responded since their connection opened.
    private var pending: Set<NodeNumber> = []
    private var isAsking = false

    init(_ host: any ControlHost, _ services: any ControlServices) {
        self.host = host
        self.services = services
    }

    func linkOpened(to node: NodeNumber) { pending.insert(node) }

    func tick(_ statistics: StatisticsExchange) {
        guard !isAsking, !pending.isEmpty else { return }
        let asked = exchange(&pending, with: []).filter(host.isControlReady).sorted()
        isAsking = true
        statistics.request(from: asked, timeoutMs: Self.timeoutMs) { [weak self] responses in
            guard let self else { return }
            isAsking = false
            for node in asked {
                if let json = responses[node] {
                    note(json, from: node)
                } else {
                    pending.insert(node)
                }
            }
        }
    }

    private func note(_ json: [UInt8], from node: NodeNumber) {
        let own = host.configuration.consistencyMode.rawValue
        let mode = (try? JSON(parsing: json))?[Self.field]?.string ?? own
        services.reachability.note(node, hasOtherMode: mode != own)
        guard mode != own else { return }
        services.log.warn(
            "members disagree on 'consistency-mode', so racing commands may both succeed",
            ["node": .integer(Int(node.rawValue)), "its_mode": .text(mode), "own_mode": .text(own)])
    }
}

extension Reachability.State {
    /// The members whose `consistency-mode` differed from this node's when last heard, ascending.
    var modeMismatches: [NodeNumber] {
        topology.activeMembers.map(\.number).filter(otherModes.contains)
    }

    /// For the status and the dashboard.
    func modeWarnings(_ configuration: Configuration) -> [String] {
        guard !modeMismatches.isEmpty else { return [] }
        return [
            "'consistency-mode' is \(configuration.consistencyMode.rawValue) here, but not on "
                + "\(modeMismatches.named), so racing commands may both succeed: give all nodes "
                + "the same mode"
        ]
    }
}
