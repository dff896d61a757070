public import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP

/// Has members pin their files while writes are paused, so that together they show one instant.
///
/// A probe first shows which members would prolong the pause. Those get no part, and are paused
/// before the others are. Each step begins when its members have finished the one before.
/// docs/internals/backups.md has the argument. Confined to its loop.
public final class BackupCut {
    public enum Outcome: Sendable, Equatable {
        /// - Parameter members: those that have pinned their files.
        case made(pauseMs: Int, members: [NodeNumber])
        /// Another attempt may succeed.
        case failed(String, pauseMs: Int)
        /// Too many members are slow, as seen from this one. Nothing was paused.
        case tooSlow(String)
        case refused(String)
    }

    /// What an attempt does about slow members.
    public struct Tolerance: Sendable {
        /// A member whose response takes longer is slow.
        let responseMsMax: UInt64
        /// If false, a slow member fails the attempt before anything is paused.
        let leavesOut: Bool

        public init(responseMsMax: UInt64, leavesOut: Bool) {
            (self.responseMsMax, self.leavesOut) = (responseMsMax, leavesOut)
        }
    }

    /// Each step of a prompt member, and of a slow one, may take half of its lease.
    private static let (leaseMs, slowLeaseMs): (UInt64, UInt64) = (1000, 4000)

    private unowned let desk: ClientDesk
    private let done: (Outcome) -> Void
    private var request: CutRequest
    private var slow: [NodeNumber] = []
    /// When the prompt members were asked to pause.
    private var pausedNs: UInt64?

    private init(_ request: CutRequest, _ desk: ClientDesk, _ done: @escaping (Outcome) -> Void) {
        (self.request, self.desk, self.done) = (request, desk, done)
    }

    /// - Parameter cut: is not used for any other attempt.
    /// - Parameter region: the only one that takes part; nil for all.
    public static func make(
        _ cut: UInt64, of members: [NodeNumber], in region: String? = nil, _ tolerance: Tolerance,
        from desk: ClientDesk, done: @escaping (Outcome) -> Void
    ) {
        let topology = desk.host.topology
        if let reason = refusal(of: members, in: region, topology) { return done(.refused(reason)) }
        // The transactions of a member that has no part would fail the attempt unless it pauses.
        let candidates = topology.activeMembers.filter { $0.region == region ?? $0.region }
            .map(\.number).filter { members.contains($0) || desk.host.canReach($0) }
        let request = CutRequest(
            step: .probe, cut: cut, epoch: topology.epoch, members: members, paused: candidates)
        BackupCut(request, desk, done).probe(tolerance, in: region, topology)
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

    private func probe(_ tolerance: Tolerance, in region: String?, _ topology: Topology) {
        let (startNs, candidates) = (desk.loop.now.monotonicNs, request.paused)
        var (responsive, missing) = ([NodeNumber](), candidates.count)
        for node in candidates {
            ask(node, .probe, leaseMs: Self.leaseMs * 2) { [self] reply in
                let ms = (desk.loop.now.monotonicNs - startNs) / 1_000_000
                if reply != nil { responsive.append(node) }
                if reply != nil, ms > tolerance.responseMsMax { slow.append(node) }
                missing -= 1
                guard missing == 0 else { return }
                let prompt = responsive.filter { !slow.contains($0) }
                let late = request.members.filter { !prompt.contains($0) }
                (request.members, request.paused) = (
                    request.members.filter(prompt.contains), responsive
                )
                guard
                    late.isEmpty
                        || tolerance.leavesOut
                            && Self.refusal(of: request.members, in: region, topology) == nil
                else {
                    let reason =
                        "\(late.named) did not respond within \(tolerance.responseMsMax) ms"
                    return done(
                        tolerance.leavesOut ? .tooSlow(reason) : .failed(reason, pauseMs: 0))
                }
                run([
                    (.holdCommands, slow), (.holdCommits, slow), (.holdCommands, prompt),
                    (.holdCommits, prompt), (.pin, request.members), (.release, responsive),
                ])
            }
        }
    }

    private func run(_ steps: ArraySlice<(step: CutRequest.Step, nodes: [NodeNumber])>) {
        guard let (step, nodes) = steps.first else { return }
        guard let first = nodes.first else { return run(steps.dropFirst()) }
        if !slow.contains(first) { pausedNs = pausedNs ?? desk.loop.now.monotonicNs }
        let (releasedMs, isLast) = (pauseMs, steps.count == 1)
        var missing = nodes.count
        for node in nodes {
            ask(node, step, leaseMs: slow.contains(node) ? Self.slowLeaseMs : Self.leaseMs) {
                [self] reply in
                guard missing > 0 else { return }
                guard reply == .ok else {
                    missing = 0
                    return abort(
                        "node \(node.rawValue): \(reply?.errorLine?.message ?? "no response")")
                }
                missing -= 1
                guard missing == 0 else { return }
                guard isLast else { return run(steps.dropFirst()) }
                done(.made(pauseMs: slow.isEmpty ? pauseMs : releasedMs, members: request.members))
            }
        }
    }

    /// Writes resume without waiting for the other members' responses.
    private func abort(_ reason: String) {
        for node in request.paused { ask(node, .abort, leaseMs: Self.leaseMs) { _ in } }
        done(.failed(reason, pauseMs: pauseMs))
    }

    private var pauseMs: Int {
        pausedNs.map { Int((desk.loop.now.monotonicNs - $0) / 1_000_000) } ?? 0
    }

    private func ask(
        _ node: NodeNumber, _ step: CutRequest.Step, leaseMs: UInt64,
        done: @escaping (Reply?) -> Void
    ) {
        var request = request
        (request.step, request.leaseMs) = (step, leaseMs)
        guard node != desk.host.number else { return request.serve(on: desk, done: done) }
        // A failure to send is reported later, so that no step is sent after the abort.
        if !desk.call(node, request.words, timeoutMs: leaseMs / 2, done: done) {
            desk.loop.after(ms: 0) { done(nil) }
        }
    }
}
