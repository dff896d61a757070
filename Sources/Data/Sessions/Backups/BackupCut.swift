public import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP

/// Has members pin their files while writes are paused, so that together they show one instant.
///
/// Each step begins when all members have finished the one before. docs/internals/backups.md has
/// the argument. Confined to its loop.
public final class BackupCut {
    public enum Outcome: Sendable, Equatable {
        case made(pauseMs: Int)
        /// Another attempt may succeed.
        case failed(String)
        case refused(String)
    }

    private unowned let desk: ClientDesk
    private let startedNs: UInt64
    private let done: (Outcome) -> Void
    private var request: CutRequest
    private var awaitedCount = 0
    private var failure: String?

    private init(_ request: CutRequest, _ desk: ClientDesk, _ done: @escaping (Outcome) -> Void) {
        (self.request, self.done, startedNs) = (request, done, desk.loop.now.monotonicNs)
        self.desk = desk
    }

    /// - Parameter cut: is not used for any other attempt.
    /// - Parameter pausesOthers: whether the other reachable members hold their writes too. Their
    ///   transactions would otherwise fail the attempt, but so does one that does not respond.
    /// - Parameter region: the only one that takes part; nil for all.
    public static func make(
        _ cut: UInt64, of members: [NodeNumber], in region: String? = nil, pausesOthers: Bool,
        from desk: ClientDesk,
        done: @escaping (Outcome) -> Void
    ) {
        let topology = desk.host.topology
        if let reason = refusal(of: members, in: region, topology) { return done(.refused(reason)) }
        let candidates = topology.activeMembers.filter { $0.region == region ?? $0.region }
        let paused = candidates.map(\.number).filter {
            members.contains($0) || pausesOthers && desk.host.canReach($0)
        }
        let request = CutRequest(
            step: .holdCommands, cut: cut, epoch: topology.epoch, members: members, paused: paused)
        BackupCut(request, desk, done).send()
    }

    /// A majority of each key's replicas has every write that a majority has acknowledged. Local
    /// keys need one in each region.
    private static func refusal(of members: [NodeNumber], in region: String?, _ topology: Topology)
        -> String?
    {
        let (present, active) = (Set(members), Set(topology.activeMembers.map(\.number)))
        guard !members.isEmpty, present.count == members.count, present.isSubset(of: active) else {
            return "the membership has changed"
        }
        if let region, topology.regions[region]?.state != .serving {
            return "region \(region) does not serve data"
        }
        let regions = region.map { [$0] } ?? topology.regions.all.map(\.name)
        let absent = topology.absentReplicas(leavingNoMajority: present, in: regions)
        return absent.isEmpty
            ? nil : "a backup needs a majority of each key's replicas, and so needs " + absent.named
    }

    private func send() {
        let request = request
        let nodes = request.step == .pin ? request.members : request.paused
        awaitedCount = nodes.count
        for node in nodes {
            if node == desk.host.number {
                request.serve(on: desk) { self.note($0, from: node, to: request.step) }
            } else {
                desk.ask(node, request.words, timeoutMs: WriteBarrier.leaseMs / 2) {
                    self.note($0, from: node, to: request.step)
                }
            }
        }
    }

    private func note(_ reply: Reply?, from node: NodeNumber, to step: CutRequest.Step) {
        // After a failure, writes resume without waiting for the other members.
        guard step == request.step else { return }
        awaitedCount -= 1
        if reply != .ok, failure == nil {
            failure = "node \(node.rawValue): \(reply?.errorLine?.message ?? "no response")"
        }
        if let next = CutRequest.Step(rawValue: step.rawValue + 1),
            awaitedCount == 0 || failure != nil
        {
            request.step = failure == nil ? next : .release
            send()
        } else if awaitedCount == 0 {
            let ms = (desk.loop.now.monotonicNs - startedNs) / 1_000_000
            done(failure.map(Outcome.failed) ?? .made(pauseMs: Int(ms)))
        }
    }
}
