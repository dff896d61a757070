internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP

/// A job at its coordinator: hands out pages, and adds up their results.
final class Job {
    static let pageTimeoutMs: UInt64 = 15_000
    private static let tickMs: UInt64 = 100
    /// It fails if no page has succeeded for so long, or three times as long with one in flight.
    private static let giveUpNs: UInt64 = 10_000_000_000
    /// How long a node gets no page after it has failed one, and after it was silent.
    private static let restNs: (failed: UInt64, silent: UInt64) = (150_000_000, 3_000_000_000)
    /// Values of pages that may wait for the reduce function.
    private static let valuesMax = 16
    private static let runsShownMax = 32

    let id: String
    let spec: JobSpec
    private let service: PageService
    private var host: any JobHost { service.host }
    private var schedule: RangeSchedule
    private var aggregate = Aggregate()
    private var values: [[UInt8]] = []
    private var isReducing = false
    private var retries = 0
    private var lastFailure = "no replica can be reached"
    private let startNs: UInt64
    private var progressNs: UInt64
    /// Its result or its error, and when it came.
    private(set) var end: (reply: Reply, atNs: UInt64)?
    private var isCancelled = false
    /// Who waits for the end.
    var client: (isWaiting: () -> Bool, done: (Reply) -> Void)?
    /// Whether its user still exists and may run it.
    var isPermitted: () -> Bool = { true }

    init(id: String, _ spec: JobSpec, _ service: PageService) {
        (self.id, self.spec, self.service) = (id, spec, service)
        schedule = RangeSchedule(
            service.host.topology.partitioning, coordinator: service.host.number)
        (startNs, progressNs) = (service.host.now.monotonicNs, service.host.now.monotonicNs)
    }

    func begin() { tick() }

    func cancel() {
        guard end == nil else { return }
        isCancelled = true
        fail("ERR", "the job was cancelled")
    }

    private func tick() {
        if client?.isWaiting() == false { cancel() }
        if end == nil, !isPermitted() { fail("NOPERM", "the job's user may no longer run it") }
        guard end == nil else { return }
        for attempt in schedule.attempts where !isReachable(attempt.node) { note(nil, attempt) }
        let limitNs = (schedule.attempts.isEmpty && !isReducing ? 1 : 3) * Self.giveUpNs
        guard host.now.monotonicNs < progressNs + limitNs else { return giveUp() }
        schedule.retry(host.topology)
        advance()
        host.after(ms: Self.tickMs) { [self] in tick() }
    }

    private func isReachable(_ node: NodeNumber) -> Bool {
        node == host.number || host.canReach(node)
    }

    private func advance() {
        guard end == nil else { return }
        if !isReducing, schedule.isComplete || values.count > 1 { reduce() }
        guard end == nil, values.count < Self.valuesMax else { return }
        let nowNs = host.now.monotonicNs
        let samples = { [self] in host.rules.samples(beginningWith: spec.prefix) }
        for attempt in schedule.start(
            host.topology, nowNs: nowNs, samples: samples, canReach: isReachable)
        {
            let request = PageRequest(spec, attempt.positions)
            let done = { [self] (reply: Reply?) in
                note(reply, attempt)
                advance()
            }
            guard attempt.node == host.number else {
                host.askLater(
                    attempt.node, request.words, timeoutMs: Self.pageTimeoutMs, done: done)
                continue
            }
            host.after(ms: 0) { [self] in
                service.serve(request, done: done)
                // Its disk may hang.
                host.after(ms: Self.pageTimeoutMs) { [weak self] in self?.note(nil, attempt) }
            }
        }
    }

