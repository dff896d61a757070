public import MartletCommands
public import MartletEngineInterface
internal import MartletEssentials
internal import MartletMembership
public import MartletPlacement
public import MartletRESP
internal import MartletRecords

/// Reads keys in the order of their positions, as a quorum of replicas holds them: this node's own
/// on a worker, others' by asking them. `ScanRound` says what is to be done.
///
/// Confined to its shard.
public final class KeyReader {
    private static let unreachable = Reply.error(
        "NOQUORUM", .notDone, "no replica of these keys can be reached")
    /// While it is not known how far the other members are.
    private static let standingPauseMs: UInt64 = 2
    /// Runs of partitions that one page goes through: most have few keys, or none.
    private static let runsMax = 64
    /// How long a replica that was slow is asked last.
    private static let avoidanceNs: UInt64 = 5_000_000_000

    /// Looked up and never iterated.
    private var slowUntilNs: [NodeNumber: UInt64] = [:]
    private unowned let desk: ClientDesk
    private var host: any ClientHost { desk.host }

    /// Whether a node compares trees: any that does, and by the same messages, answers with how
    /// many loops it has. The number is that of the messages.
    public static let treesQuestion = [Array("martlet.trees".utf8), Array("4".utf8)]

    init(_ desk: ClientDesk) { self.desk = desk }

    // MARK: For clients

    /// Reads the page of `scan` that begins with its first position, as a connection that asks for
    /// `wanted` reads keys.
    ///
    /// - Parameter runs: the only positions to read, ascending; nil for all.
    public func read(
        _ scan: PageScan, within runs: [ClosedRange<Position>]?, _ wanted: ConsistencyOverride,
        done: @escaping (ScanAnswer) -> Void
    ) {
        read(scan, within: runs, for: ScanCaller(consistency: wanted), done: done)
    }

    func read(
        _ scan: PageScan, within runs: [ClosedRange<Position>]?, for caller: ScanCaller,
        done: @escaping (ScanAnswer) -> Void
    ) {
        guard let runs else { return readAll(scan, caller, done: done) }
        read(scan, within: runs, caller, found: [], runsLeft: Self.runsMax, done: done)
    }

    /// Up to where the first replica's page ends.
    private func readAll(
        _ scan: PageScan, _ caller: ScanCaller, retry: ScanRetry? = nil,
        done: @escaping (ScanAnswer) -> Void
    ) {
        guard host.isEpochConfirmed else {
            return desk.loop.after(ms: Self.standingPauseMs) { [weak self] in
                self?.readAll(scan, caller, retry: retry, done: done)
            }
        }
        var round = ScanRound(scan, caller.consistency, desk.rules, own: host.number, host.topology)
        {
            host.canReach($0)
        }
        round.askLast { slowUntilNs[$0] ?? 0 > desk.loop.now.monotonicNs }
        let retry = retry ?? makeRetry(caller.consistency)
        ScanTask(round, caller, desk) { [weak self] answer in
            guard let self, case .failed(let reply) = answer else { return done(answer) }
            let isRepeated = repeats(retry, after: reply) { [weak self] in
                self?.readAll(scan, caller, retry: $0, done: done)
            }
            if !isRepeated { done(answer) }
        }.begin()
    }

    func noteSlow(_ node: NodeNumber) {
        slowUntilNs[node] = desk.loop.now.monotonicNs + Self.avoidanceNs
    }

    private func makeRetry(_ wanted: ConsistencyOverride = .init()) -> ScanRetry {
        ScanRetry(
            epoch: host.topology.epoch,
            timeoutMs: UInt32(clamping: desk.configuration.requestTimeoutMs),
            silenceMs: desk.rules.resolve(wanted).silenceMs, now: desk.loop.now)
    }

    /// Schedules another attempt, if `retry` calls for one.
    private func repeats(
        _ retry: ScanRetry, after reply: Reply, attempt: @escaping (ScanRetry) -> Void
    ) -> Bool {
        var retry = retry
        let now = desk.loop.now
        let isStalled =
            host.hasSilentMember(forMs: retry.silenceMs)
            || host.topology.members.contains {
                host.canReach($0.number) && slowUntilNs[$0.number] ?? 0 > now.monotonicNs
            }
        guard
            retry.repeats(after: reply, epoch: host.topology.epoch, isStalled: isStalled, now: now)
        else { return false }
        desk.loop.after(ms: ScanRetry.pauseMs) { [retry] in attempt(retry) }
        return true
    }

