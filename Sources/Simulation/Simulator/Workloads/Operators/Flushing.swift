internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletPlacement
internal import MartletRecords

/// Flushes that take longer than a step. Clients pause meanwhile.
extension Scene {
    /// A flush reports the members that have missed it after 5 s.
    private static let flushMs: UInt64 = 6000

    /// A member is down for a whole flush. Its keys are read as soon as it is back, when it may not
    /// know of the flush yet.
    func flushWithoutOneMember() {
        let nodes = cluster.activeNodes.shuffled(using: &random)
        guard nodes.count > 2, case let absent = nodes[0] else { return }
        let keys = cluster[absent].disk.keys.filter { StringKey(of: $0) == .register }
        cluster.trace.note(.faults, cluster[absent].name, "down during a flush")
        cluster.crash(absent, losesPower: false)
        cluster.governance.flush(at: nodes[1])
        cluster.wait(ms: Self.flushMs)
        let usual = cluster.profile
        defer { cluster.profile = usual }
        cluster.profile.messageMs = random.index(below: 100)
        cluster.start(absent)
        var wanted = ConsistencyOverride()
        (wanted.quorums.r, wanted.quorums.pr) = (.one, .number(0))
        for _ in 0..<50 where !keys.isEmpty {
            cluster.wait(ms: 10)
            guard cluster.isServing(absent) else { continue }
            cluster.submit([Array("GET".utf8), random.pick(keys).bytes], at: absent, wanted)
        }
    }

    /// Flushes until no member has a key. Calls that are still in flight can prevent that.
    func emptyCluster() -> Bool {
        cluster.wait(msMax: Self.flushMs, stepMs: 1000) {
            if cluster.members.allSatisfy(\.disk.records.isEmpty) { return true }
            if let node = cluster.activeNodes.first { cluster.governance.flush(at: node) }
            return false
        }
    }
}
