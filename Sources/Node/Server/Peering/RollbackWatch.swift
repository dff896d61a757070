internal import MartletEssentials
internal import MartletPeerProtocol
internal import Synchronization

/// Notices that a node's files were rolled back within one of its runs, which leaves no trace in
/// them: see `RunSequences`. `PeerLives` notices runs that are missing as a whole. Any thread.
final class RollbackWatch: Sendable {
    /// A node that restarts again before it has stored what it was told is told again.
    private static let peerRunsMax = 4

    /// The first news after a quiet time is stored at once, and then once in this period. So if
    /// this node crashes too, only a rollback by less than this goes unnoticed.
    private static let storePeriodNs: UInt64 = 50_000_000

    private struct State {
        var ownEnds: RunSequences
        var peers: [UniqueID: RunSequences]
        var isStored = true
        var storeDueNs: UInt64 = 0
    }

    private let state: Mutex<State>

    init(ownEnds: RunSequences, peers: [UniqueID: RunSequences]) {
        state = Mutex(State(ownEnds: ownEnds, peers: peers))
    }

    // MARK: Other members

    func hear(_ sequence: UInt64, from id: UniqueID, life: UInt64) {
        state.withLock { state in
            if state.peers[id, default: .init()].raise(
                life, to: sequence, countMax: Self.peerRunsMax)
            {
                state.isStored = false
            }
        }
    }

    func sequences(of id: UniqueID) -> RunSequences { state.withLock { $0.peers[id] ?? .init() } }

    /// Whether to store what was heard. The next period then begins.
    func isStoreDue(nowNs: UInt64) -> Bool {
        state.withLock { state in
            guard !state.isStored, nowNs >= state.storeDueNs else { return false }
            state.storeDueNs = nowNs + Self.storePeriodNs
            return true
        }
    }

    /// Nil if nothing was heard since the last call.
    func takeUnstored() -> [UniqueID: RunSequences]? {
        state.withLock { exchange(&$0.isStored, with: true) ? nil : $0.peers }
    }

    // MARK: This node

    /// The runs in which a member has seen more than this node's files have.
    ///
    /// - Parameter durable: the sequence number of the current run, `life`.
    func lost(of seen: RunSequences, life: UInt64, durable: UInt64) -> [RunSequences.Run] {
        let ends = state.withLock { $0.ownEnds }
        return seen.all.filter { $0.sequence > ends[$0.life] ?? ($0.life == life ? durable : .max) }
    }

    /// The node is unverified because of these runs. Returns what is to be stored.
    func account(for runs: [RunSequences.Run]) -> RunSequences {
        state.withLock { state in
            for run in runs {
                state.ownEnds.raise(run.life, to: run.sequence, countMax: PeerLives.pastLivesMax)
            }
            return state.ownEnds
        }
    }
}