    /// - Parameter found: in the runs before.
    private func read(
        _ scan: PageScan, within runs: [ClosedRange<Position>], _ caller: ScanCaller,
        found: [[UInt8]], runsLeft: Int, done: @escaping (ScanAnswer) -> Void
    ) {
        guard let run = runs.first(where: scan.positions.overlaps)?.clamped(to: scan.positions)
        else {
            var page = PageScan.Page()
            page.keys = found
            return done(.page(page))
        }
        var part = scan
        part.positions = run
        readAll(part, caller) { [weak self] answer in
            guard let self, case .page(var page) = answer else { return done(answer) }
            page.keys = found + page.keys
            guard page.next == nil, run.upperBound < scan.positions.upperBound else {
                return done(.page(page))
            }
            let next = Position(rawValue: run.upperBound.rawValue + 1)
            let isFull = page.keys.count >= min(scan.recordsMax, scan.keysMax)
            guard !isFull, runsLeft > 1 else {
                page.next = ScanCursor(before: next)
                return done(.page(page))
            }
            var rest = scan
            rest.positions = next...scan.positions.upperBound
            read(rest, within: runs, caller, found: page.keys, runsLeft: runsLeft - 1, done: done)
        }
    }

    /// Deletes keys concurrently. `done` gets the first error, or nil.
    func delete(
        _ keys: [[UInt8]], in database: Database, _ wanted: ConsistencyOverride,
        done: @escaping (Reply?) -> Void
    ) {
        guard !keys.isEmpty else { return done(nil) }
        let deletion = Operation("DEL")
        var (left, error): (Int, Reply?) = (keys.count, nil)
        for key in keys {
            // Part of a client's command, which `CLIENT PAUSE` waits for instead of refusing it.
            desk.ownRequests.start(
                deletion, on: ObjectKey(key, in: database), desk.rules.resolve(wanted, for: key),
                desk
            ) {
                if error == nil, $0.isError { error = $0 }
                left -= 1
                if left == 0 { done(error) }
            }
        }
    }

    /// Whether this node speaks for the partition's keys.
    public func leads(_ partition: PartitionID) -> Bool {
        host.topology.isLed(partition, by: host.number) { host.canReach($0) }
    }

    // MARK: What this node holds

    /// Reads a page of this node's own records: up to where its run of partitions ends.
    public func readHeld(_ scan: PageScan, done: @escaping (ScanAnswer) -> Void) {
        guard let part = scan.part(heldBy: host.number, in: host.topology) else {
            return done(.notHeld)
        }
        desk.gatherPendingKeys(in: part.positions) { [weak self] pending in
            guard let self, let pending else { return done(.unreadable) }
            host.readHeld(part) { [weak self] answer in
                guard let self, case .page(var page) = answer else { return done(answer) }
                // A partition that was dropped before the worker read it would look empty.
                guard part.isHeld(by: host.number, in: host.topology) else { return done(.notHeld) }
                page.disputed = pending.filter { key in
                    page.next.map { ScanCursor(before: key.position) < $0 } ?? true
                        && key.database == scan.database && scan.match?.matches(key.bytes) ?? true
                }
                .map(\.bytes)
                done(.page(scan.page(page, of: part)))
            }
        }
    }

    // MARK: Slots

