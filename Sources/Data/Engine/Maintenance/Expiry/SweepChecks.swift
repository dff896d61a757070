internal import MartletCausality
internal import MartletEssentials
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Holds back the removal of a local key's expired fields until its replicas in the other regions
/// have shown that they know no more of it. The removal would beat a renewal that is on its way.
///
/// A check that fails is forgotten: the expiry index names the key again.
struct SweepChecks: MaintenanceJob {
    private static let timeoutMs: UInt32 = 2000
    private static let requestsMax = 2048

    private var requests = RequestTable<ExpiredHash>(.sweepCheck)
    private var passed: [ObjectKey] = []

    /// Begins the checks of these hashes, and returns all keys that may be swept now.
    mutating func clear(_ hashes: [ExpiredHash], _ context: inout ShardContext) -> [ObjectKey] {
        _ = requests.expire(context.now.monotonicNs)
        for hash in hashes { begin(hash, &context) }
        return exchange(&passed, with: [])
    }

    private mutating func begin(_ hash: ExpiredHash, _ context: inout ShardContext) {
        let remote = context.routing.replicas(of: hash.key).remote?.nodes ?? []
        let nodes = remote.filter { !context.routing.isLost($0) }
        guard !nodes.isEmpty else { return passed.append(hash.key) }
        guard requests.entries.count < Self.requestsMax, nodes.allSatisfy(context.routing.canReach),
            !requests.entries.contains(where: { $0.pending.key == hash.key })
        else { return }
        let id = requests.issue(
            hash, to: nodes, deadlineNs: context.deadlineNs(timeoutMs: Self.timeoutMs))
        let message = PeerMessage.check(
            id: id, key: PeerKey(hash.key), fingerprint: hash.fingerprint,
            patienceMs: Self.timeoutMs)
        let replicas = context.routing.allReplicas(of: hash.key)
        for node in nodes { context.send(message, to: node, about: replicas) }
    }

    mutating func receive(_ response: PeerResponse, _: inout ReplicaStore, _: inout ShardContext) {
        // Late or duplicate.
        guard let entry = requests.accept(response.id, from: response.node) else { return }
        let theirs = FetchResponse(response.message)?.head?.context
        guard
            response.message == .same(id: response.id)
                || theirs.map(entry.pending.context.includes) == true
        else { return requests.cancel(entry.id) }
        if entry.waiting.isEmpty { passed.append(entry.pending.key) }
    }
}
