internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletRESP
internal import MartletRecords

/// The other nodes that have branches of this node's transactions.
///
/// A step must reach its branch even if the key's reachable primaries have changed since `begin`.
/// Otherwise the branch would keep its locks for the whole lease.
struct BranchHosts: Sendable {
    /// Several transactions may have direct branches of one key, at different replicas.
    private struct Name: Hashable {
        let key: ObjectKey
        let id: TransactionID
    }
    /// Only failures leave entries behind, and losing one only costs time.
    private static let countMax = 1 << 18

    /// Looked up and never iterated.
    private var hosts: [Name: NodeNumber] = [:]

    /// Until when new branches avoid a node that had no space for one. Looked up, never iterated.
    private var fullUntilNs: [NodeNumber: UInt64] = [:]
    private static let fullNs: UInt64 = 5_000_000_000

    func isFull(_ node: NodeNumber, nowNs: UInt64) -> Bool { nowNs < fullUntilNs[node] ?? 0 }

    func host(for request: Request) -> NodeNumber? {
        if injected(.reroutesSteps) { return nil }
        guard !hosts.isEmpty, request.mayBeForwarded, let step = request.operation.transactionStep
        else { return nil }
        return hosts[Name(key: request.key, id: step.id)]
    }

    mutating func note(_ reply: Reply, to request: Request, from node: NodeNumber, nowNs: UInt64) {
        guard let step = request.operation.transactionStep else { return }
        switch step.kind {
        case .begin:
            if case .success = StepResult.Begin.decode(reply) { expect(request, at: node) }
        case .commit: if case .success = StepResult.Commit.decode(reply) { forget(request) }
        case .release: forget(request)
        case .run:
            guard StepResult.Run.decode(reply).failure?.cause == .diskFull else { return }
            fullUntilNs[node] = nowNs + Self.fullNs
        case .prepare, .commitTogether: break
        }
    }

    /// The node has opened the branch of this `begin`, or may yet.
    mutating func expect(_ begin: Request, at node: NodeNumber) {
        guard let id = begin.operation.transactionStep?.id else { return }
        if hosts.count >= Self.countMax { hosts.removeAll() }
        hosts[Name(key: begin.key, id: id)] = node
    }
    mutating func forget(_ request: Request) {
        guard host(for: request) != nil, let step = request.operation.transactionStep else {
            return
        }
        hosts[Name(key: request.key, id: step.id)] = nil
    }
}

extension TransactionStep {
    /// Whether it may go to another node although the first may have taken it: that node drops the
    /// branches of a driver that it cannot reach, and a record can be stored twice.
    var mayBeRepeated: Bool { kind != .commit(record: nil) }
}