    /// CLUSTER COUNTKEYSINSLOT and GETKEYSINSLOT, here or where all keys of the slot are.
    ///
    /// - Parameter isForwarded: whether another node has asked, which takes this one for a replica.
    public func readSlot(
        _ command: CommandID, _ arguments: [[UInt8]], isForwarded: Bool, retry: ScanRetry? = nil,
        _ answer: @escaping (Reply) -> Void
    ) {
        let query: SlotQuery
        do throws(CommandFailure) {
            query = try SlotQuery(command, arguments)
        } catch {
            return answer(.error(error.text))
        }
        let partition = host.topology.partitioning.partition(ofSlot: query.slot)
        let holding = host.topology.holding(of: partition)
        let replicas = host.topology.localReplicas(of: partition, for: host.number).filter {
            holding.share(readAt: $0) == nil
        }
        if replicas.contains(host.number) {
            query.run(on: host, bytesMax: desk.configuration.clientOutputBytesMax, answer)
        } else if isForwarded {
            answer(ScanAnswer.notHeld.reply)
        } else {
            let retry = retry ?? makeRetry()
            ask(replicas.filter { host.canReach($0) }[...], arguments) { [weak self] reply in
                let isRepeated = self?.repeats(retry, after: reply) { [weak self] in
                    self?.readSlot(command, arguments, isForwarded: false, retry: $0, answer)
                }
                if isRepeated != true { answer(reply) }
            }
        }
    }

    /// Has the first of `nodes` carry out a command that reads only, or the next one if that fails.
    private func ask(
        _ nodes: ArraySlice<NodeNumber>, _ arguments: [[UInt8]], done: @escaping (Reply) -> Void
    ) {
        guard let node = nodes.first else { return done(Self.unreachable) }
        let timeoutMs = UInt64(desk.configuration.requestTimeoutMs)
        desk.ask(node, arguments, timeoutMs: timeoutMs) { [weak self] reply in
            if let reply { return done(reply) }
            self?.ask(nodes.dropFirst(), arguments, done: done)
        }
    }

    // MARK: Numbers of keys

    /// What the members together have counted; this node alone where cluster clients add up
    /// themselves, unless `isGlobal` is set.
    public func count(isGlobal: Bool = false, _ done: @escaping (KeyCount) -> Void) {
        host.countHeld { [weak self] own in
            guard let self, isGlobal || !desk.configuration.isClusterMode else { return done(own) }
            askMembers(own, done)
        }
    }

    private func askMembers(_ own: KeyCount, _ done: @escaping (KeyCount) -> Void) {
        let home = host.topology.homeRegion(of: host.number).name
        let others = host.topology.members.filter { $0.region == home }.map(\.number).filter {
            $0 != host.number && host.canReach($0)
        }
        var round = CountRound(own: own, others: others)
        if let total = round.total { return done(total) }
        for node in round.asked {
            desk.ask(node, CountRound.question, timeoutMs: CountRound.timeoutMs) {
                round.noteAnswer($0, from: node)
                if let total = round.total { done(total) }
            }
        }
    }

    /// How many keys that are, for a client.
    public func estimate(_ count: KeyCount, in database: Database, isGlobal: Bool = false)
        -> KeyCount.Estimate
    {
        let all =
            desk.configuration.isClusterMode && !isGlobal
            ? count.partitionsHeld : host.topology.partitioning.count
        return count.estimate(partitions: all, in: database)
    }

    // MARK: For other nodes

    /// Carries out a command of another node about keys that this one holds.
    func answer(_ arguments: [[UInt8]], _ answer: @escaping (Reply) -> Void) {
        guard arguments != Self.treesQuestion else {
            return answer(.integer(Int64(desk.node.shardCount)))
        }
        guard
            case .session(let command, let arguments) =
                MartletCommands.Invocation.interpret(arguments: arguments)
        else { return answer(.error("ERR a peer sent a key command as a node-level command")) }
        if command == .scan {
            answerScan(arguments, answer)
        } else if command == .dbSize {
            host.countHeld { answer($0.reply) }
        } else if command == .clusterCountKeysInSlot || command == .clusterGetKeysInSlot {
            readSlot(command, arguments, isForwarded: true, answer)
        } else {
            answer(.error("ERR a peer sent a command that is not valid between nodes"))
        }
    }

    private func answerScan(_ arguments: [[UInt8]], _ answer: @escaping (Reply) -> Void) {
        let scan: PageScan?
        do throws(CommandFailure) {
            scan = try PageScan.asked(by: arguments)
        } catch {
            return answer(.error(error.text))
        }
        guard let scan else { return answer(ScanAnswer.page(PageScan.Page()).reply) }
        readHeld(scan) { answer($0.reply) }
    }
}
