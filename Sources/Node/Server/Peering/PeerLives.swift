internal import MartletEngine
internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletPlatform
internal import Synchronization

/// Under which numbers the members run, this node included: tells a member that has come back from
/// a copy beside its original, and from one whose directory was put back. Any thread.
///
/// Each run has a number. Its hello names the run in which, by its directory, it was last connected
/// to that member. A member that is connected to a run refuses another of the same node: that is a
/// copy. A member that remembers a later run than the hello names reports it, and if the directory
/// does not account for that run, it was rolled back.
///
/// A run that stood still, or was cut off, may have been replaced by a copy meanwhile. Who has let
/// that one in leaves the other (`Encounter.replacing`), and takes it for a copy from then on.
final class PeerLives: Sendable {
    enum Verdict: Equatable {
        case fine
        /// The node runs already, there.
        case copy(address: String, life: UInt64)
        /// A later run than the newcomer's directory knows of.
        case forgotten(life: UInt64)
    }

    /// What a run is that has proven whose it is.
    enum Encounter {
        case known
        /// The latest, in the place of another one.
        case replacing
        /// A later one has been let in since it began to say who it is.
        case late
    }

    /// The runs of another member and of this node that were connected.
    struct Meeting: Equatable {
        var peerLife: UInt64
        var ownLife: UInt64
    }

    /// A member reports an own run only if the meeting with it was not stored, so a few are enough.
    static let pastLivesMax = 64

    private struct Peer {
        /// More starts than that within the time that a process stands still are not told apart.
        static let replacedMax = 16

        var life: UInt64 = 0
        /// The run that was known before this one. This node may connect to a run before that says
        /// hello, and only a hello shows whether its directory knows of the earlier one.
        var earlierLife: UInt64 = 0
        /// As it is stored; nil before the first connection.
        var meeting: Meeting?
        /// The latest run of this node that the member is known to have met.
        var ownLife: UInt64?
        /// Runs whose place others have taken.
        var replaced: [UInt64] = []
        /// The run that this node is connected to, and where.
        var linked: (life: UInt64, address: String)?

        mutating func meet(_ newLife: UInt64) -> Encounter {
            guard newLife != life else { return .known }
            guard newLife > life else { return .late }
            defer { (earlierLife, life) = (life, newLife) }
            guard life > 0 else { return .known }
            replaced = replaced.suffix(Self.replacedMax - 1) + [life]
            return .replacing
        }
    }

    private struct State {
        var life: UInt64
        var previousLife: UInt64
        var pastLives: [UInt64]
        /// Looked up, never iterated.
        var peers: [UniqueID: Peer] = [:]
        var linkCount = 0
        /// Since when members take this node for a copy, and when one did last.
        var takenForCopy: (sinceNs: UInt64, lastNs: UInt64)?

        mutating func abandon(_ lost: UInt64, wallMs: UInt64) -> UInt64 {
            if !pastLives.contains(lost) { pastLives = pastLives.suffix(pastLivesMax - 1) + [lost] }
            previousLife = max(previousLife, lost)
            if life <= lost {
                var random = SeededRandom.fromSystem()
                life = Incarnation.begin(wallMs: wallMs, usedMs: lost, using: &random)
            }
            return life
        }
    }

    /// A connection to a process that has ended may take a moment to break.
    private static let copyNsMin: UInt64 = 1_500_000_000
    /// The same where other members have let this node in: theirs may be to a machine that is gone.
    private static let copyNsMax: UInt64 = 8_000_000_000
    /// The same again for the later of two runs. Where some members know the one and some the
    /// other, both are refused: the earlier one is to end, and with it what is said of the later.
    private static let laterNsMax: UInt64 = 2 * copyNsMax
    /// Members that refuse a run hear from it again within a second or so. What was said longer
    /// ago is no part of the same finding.
    private static let silenceNsMax: UInt64 = 5_000_000_000

    private let state: Mutex<State>

    init(
        life: UInt64, previousLife: UInt64, pastLives: [UInt64] = [],
        meetings: [UniqueID: Meeting] = [:]
    ) {
        let peers = meetings.mapValues { Peer(life: $0.peerLife, meeting: $0, ownLife: $0.ownLife) }
        state = Mutex(
            State(life: life, previousLife: previousLife, pastLives: pastLives, peers: peers))
    }

