internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPlacement
internal import MartletQuery
internal import MartletRecords

/// Evaluates a query on some slots at their lead, a page at a time.
///
/// Checkers compare each page's candidates with their own. Only then are the matches counted and
/// the best kept, without the keys on which the replicas differ.
final class LeadRun {
    /// What the pages so far add up to.
    private struct Tally: Sendable {
        var result = LeadResult()
        var ranking: Ranking
        /// Where the next page begins; nil after the last.
        var next: Position?
    }

    private enum Page: Sendable {
        /// With the digests for each checker.
        case unchecked(PageOrder, CandidatePage, [[UInt64]])
        case counted(PageOrder, Tally)
    }

    /// The coordinator reads each of them.
    private static let disputedMax = 20_000
    /// Unless the task is patient, a checker has so long besides a multiple of the lead's own time.
    private static let checkMs: UInt64 = 250
    /// A smaller page is counted on the loop.
    private static let loopCountMax = 512
    /// Hits may keep the bytes of so small a page alive.
    private static let keptSizeMax = 4096

    private let replica: QueryReplica
    private var host: any QueryHost { replica.host }
    private let checks: [(check: Check, share: KeyShare?)]
    private var order: PageOrder
    private var tally: Tally
    private let startNs: UInt64
    private var done: ((Result<LeadResult, QueryFailure>) -> Void)?

    init(_ assignment: Assignment, of task: QueryTask, _ query: IndexQuery, _ replica: QueryReplica)
    {
        order = PageOrder(query: query, task: task, own: assignment.own, isLead: true)
        checks = assignment.checks.map { ($0, replica.map.share(of: $0)) }
        tally = Tally(ranking: Ranking(selecting: query.request))
        (self.replica, startNs) = (replica, replica.host.now.monotonicNs)
    }

    func begin(done: @escaping (Result<LeadResult, QueryFailure>) -> Void) {
        self.done = done
        // This node's topology may give a checker other keys than the coordinator's does.
        guard checks.allSatisfy({ $0.share?.id ?? 0 == $0.check.shareID }) else {
            return fail(.moved)
        }
        readPage()
    }

    private var elapsedMs: UInt64 { (host.now.monotonicNs - startNs) / 1_000_000 }

    private func fail(_ cause: QueryFailure.Cause) {
        done.take()?(.failure(replica.failure(cause)))
    }

    private func readPage() {
        let isAdmitted = replica.admit { [self] in
            guard case let beginMs = elapsedMs, beginMs < order.task.timeoutMs else {
                replica.noteRead()
                return fail(.timedOut)
            }
            replica.read(order) { [checks, tally] order, page in
                guard checks.isEmpty else {
                    return Page.unchecked(order, page, checks.map { page.digests(for: $0, $1) })
                }
                return .counted(order, Self.count(page, [], after: tally))
            } done: { [self] result in
                defer { replica.noteRead() }
                switch result {
                case .failure(let failure): done.take()?(.failure(failure))
                case .success(.counted(let used, let tally)):
                    order = used
                    finishPage(tally)
                case .success(.unchecked(let used, let page, let digests)):
                    order = used
                    replica.hold(page.memorySize)
                    check(page, digests, readMs: elapsedMs - beginMs)
                }
            }
        }
        if !isAdmitted { fail(.overloaded) }
    }

    private func check(_ page: CandidatePage, _ digests: [[UInt64]], readMs: UInt64) {
        let leftMs = order.task.timeoutMs - min(order.task.timeoutMs, elapsedMs)
        let timeoutMs = order.task.isPatient ? leftMs : min(leftMs, Self.checkMs + 3 * readMs)
        let last =
            page.next.map { Position(rawValue: $0.rawValue - 1) } ?? order.positions.upperBound
        var (found, leftCount) = ([Comparison](), checks.count)
        for ((check, share), digests) in zip(checks, digests) {
            let request = CheckRequest(
                check: check, positions: order.positions.lowerBound...last, driver: order.driver,
                digests: digests)
            let words = order.task.words(kind: CheckRequest.kind, request.encode(into:))
            host.askLater(check.node, words, timeoutMs: timeoutMs) { [self] reply in
                switch Result<Difference, QueryFailure>(reply, from: check.node) {
                case .success(let difference)
                where difference.next.map({ $0 > order.positions.lowerBound }) ?? true:
                    found.append((check, share, difference))
                case .success:
                    done.take()?(.failure(QueryFailure(node: check.node, cause: .unreadable)))
                case .failure(let failure): done.take()?(.failure(failure))
                }
                leftCount -= 1
                if leftCount == 0 { count(page, found) }
            }
        }
    }

