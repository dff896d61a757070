internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Runs one page of a job at a replica.
///
/// It reads its own records, and has a read quorum check their digests. Keys on which the replicas
/// differ are read like a client's. Only then are the rows filtered, and aggregated, mapped or
/// changed.
final class PageRun {
    private static let checkTimeoutMs: UInt64 = 5000
    /// A page with more disputed keys ends early.
    private static let disputedMax = 2000
    private static let commandsInFlightMax = 16
    /// A page maps or changes keys for so long, and leaves the rest to the next one.
    static let workNs: UInt64 = 1_000_000_000

    private var request: PageRequest
    private let service: PageService
    private var host: any JobHost { service.host }
    private var spec: JobSpec { request.spec }
    private let done: (Reply) -> Void
    private var next: Position?
    private let startNs: UInt64

    private let holding: Holding
    private var replicas = ScanReplicas([], asking: [])
    private var differences: [(node: NodeNumber, difference: PageDifference)] = []

    init(_ request: PageRequest, _ service: PageService, done: @escaping (Reply) -> Void) {
        (self.request, self.service, self.done) = (request, service, done)
        (holding, startNs) = (service.holding(of: request.positions), service.host.now.monotonicNs)
    }

    func begin() {
        // The partition may have been split since the job began.
        let (partitioning, start) = (host.topology.partitioning, request.positions.lowerBound)
        let end = partitioning.positions(of: partitioning.partition(of: start)).upperBound
        if end < request.positions.upperBound {
            (request.positions, next) = (start...end, Position(rawValue: end.rawValue + 1))
        }
        chooseReplicas()
        service.read(request, recordsMax: service.settings.pageRecordsMax, failed: done) { page in
            self.cut(before: page.next)
            self.check(page)
        }
    }

    private func cut(before position: Position?) {
        if let position { next = min(position, next ?? position) }
    }

    // MARK: Comparing replicas

    /// Each replica asks the one after it first, which spreads the checks like the pages.
    private func chooseReplicas() {
        guard !spec.isFast else { return }
        let partition = host.topology.partitioning.partition(of: request.positions.lowerBound)
        let local = host.topology.localReplicas(of: partition, for: host.number)
        var quorums = host.rules.quorumsOfScan(
            service.settings.consistency, holding, local: local, prefix: spec.prefix,
            in: spec.database)
        let row = Array(holding.row)
        let own = row.firstIndex(of: host.number) ?? 0
        let reachable = (row[own...].dropFirst() + row[..<own]).filter(host.canReach)
        let others = reachable.filter(local.contains) + reachable.filter { !local.contains($0) }
        let nodes = others.filter { !service.isSlow($0) } + others.filter(service.isSlow)
        if host.topology.linearizable.isUsed {
            quorums.includeLogs(
                of: row, local: local, reachable: [host.number] + others,
                responsiveCount: 1 + others.count { !service.isSlow($0) })
        }
        replicas = ScanReplicas(quorums, asking: nodes, answered: [host.number])
    }

    private func check(_ page: JobPage) {
        while let node = replicas.next() { ask(node, about: page) }
        guard replicas.inFlight.isEmpty else { return }
        guard replicas.hasQuorums else {
            return done(.error("NOQUORUM", .notDone, "too few replicas can be read"))
        }
        resolve(page)
    }

    private func ask(_ node: NodeNumber, about page: JobPage) {
        let share = holding.share(readAt: node)
        let check = PageRequest.Check(share: share?.id ?? 0, digests: page.digests(of: share))
        let words = PageRequest(spec, page.covered, check: check).words
        host.askLater(node, words, timeoutMs: Self.checkTimeoutMs) { [self] reply in
            if reply == nil { service.noteSilent(node) }
            if case .bulk(let bytes) = reply, let found = try? PageDifference(decoding: bytes),
                found.next.map({ $0 > page.positions.lowerBound }) ?? true
            {
                differences.append((node, found))
                cut(before: found.next)
            }
            replicas.noteResponse(from: node, hasSucceeded: differences.last?.node == node)
            self.check(page)
        }
    }