    /// This run.
    var life: UInt64 { state.withLock { $0.life } }

    var pastLives: [UInt64] { state.withLock { $0.pastLives } }

    /// What a hello to the member says: this run, and the latest that the member may know of.
    func greeting(for id: UniqueID) -> (life: UInt64, previousLife: UInt64) {
        state.withLock { ($0.life, $0.peers[id]?.ownLife ?? $0.previousLife) }
    }

    // MARK: Others

    /// Whether another node is who it says.
    func judge(_ hello: PeerHandshake.Hello) -> Verdict {
        state.withLock { state in
            guard let peer = state.peers[hello.nodeID] else { return .fine }
            guard peer.life != hello.life else {
                let isForgotten = peer.earlierLife > hello.previousLife
                return isForgotten ? .forgotten(life: peer.earlierLife) : .fine
            }
            if let linked = peer.linked, linked.life != hello.life {
                return .copy(address: linked.address, life: linked.life)
            }
            if peer.replaced.contains(hello.life) {
                return .copy(address: "another address", life: peer.life)
            }
            return peer.life > hello.previousLife ? .forgotten(life: peer.life) : .fine
        }
    }

    /// Another node has proven that it is who it says.
    func admit(_ id: UniqueID, life: UInt64) -> Encounter {
        state.withLock { $0.peers[id, default: Peer()].meet(life) }
    }

    /// This node is connected to a run of another. Returns the meeting if it has to be stored.
    @discardableResult
    func link(_ id: UniqueID, life: UInt64, at address: String) -> Meeting? {
        state.withLock { state in
            var peer = state.peers[id] ?? Peer()
            if peer.linked == nil { state.linkCount += 1 }
            let (meeting, stored) = (Meeting(peerLife: life, ownLife: state.life), peer.meeting)
            (peer.linked, peer.meeting, peer.ownLife) = ((life, address), meeting, state.life)
            state.peers[id] = peer
            return meeting == stored ? nil : meeting
        }
    }

    /// It is connected no more, or has not been heard for seconds.
    func unlink(_ id: UniqueID) {
        state.withLock { state in
            guard state.peers[id]?.linked != nil else { return }
            state.linkCount -= 1
            state.peers[id]?.linked = nil
        }
    }

    // MARK: This node

    /// A member is connected to another run of this node; returns whether this one is to end.
    func isCopy(of other: UInt64, nowNs: UInt64) -> Bool {
        state.withLock { state in
            guard let taken = state.takenForCopy, nowNs <= taken.lastNs + Self.silenceNsMax else {
                state.takenForCopy = (nowNs, nowNs)
                return false
            }
            state.takenForCopy?.lastNs = nowNs
            let neededNs =
                if state.linkCount == 0 { Self.copyNsMin } else if state.life > other {
                    Self.laterNsMax
                } else { Self.copyNsMax }
            return nowNs >= taken.sinceNs + neededNs
        }
    }

    /// A member has let this node in.
    func letIn() { state.withLock { $0.takenForCopy = nil } }

    /// A member remembers a later run of this node than the hello named. Returns the number of this
    /// run from now on if that shows a rollback; nil if the directory accounts for that run.
    func forgot(_ life: UInt64, by id: UniqueID, wallMs: UInt64) -> UInt64? {
        state.withLock { state in
            guard life != state.life, Incarnation.isPlausible(life, wallMs: wallMs) else {
                return nil
            }
            state.peers[id, default: Peer()].ownLife = life
            return state.pastLives.contains(life) ? nil : state.abandon(life, wallMs: wallMs)
        }
    }

    /// Whether that run of this node is later than all that the directory knows of.
    func isMissing(_ life: UInt64, wallMs: UInt64) -> Bool {
        state.withLock { life > $0.previousLife && life != $0.life }
            && Incarnation.isPlausible(life, wallMs: wallMs)
    }

    /// A part of that run is lost. Returns the number of this run from now on.
    func abandon(_ life: UInt64, wallMs: UInt64) -> UInt64 {
        state.withLock { $0.abandon(life, wallMs: wallMs) }
    }
}