    private typealias Comparison = (check: Check, share: KeyShare?, difference: Difference)

    private func count(_ page: CandidatePage, _ comparisons: [Comparison]) {
        guard done != nil else { return replica.hold(-page.memorySize) }
        let size = comparisons.reduce(page.candidates.count) { $0 + $1.difference.versions.count }
        host.compute(isHeavy: size > Self.loopCountMax) { [tally] in
            Self.count(page, comparisons, after: tally)
        } done: { [self] tally in
            replica.hold(-page.memorySize)
            if let tally { finishPage(tally) } else { fail(.overloaded) }
        }
    }

    private static func count(
        _ page: CandidatePage, _ comparisons: [Comparison], after earlier: Tally
    ) -> Tally {
        var (tally, disputed) = (earlier, page.disputed)
        tally.next = ([page.next] + comparisons.map(\.difference.next)).compactMap(\.self).min()
        tally.result.unindexed.formUnion(page.unindexed)
        for (check, share, difference) in comparisons {
            let own = page.versions(in: difference.buckets, for: check, share)
            let agreed = Set(own).intersection(difference.versions)
            disputed +=
                (own + difference.versions).filter { !agreed.contains($0) }.map(\.key)
                + difference.disputed
            tally.result.unindexed.formUnion(difference.unindexed)
        }
        let end = tally.next
        var seen = Set<ObjectKey>()
        tally.result.disputed += disputed.filter { key in
            end.map { key.position < $0 } ?? true && seen.insert(key).inserted
        }
        let positions = Set(disputed.lazy.map(\.position))
        for candidate in page.candidates where end.map({ candidate.position < $0 }) ?? true {
            guard candidate.isMatch || candidate.verdict.isInvalid else { continue }
            let isDisputed =
                positions.contains(candidate.position) && seen.contains(page.key(of: candidate))
            guard !isDisputed else {
                if injected(.keepsBestBeforeChecking) { tally.ranking.add(page.hit(candidate)) }
                continue
            }
            if candidate.isMatch {
                tally.result.total += 1
                tally.ranking.add(page.hit(candidate))
            } else {
                tally.result.invalidCount += 1
            }
        }
        tally.ranking.trim()
        if page.bytes.count > keptSizeMax { tally.ranking.detach() }
        return tally
    }

    private func finishPage(_ counted: Tally) {
        tally = counted
        guard tally.result.disputed.count <= Self.disputedMax else { return fail(.diverged) }
        guard !tally.ranking.hasOverflowed else { return fail(.sortKeysTooLarge) }
        if let next = tally.next {
            let isEnough = !tally.result.unindexed.isEmpty || 3 * elapsedMs > order.task.timeoutMs
            guard order.task.isEstimate, isEnough else {
                order.positions = next...order.positions.upperBound
                return readPage()
            }
            let scale = 1 / order.own.slots.share(before: next)
            tally.result.total = Int(min(Double(tally.result.total) * scale, 1e14))
        }
        (tally.result.hits, tally.result.statistics) = (tally.ranking.hits, order.statistics)
        done.take()?(.success(tally.result))
    }
}

extension CandidatePage {
    fileprivate func hit(_ candidate: Candidate) -> Hit {
        Hit(
            owner: bytes[candidate.owner], fingerprint: candidate.fingerprint,
            score: candidate.score,
            distance: candidate.distance, sortKey: candidate.sortKey.map { bytes[$0] })
    }
}

extension QueryHost {
    /// Runs light work at once.
    func compute<Value: Sendable>(
        isHeavy: Bool, _ work: @escaping @Sendable () -> Value, done: @escaping (Value?) -> Void
    ) {
        if isHeavy { compute(work, done: done) } else { done(work()) }
    }
}
