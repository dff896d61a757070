internal import MartletEngine
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPlatform
internal import MartletRESP
internal import MartletStorage
internal import Synchronization

/// Whether this node may serve the cluster that it has founded.
///
/// A directory without a cluster is no proof that there never was one: it may have been lost. The
/// members of the one that it belonged to go on dialling this address, so who founds a cluster
/// waits a moment for them before it serves; and whenever they are heard, while nobody has joined,
/// the node gives the founding up, and stays so over restarts. A cluster that may have missed such
/// members stays provisional for longer: see `FoundingCheck`. Any thread.
final class Founding: Sendable {
    /// Members dial one that is away once a second.
    static let patienceMs: UInt64 = 1200

    private enum State {
        case isOver
        case isWaiting
        case isGivenUp(String)
    }

    private let state: Mutex<State>
    private let provisionalReason = Mutex<String?>(nil)
    /// An operator has said that this node founds a cluster, whoever is heard.
    private let isAsked: Bool

    init(isAsked: Bool) {
        self.isAsked = isAsked
        state = Mutex(.isOver)
    }

    /// Why nothing is served; nil when nothing is in the way.
    var obstacle: String? {
        state.withLock { state in
            switch state {
            case .isOver: nil
            case .isWaiting:
                "this node is bootstrapping a cluster, and is first checking that no existing "
                    + "cluster lists its address"
            case .isGivenUp(let reason): reason
            }
        }
    }

    /// Why the cluster is provisional, so that nodes may join it but no key is served; nil if not.
    var doubt: String? {
        get { provisionalReason.withLock { $0 } }
        set { provisionalReason.withLock { $0 = newValue } }
    }

    var isGivenUp: Bool {
        state.withLock { if case .isGivenUp = $0 { true } else { false } }
    }

    func wait() { state.withLock { $0 = .isWaiting } }

    func end() {
        state.withLock { state in
            if case .isWaiting = state { state = .isOver }
        }
    }

    /// Returns the reason if that is new.
    func giveUp(for cluster: UniqueID, heard address: String? = nil) -> String? {
        guard !isAsked else { return nil }
        let evidence = doubt == nil ? "lists this address as a member's" : "exists already"
        let source = address.map { " (heard from \($0))" } ?? ""
        let reason =
            "cluster \(cluster) \(evidence)\(source): this node's data "
            + "directory was lost, or the address was reused. The node serves no requests. "
            + "To rejoin as that member, start it with an empty data-dir, 'join' and 'recover "
            + "yes'; to run a separate cluster anyway, start it once with 'found yes'"
        return state.withLock { state in
            if case .isGivenUp = state { return nil }
            state = .isGivenUp(reason)
            return reason
        }
    }
}