    private func resolve(_ page: JobPage) {
        let differing = differences.filter { $0.difference.buckets != 0 }
            .map { ($0.difference, holding.share(readAt: $0.node)) }
        guard !differing.isEmpty || !page.disputed.isEmpty else {
            return select(page, disputed: [], found: [])
        }
        compute {
            page.disputed.union(differing.flatMap { $0.disputed(with: page, share: $1) }).sorted(
                by: Self.inOrder)
        } then: { [self] disputed in
            if disputed.count > Self.disputedMax,
                case let end = disputed[Self.disputedMax].position, end > disputed[0].position
            {
                cut(before: end)
            }
            let keys = disputed.filter { key in next.map { key.position < $0 } ?? true }
            var found: [JobPage.Row] = []
            forEach(keys, run: KeyFacts.operation, untilNs: .max) { key, reply in
                if let facts = KeyFacts(reply) { found.append(JobPage.Row(key: key, facts: facts)) }
            } then: { [self] in
                select(page, disputed: Set(keys), found: found)
            }
        }
    }

    private static func inOrder(_ left: ObjectKey, _ right: ObjectKey) -> Bool {
        left.position == right.position
            ? left.bytes.lexicographicallyPrecedes(right.bytes) : left.position < right.position
    }

    // MARK: Using the rows

    private func select(_ page: JobPage, disputed: Set<ObjectKey>, found: [JobPage.Row]) {
        compute { [spec, next] in
            var rows = page.rows
            if !disputed.isEmpty {
                rows = rows.filter { !disputed.contains($0.key) } + found
                rows.sort { Self.inOrder($0.key, $1.key) }
            }
            return rows.filter { row in
                next.map { row.key.position < $0 } ?? true && spec.selects(row.facts)
            }
        } then: { [self] rows in
            if let action = spec.action {
                // The job may have been cancelled meanwhile, or have given the page to another
                // node.
                guard host.now.monotonicNs < startNs + Job.pageTimeoutMs * 500_000 else {
                    return done(.retry("a replica has stalled"))
                }
                let endNs = host.now.monotonicNs + Self.workNs
                forEach(rows.map(\.key), run: action, untilNs: endNs) { _, _ in
                } then: { [self] in
                    finish(rows, value: [])
                }
            } else if spec.maps, !rows.isEmpty {
                LuaRun(spec, service).map(rows) { [self] reply, rest in
                    guard case .bulk(let value) = reply else { return done(reply) }
                    cut(before: rest)
                    finish(rows, value: value)
                }
            } else {
                finish(rows, value: [])
            }
        }
    }

    private func finish(_ rows: [JobPage.Row], value: [UInt8]) {
        compute(
            { [spec, next] in
                var result = PageResult(next: next)
                let covered = rows.prefix { row in next.map { row.key.position < $0 } ?? true }
                (result.aggregate, result.value) = (Aggregate(covered, spec), value)
                return result.reply
            }, then: done)
    }

    private func compute<Value: Sendable>(
        _ work: @escaping @Sendable () -> Value, then use: @escaping (Value) -> Void
    ) {
        host.compute(work) { [self] value in
            if let value { use(value) } else { done(PageService.overloaded) }
        }
    }

    /// Runs a command on each key, a few at a time. An error ends the page. After `untilNs` it is
    /// cut before the next key.
    private func forEach(
        _ keys: [ObjectKey], run operation: Operation, untilNs: UInt64, from start: Int = 0,
        _ use: @escaping (ObjectKey, Reply) -> Void, then finish: @escaping () -> Void
    ) {
        guard start < keys.count else { return finish() }
        if start > 0, host.now.monotonicNs >= untilNs,
            keys[start - 1].position < keys[start].position
        {
            cut(before: keys[start].position)
            return finish()
        }
        let batch = keys[start...].prefix(Self.commandsInFlightMax)
        var (left, error) = (batch.count, Reply?.none)
        for key in batch {
            let consistency = host.rules.resolve(service.settings.consistency, for: key.bytes)
            host.run(operation, on: key, consistency) { [self] reply in
                if reply.isError { error = error ?? reply } else { use(key, reply) }
                left -= 1
                guard left == 0 else { return }
                host.after(ms: 0) { [self] in
                    if let error { return done(error) }
                    forEach(
                        keys, run: operation, untilNs: untilNs, from: batch.endIndex, use,
                        then: finish)
                }
            }
        }
    }
}
