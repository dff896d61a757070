internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletMembership
internal import MartletQuery
internal import MartletRESP

/// Gets the results of leads that together cover the ring, at the client's node.
///
/// An *attempt* asks one set of replicas, and counts only if all of them answer. After a failure
/// the next one does without that node. Once no set is left, attempts are *patient*: they use all
/// nodes again, and wait for those that are slow or have to scan.
///
/// Scores must not depend on who leads or coordinates, or pages would overlap. So a scored query
/// first gets its statistics from a node that all coordinators agree on.
final class QueryRun {
    private static let retryMs: UInt64 = 20

    private unowned let service: SearchService
    private var host: any QueryHost { service.replica.host }
    private let query: IndexQuery
    private let wanted: ConsistencyOverride
    private var task: QueryTask
    private let deadlineNs: UInt64
    /// When a second attempt goes on without the leads that have not answered.
    private var hedgeNs: UInt64
    private var avoided: [NodeNumber] = []
    /// The leads of the latest attempt that have yet to answer.
    private var pending: [NodeNumber] = []
    private var (attemptCount, openCount) = (0, 0)
    private var lastFailure: QueryFailure?
    private var done: ((Result<[LeadResult], CommandFailure>) -> Void)?

    var isOver: Bool { done == nil }

    /// - Parameter task: with the whole timeout.
    init(
        _ task: QueryTask, _ query: IndexQuery, _ wanted: ConsistencyOverride,
        _ service: SearchService, done: @escaping (Result<[LeadResult], CommandFailure>) -> Void
    ) {
        (self.task, self.query, self.wanted) = (task, query, wanted)
        (self.service, self.done) = (service, done)
        let nowNs = service.replica.host.now.monotonicNs
        (deadlineNs, hedgeNs) = (
            nowNs + task.timeoutMs * 1_000_000, nowNs + task.timeoutMs * 500_000
        )
    }

    func attempt() {
        guard !isOver else { return }
        guard host.now.monotonicNs < deadlineNs else { return giveUp() }
        let map = service.replica.map
        guard service.replica.indexes.index(task.indexID) != nil else {
            return end("ERR", "no such index: it was dropped during the query")
        }
        if let cover = cover(map, from: host.number) {
            let sampler = sampler(for: cover, map)
            task.isSampling = sampler != nil
            return start(sampler.map { [$0] } ?? cover, map)
        }
        guard openCount == 0 else { return }
        guard !avoided.isEmpty else {
            return end("NOQUORUM", "too few replicas of some partition can be reached")
        }
        avoided = []
        host.after(ms: exchange(&task.isPatient, with: true) ? Self.retryMs : 0) { [self] in
            attempt()
        }
    }

    private func cover(_ map: ReplicaMap, from origin: NodeNumber) -> [Assignment]? {
        map.cover(query.index.schema.prefixes, host.rules, wanted, from: origin) {
            avoided.contains($0) ? nil : service.penalty(of: $0)
        }
    }

    /// Nil if no statistics are needed, or the only lead would take the same sample.
    private func sampler(for leads: [Assignment], _ map: ReplicaMap) -> Assignment? {
        guard query.request.isScored, task.statistics == nil,
            let common = cover(map, from: NodeNumber(rawValue: 0)),
            common.count > 1 || leads.count > 1
        else { return nil }
        return Assignment(own: common[0].own)
    }

    private func start(_ cover: [Assignment], _ map: ReplicaMap) {
        (task.epoch, task.fence) = (map.topology.epoch, map.fence)
        task.timeoutMs = (deadlineNs - host.now.monotonicNs) / 1_000_000 + 1
        (attemptCount, openCount, pending) = (
            attemptCount + 1, openCount + 1, cover.map(\.own.node)
        )
        var (results, hasFailed) = ([LeadResult](), false)
        for assignment in cover where !hasFailed {
            let (lead, serial, isSampling) = (assignment.own.node, attemptCount, task.isSampling)
            let note = { [self] (result: Result<LeadResult, QueryFailure>) in
                guard !hasFailed, !isOver else { return }
                switch result {
                case .success(let found) where isSampling:
                    openCount -= 1
                    guard task.statistics == nil || openCount == 0 else { return }
                    (task.statistics, pending) = (task.statistics ?? found.statistics, [])
                    host.after(ms: 0) { [self] in attempt() }
                case .success(let found):
                    results.append(found)
                    if serial == attemptCount, let place = pending.firstIndex(of: lead) {
                        pending.remove(at: place)
                    }
                    if results.count == cover.count { done.take()?(.success(results)) }
                case .failure(let failure):
                    (hasFailed, openCount) = (true, openCount - 1)
                    noteFailure(failure, isLatest: serial == attemptCount)
                }
            }
            guard lead != host.number else {
                LeadRun(assignment, of: task, query, service.replica).begin(done: note)
                continue
            }
            let words = task.words(kind: Assignment.kind, assignment.encode(into:))
            host.askLater(lead, words, timeoutMs: task.timeoutMs) { note(Result($0, from: lead)) }
        }
    }

    private func noteFailure(_ failure: QueryFailure, isLatest: Bool) {
        guard failure.cause != .tooExpensive else {
            return end("ERR", QueryFailure.tooExpensiveText)
        }
        guard failure.cause != .sortKeysTooLarge else {
            return end("ERR", QueryFailure.sortKeysText)
        }
        // The deadline has come, and an earlier failure tells why.
        if failure.cause != .timedOut { lastFailure = failure }
        if failure.cause != .moved, failure.cause != .timedOut { service.avoid(failure.node) }
        avoided.append(failure.node)
        guard isLatest || openCount == 0 else { return }
        pending = []
        host.after(ms: 0) { [self] in attempt() }
    }

    func tick() {
        let nowNs = host.now.monotonicNs
        guard nowNs < deadlineNs else { return giveUp() }
        let unfit = pending.filter { host.fitness(of: $0) >= .stalled }
        guard !pending.isEmpty, hedgeNs < .max, nowNs >= hedgeNs || !unfit.isEmpty else { return }
        let slow = unfit.isEmpty ? pending : unfit
        (avoided, hedgeNs) = (avoided + slow, .max)
        attempt()
    }

    private func giveUp() {
        let node = "node \(lastFailure?.node ?? host.number)"
        switch lastFailure?.cause {
        case .silent: end("NOQUORUM", "\(node) has not answered in time")
        case .unreadable: end("NOQUORUM", "\(node) cannot read its keys, or is unverified")
        case .overloaded: end("OVERLOADED", "too many queries are queued on \(node)")
        case .moved: end("TRYAGAIN", "\(node) has a different or unconfirmed topology epoch")
        case .diverged:
            end("TRYAGAIN", "the replicas differ in too many keys: wait for anti-entropy repair")
        case .unindexed:
            end("TRYAGAIN", "the index is being built, and scanning the keys has timed out")
        case .timedOut, .tooExpensive, .sortKeysTooLarge, nil:
            end("TRYAGAIN", "the query has timed out: narrow it, or raise its TIMEOUT")
        }
    }

    private func end(_ code: String, _ message: String) {
        done.take()?(.failure(CommandFailure(ErrorLine(code, .notDone, message).text)))
    }
}