    /// - Parameter reply: nil if the node has failed or is silent.
    private func note(_ reply: Reply?, _ attempt: RangeSchedule.Attempt) {
        // The range has gone to another node.
        guard end == nil, schedule.attempts.contains(attempt) else { return }
        let nowNs = host.now.monotonicNs
        guard let reply, !reply.isTransient else {
            retries += 1
            lastFailure = reply?.errorLine?.message ?? "node \(attempt.node) has not answered"
            let restNs = reply == nil ? Self.restNs.silent : Self.restNs.failed
            return schedule.fail(attempt, restingUntilNs: nowNs + restNs)
        }
        if let error = reply.errorLine { return fail(error.code, error.message) }
        guard case .bulk(let bytes) = reply, let result = try? PageResult(decoding: bytes),
            result.next.map({ attempt.positions ~= $0 && $0 > attempt.positions.lowerBound })
                ?? true
        else { return fail("ERR", "node \(attempt.node) has sent a malformed result") }
        progressNs = nowNs
        schedule.finish(attempt, before: result.next, host.topology)
        aggregate.add(result.aggregate, spec)
        if !result.value.isEmpty { values.append(result.value) }
    }

    private func reduce() {
        guard spec.maps else { return finish(.map(aggregate.fields(spec))) }
        let isResult = schedule.isComplete
        isReducing = true
        LuaRun(spec, service).reduce(exchange(&values, with: []), isResult: isResult) {
            [self] reply in
            isReducing = false
            guard end == nil else { return }
            guard case .bulk(let value) = reply else {
                return fail(reply.errorLine?.code ?? "ERR", reply.errorLine?.message ?? "")
            }
            guard !isResult else {
                let keys = Reply.count(aggregate.totals.keys)
                return finish(.map([.bulk("keys"), keys, .bulk("value"), .bulk(value)]))
            }
            if !value.isEmpty { values.append(value) }
            host.after(ms: 0) { [self] in advance() }
        }
    }

    // MARK: Ending

    private func giveUp() {
        let runs = schedule.missingSlots
        let shown = runs.prefix(Self.runsShownMax).map { "\($0.lowerBound)-\($0.upperBound)" }
        let more = runs.count > shown.count ? " and more (see DKEYS STATUS \(id))" : ""
        fail(
            "NOQUORUM",
            "the job is missing slots \(shown.joined(separator: ", "))\(more): \(lastFailure)")
    }

    private func fail(_ code: String, _ message: String) {
        guard spec.action == nil else {
            let done = "; at least \(aggregate.totals.keys) keys were changed"
            return finish(.error(code, .partlyDone, message + done))
        }
        finish(.error(code, .notDone, message))
    }

    private func finish(_ reply: Reply) {
        (end, values) = ((reply, host.now.monotonicNs), [])
        client.take()?.done(reply)
    }

    /// - Parameter isWhole: whether it has the result and the missing slots.
    func status(isWhole: Bool) -> Reply {
        let error = end?.reply.errorLine
        let state =
            end == nil ? "running" : isCancelled ? "cancelled" : error == nil ? "done" : "failed"
        let elapsedMs = ((end?.atNs ?? host.now.monotonicNs) - startNs) / 1_000_000
        var fields: [Reply] = [
            .bulk("id"), .bulk(id), .bulk("kind"), .bulk(spec.name), .bulk("state"), .bulk(state),
            .bulk("user"), .bulk(spec.user.name), .bulk("elapsed_ms"), .count(Int(elapsedMs)),
            .bulk("ranges"), .count(schedule.count), .bulk("ranges_done"),
            .count(schedule.doneCount), .bulk("keys"), .count(aggregate.totals.keys),
            .bulk("retries"), .count(retries),
            .bulk("error"), error.map { .bulk($0.text) } ?? .null,
        ]
        guard isWhole else { return .map(fields) }
        let missing = (error == nil ? [] : schedule.missingSlots).map {
            Reply.array([.count($0.lowerBound), .count($0.upperBound)])
        }
        fields += [.bulk("missing_slots"), .array(missing)]
        return .map(fields + [.bulk("result"), error == nil ? end?.reply ?? .null : .null])
    }
}
