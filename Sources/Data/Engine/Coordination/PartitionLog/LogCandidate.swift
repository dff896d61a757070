internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol

/// An election for a partition's log: a canvass, and then the first phase of Paxos.
///
/// The canvass disturbs nobody if there is no quorum, finds a ballot that is high enough, and lets
/// the current leader end its requests.
struct LogCandidate: Sendable {
    /// How long a canvass waits for replicas that its quorum does not need.
    static let canvassNs: UInt64 = 300_000_000
    static let timeoutNs: UInt64 = 2_000_000_000

    let quorum: LogQuorum
    /// Whether this node may have forgotten promises and entries. Then every replica must take
    /// part, since any of them may be running an election that relies on such a promise.
    let isRecovery: Bool
    let startedNs: UInt64
    var sentNs: UInt64 = 0
    /// Nil during the canvass.
    private(set) var ballot: LogBallot?
    private var highest: LogBallot
    private var canvassed: [NodeNumber]
    private var promises: [(node: NodeNumber, promise: LogMessage.Promise)] = []

    init(
        _ quorum: LogQuorum, isRecovery: Bool, promised: LogBallot,
        _ context: borrowing ShardContext
    ) {
        (self.quorum, self.isRecovery, startedNs) = (quorum, isRecovery, context.now.monotonicNs)
        (highest, canvassed) = (promised, [context.routing.node])
    }

    private var needed: LogQuorum { isRecovery ? quorum.unanimous : quorum }

    func isReachable(_ routing: borrowing Routing) -> Bool { needed.isReachable(routing) }

    /// The members that have not responded in the current phase.
    var awaited: [NodeNumber] {
        quorum.members.filter { node in
            ballot == nil ? !canvassed.contains(node) : !promises.contains { $0.node == node }
        }
    }

    mutating func noteCanvassed(_ node: NodeNumber, promised: LogBallot) {
        highest = max(highest, promised)
        if !canvassed.contains(node) { canvassed.append(node) }
    }

    /// Ends the canvass if it is time, and returns the ballot to prepare.
    mutating func chooseBallot(above promised: LogBallot, _ context: borrowing ShardContext)
        -> LogBallot?
    {
        guard ballot == nil, needed.isMet(by: canvassed.contains) else { return nil }
        if context.now.monotonicNs < startedNs + Self.canvassNs {
            for node in awaited
            where context.routing.canReach(node) && !context.routing.isSuspect(node) {
                return nil
            }
        }
        highest = max(highest, promised)
        ballot = LogBallot(
            epoch: max(highest.epoch, context.routing.epoch), round: highest.round + 1,
            node: context.routing.node)
        return ballot
    }

    mutating func note(_ promise: LogMessage.Promise, from node: NodeNumber) {
        if promise.ballot == ballot, awaited.contains(node) { promises.append((node, promise)) }
    }

    /// The log to continue; nil until a quorum has promised.
    ///
    /// It is the union of the logs of the highest accepted ballot. That has every committed entry
    /// which a majority has not applied yet. Entries that it has applied do no harm a second time.
    var adopted: [LogEntry]? {
        let sound = promises.filter { !$0.promise.isDoubtful }
        let counted = isRecovery ? promises : sound
        guard needed.isMet(by: { node in counted.contains { $0.node == node } }) else { return nil }
        // An old log may hold writes whose tombstones are purged, so it is the last resort.
        let needsDoubtful =
            isRecovery && quorum.hasMajority { node in !sound.contains { $0.node == node } }
        var logs = (needsDoubtful ? promises : sound).map(\.promise)
        if injected(.adoptsOwnLog) { logs = [promises[0].promise] }
        let accepted = logs.map(\.accepted).max()
        var (entries, last) = ([LogEntry](), UInt64(0))
        for log in logs.filter({ $0.accepted == accepted }).sorted(by: { $0.base < $1.base }) {
            entries += log.entries.dropFirst(Int(last - min(last, log.base)))
            last = max(last, log.base + UInt64(log.entries.count))
        }
        return entries.filter { $0 != .empty }
    }
}
