public import MartletEssentials
public import MartletPlacement

/// Something that a topology change gives up. An operator is told before the change is made.
///
/// Unlike a `QuorumLoss` it is no reason to refuse the change: it may be what the operator wants.
public struct Loss: Hashable, Sendable {
    /// Scripted against: names may be added, never changed.
    public enum Kind: String, Sendable {
        /// Keys or acknowledged changes that exist nowhere else.
        case data
        /// Afterwards, fewer failures destroy data or stop requests.
        case redundancy
    }

    public let kind: Kind
    /// Says how much.
    public let message: String

    public init(_ kind: Kind, _ message: String) {
        self.kind = kind
        self.message = message
    }
}

extension Topology {
    /// What the plan of `next` gives up that this topology and its plan keep, data first.
    ///
    /// - Parameter forgotten: the members that are removed without handing over their data.
    /// - Parameter quorums: those of keys whose keyspace sets none.
    /// - Parameter keys: an estimate for the whole cluster; 0 if there is none.
    public func losses(
        by next: Topology, forgetting forgotten: [NodeNumber], down: Set<NodeNumber>,
        quorums: Quorums, keys: Int
    ) -> [Loss] {
        let removal = MemberRemoval(forgotten: forgotten, from: self)
        let lasting = lastingLosses(by: next)
        return removal.lostKeys(of: keys) + removal.lostWrites(quorums) + lasting
            + (lasting.isEmpty ? removal.lastCopies(down: down) : [])
    }

    /// The copies and the zones that keys no longer have at the end of the plan.
    private func lastingLosses(by next: Topology) -> [Loss] {
        let layouts = [presentLayout, targetLayout, next.targetLayout]
        let groups = KeyGroup.all(among: layouts.flatMap(\.counts.prefixes)) { prefix in
            layouts.map { min($0.counts.count(of: prefix), $0.table.replicaCount) }
        }
        return groups.compactMap { keys in
            let rows = layouts.map { $0.replicas(of: keys.prefix) }
            let copies = rows.map { $0.map(\.count).min() ?? 0 }
            // Copies that an earlier change has only planned, or has given up, are not lost now.
            let (before, after) = (min(copies[0], copies[1]), copies[2])
            guard after >= before else {
                let risk = after == 1 ? ": the loss of one node then loses data" : ""
                return Loss(.redundancy, "\(keys.name) go from \(before) copies to \(after)\(risk)")
            }
            let (spans, nextSpans) = (rows[1].map(zoneCount), rows[2].map(next.zoneCount))
            let fewest = nextSpans.min() ?? 0
            let count = nextSpans.count { $0 == fewest }
            // As shares, since the change may split partitions.
            guard count * spans.count > spans.count(where: { $0 <= fewest }) * nextSpans.count,
                fewest < before
            else { return nil }
            return Loss(
                .redundancy,
                "in \(count) of \(nextSpans.count) partitions, the \(after) copies of \(keys.name) "
                    + "end up in only \(Figures.plural(fewest, "zone"))")
        }
    }

    private func zoneCount(of replicas: ArraySlice<NodeNumber>) -> Int {
        Set(replicas.compactMap(member).map { [$0.region, $0.zone] }).count
    }
}

/// What goes with members that are removed without handing over their data.
private struct MemberRemoval {
    private let forgotten: [NodeNumber]
    /// Those, and the members that were lost before.
    private let gone: [NodeNumber]
    private let layout: ReplicaLayout

    init(forgotten: [NodeNumber], from topology: Topology) {
        self.forgotten = forgotten
        gone = forgotten + topology.members.filter(\.isLost).map(\.number)
        layout = topology.presentLayout
    }

    private var partitions: Int { layout.table.partitioning.count }

    private var byCount: [KeyGroup] {
        KeyGroup.all(among: layout.counts.prefixes, by: replicaCount)
    }

    private func replicaCount(of prefix: [UInt8]) -> Int {
        min(layout.counts.count(of: prefix), layout.table.replicaCount)
    }

    func lostKeys(of total: Int) -> [Loss] {
        byCount.compactMap { keys in
            guard let count = count(keys, where: { _, kept in kept.isEmpty }) else { return nil }
            let percent = Figures.decimal(100 * Double(count) / Double(partitions), digits: 1)
            let estimate = keys.isEverything ? total * count / partitions : 0
            let amount = estimate > 0 ? "about \(Figures.grouped(estimate)), " : ""
            return Loss(
                .data,
                "\(percent) % of \(keys.name) (\(amount)in \(count) of \(partitions) partitions) "
                    + "have no other copy: those keys are lost")
        }
    }

    /// Where the members alone were a write quorum.
    func lostWrites(_ defaults: Quorums) -> [Loss] {
        func w(_ prefix: [UInt8]) -> Int {
            layout.policy(of: prefix, defaults).needed(.w, of: replicaCount(of: prefix))
        }
        let groups = KeyGroup.all(among: layout.keyspaces.prefixes) {
            [replicaCount(of: $0), w($0)]
        }
        return groups.compactMap { keys in
            let w = w(keys.prefix)
            return count(keys) { all, kept in !kept.isEmpty && all - kept.count >= w }.map {
                Loss(
                    .data,
                    "in \($0) of \(partitions) partitions, writes to \(keys.name) that were "
                        + "acknowledged at w = \(w) may have reached no remaining replica")
            }
        }
    }

    func lastCopies(down: Set<NodeNumber>) -> [Loss] {
        byCount.compactMap { keys in
            count(keys) { _, kept in !kept.isEmpty && kept.count { !down.contains($0) } <= 1 }.map {
                Loss(
                    .redundancy,
                    "in \($0) of \(partitions) partitions, \(keys.name) have at most one reachable "
                        + "copy until they have been copied again")
            }
        }
    }

    /// The partitions in which the keys lose a replica and pass `test`; nil for none.
    private func count(
        _ keys: KeyGroup, where test: (_ all: Int, _ kept: [NodeNumber]) -> Bool
    ) -> Int? {
        let count = layout.replicas(of: keys.prefix).count { replicas in
            replicas.contains(where: forgotten.contains)
                && test(replicas.count, replicas.filter { !gone.contains($0) })
        }
        return count > 0 ? count : nil
    }
}
