internal import MartletCausality
internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletJobs
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Scans: what the server's loops and workers do for them. `ScanRound` says what that is.
struct Scans {
    unowned let cluster: Cluster

    /// While it is not known how far the other members are.
    private static let standingPauseNs: UInt64 = 2_000_000
    /// Loop 0 has the connections of all that scan.
    private static let loop = 0

    /// A client asks a node for the page of `scan` that begins with its first position. Nobody
    /// answers if the node ends.
    func scan(
        _ scan: PageScan, _ wanted: ConsistencyOverride, at index: Int,
        done: @escaping (ScanAnswer) -> Void
    ) {
        let place = Cluster.LoopID(node: index, life: cluster[index].life, shard: Self.loop)
        cluster.plan(.due(place) { begin(scan, wanted, place, done: done) })
    }

    private func begin(
        _ scan: PageScan, _ wanted: ConsistencyOverride, _ place: Cluster.LoopID,
        retry: ScanRetry? = nil, done: @escaping (ScanAnswer) -> Void
    ) {
        guard let process = cluster[place.node].process else { return }
        let shard = process.shards[Self.loop]
        guard shard.plane.isEpochConfirmed(now: cluster.now(place.node)) else {
            return cluster.plan(
                .due(place) { begin(scan, wanted, place, retry: retry, done: done) },
                inNs: Self.standingPauseNs)
        }
        let round = ScanRound(
            scan, wanted, shard.rules, own: cluster[place.node].number, shard.topology
        ) { shard.plane.canReach($0) }
        var retry =
            retry
            ?? ScanRetry(
                epoch: shard.topology.epoch, timeoutMs: cluster.options.consistency.timeoutMs,
                now: cluster.now(place.node))
        ScanTask(round, wanted, cluster, place) { answer in
            guard case .failed(let reply) = answer,
                retry.repeats(
                    after: reply, epoch: shard.topology.epoch, now: cluster.now(place.node))
            else { return done(answer) }
            cluster.plan(
                .due(place) { [retry] in begin(scan, wanted, place, retry: retry, done: done) },
                inNs: ScanRetry.pauseMs * 1_000_000)
        }.begin()
    }

    /// Reads a page of a node's own records, on a worker.
    func scanHeld(_ scan: PageScan, _ place: Cluster.LoopID, done: @escaping (ScanAnswer) -> Void) {
        guard let topology = cluster[place.node].process?.shards[place.shard].topology,
            let part = scan.part(heldBy: cluster[place.node].number, in: topology)
        else { return done(.notHeld) }
        let delayNs = cluster.random.durationNs(
            upToMs: cluster.weather.loadMs * cluster[place.node].diskSlowness)
        let shards = cluster[place.node].process?.shards ?? []
        let skips = ScanSkips(joining: shards.map { $0.plane.skips(of: part) })
        cluster.plan(
            .due(place) {
                let keys = cluster[place.node].disk.keys
                let answer = skips.readPage(of: part) { run in
                    var reader = PageReader(
                        run, flushed: Timestamp(rawValue: topology.flushStamp),
                        nowMs: cluster.now(place.node).wallMs)
                    for key in keys where run.positions.contains(key.position) {
                        let record = cluster[place.node].disk.records[key] ?? []
                        guard reader.add(RecordKey.head(of: key), record) else { break }
                    }
                    return reader.page.isDamaged ? .unreadable : .page(reader.page)
                }
                guard case .page(let page) = answer else { return done(answer) }
                guard part.isHeld(by: cluster[place.node].number, in: shards[place.shard].topology)
                else { return done(.notHeld) }
                done(.page(scan.page(page, of: part)))
            }, inNs: delayNs)
    }

    // MARK: Numbers of keys

    /// A client asks a node for DBSIZE.
    func count(at index: Int, done: @escaping (Int) -> Void) {
        let place = Cluster.LoopID(node: index, life: cluster[index].life, shard: Self.loop)
        cluster.plan(.due(place) { beginCount(place, done: done) })
    }

    private func beginCount(_ place: Cluster.LoopID, done: @escaping (Int) -> Void) {
        guard let shard = cluster[place.node].process?.shards[place.shard] else { return }
        let partitions = shard.topology.partitioning.count
        let others = shard.topology.members.map(\.number).filter {
            $0 != cluster[place.node].number && shard.plane.canReach($0)
        }
        var round = CountRound(own: countLed(by: place.node), others: others)
        func settle() {
            if let total = round.total { done(total.estimate(partitions: partitions).live) }
        }
        settle()
        for node in round.asked {
            call(CountRound.question, on: Int(node.rawValue), from: place) {
                round.noteAnswer($0, from: node)
                settle()
            }
        }
    }

    private func countLed(by index: Int) -> KeyCount {
        let shards = cluster[index].process?.shards ?? []
        var count = KeyCount.none
        for (number, shard) in shards.enumerated() {
            let led = shard.topology.partitioning.all.filter {
                shard.topology.partitioning.shard(of: $0, among: shards.count) == number
                    && shard.topology.placement.isLed(
                        $0, by: cluster[index].number, canReach: shard.plane.canReach)
            }
            count.add(shard.plane.vnodes.count(led, nowMs: cluster.now(index).wallMs))
        }
        return count
    }

    /// Counts what a node that starts has on its disk. A server does so again and again; here all
    /// that follows is left to the data planes, so that nothing hides what they miscount.
    ///
    /// The same where partitions were split, once all is on the disk.
    func takeCensus(of index: Int) {
        guard let process = cluster[index].process else { return }
        let (now, partitioning) = (cluster.now(index), cluster.sharding(of: index).partitioning)
        let flushed = Timestamp(rawValue: process.shards[0].topology.flushStamp)
        var found = Array(
            repeating: KeyCensus(flushed: flushed, nowMs: now.wallMs), count: partitioning.count)
        for key in cluster[index].disk.keys {
            let record = cluster[index].disk.records[key] ?? []
            found[partitioning.partition(of: key.position).index].add(record, in: key.database)
        }
        var effects: [ShardEffect] = []
        for partition in partitioning.all {
            let shard = partitioning.shard(of: partition, among: process.shards.count)
            guard !process.shards[shard].plane.vnodes.hasCounted(partition) else { continue }
            for census in [nil, found[partition.index]] {
                process.shards[shard].plane.apply(
                    .counted(partition, census), now: now, into: &effects)
            }
        }
    }

    // MARK: Between nodes

    /// Has another node carry out a command; `done` is told within the time-out.
    func call(
        _ words: [[UInt8]], on node: Int, from place: Cluster.LoopID, timeoutMs: UInt64? = nil,
        done: @escaping (Reply?) -> Void
    ) {
        cluster.lastCall += 1
        let id = cluster.lastCall
        let message = PeerMessage.execute(id: id, arguments: words)
        guard cluster.mail.send(message, from: place.node, shard: place.shard, to: node) else {
            return done(nil)
        }
        cluster.calls[id] = done
        cluster.plan(
            .due(place) { endCall(id, nil) },
            inNs: (timeoutMs ?? UInt64(cluster.options.consistency.timeoutMs)) * 1_000_000)
    }

    /// - Parameter bytes: the reply; nil where none has come in time.
    func endCall(_ id: UInt64, _ bytes: [UInt8]?) {
        guard let done = cluster.calls.removeValue(forKey: id) else { return }
        var parser = ReplyParser()
        parser.append(bytes ?? [])
        if case .reply(let reply) = parser.next() {
            done(reply)
        } else {
            done(nil)
        }
    }

    /// Carries out what another node's client asks of this one.
    func execute(
        _ id: UInt64, _ arguments: [[UInt8]], for connection: Connection, _ index: Int, _ shard: Int
    ) {
        let place = Cluster.LoopID(node: index, life: cluster[index].life, shard: shard)
        func answer(_ reply: Reply) {
            var bytes: [UInt8] = []
            ReplyEncoder(version: .three).encode(reply, into: &bytes)
            cluster.mail.sendAnswer(
                .executed(id: id, reply: bytes), from: index, shard: shard, on: connection)
        }
        guard arguments != CountRound.question else { return answer(countLed(by: index).reply) }
        if arguments.first == JobBoard.peerCommand {
            NodeJobs.board(of: index, in: cluster)?.serve(arguments, done: answer)
            return
        }
        guard let scan = try? PageScan.asked(by: arguments)
        else { return cluster.violations.append("a node asked another for what no node asks") }
        scanHeld(scan, place) { answer($0.reply) }
    }
}

/// Drives one page of a scan on its node's loop.
private final class ScanTask {
    private var round: ScanRound
    private let wanted: ConsistencyOverride
    private unowned let cluster: Cluster
    private let place: Cluster.LoopID
    private let done: (ScanAnswer) -> Void

    init(
        _ round: ScanRound, _ wanted: ConsistencyOverride, _ cluster: Cluster,
        _ place: Cluster.LoopID, done: @escaping (ScanAnswer) -> Void
    ) {
        self.round = round
        self.wanted = wanted
        self.cluster = cluster
        self.place = place
        self.done = done
    }

    func begin() {
        var effects: [ScanRound.Effect] = []
        round.begin(into: &effects)
        run(effects)
    }

    private func apply(_ event: ScanRound.Event) {
        var effects: [ScanRound.Effect] = []
        round.apply(event, into: &effects)
        run(effects)
    }

    private func run(_ effects: [ScanRound.Effect]) {
        for effect in effects {
            switch effect {
            case .read:
                cluster.scans.scanHeld(round.scan, place) {
                    self.apply(.told($0, by: self.round.own))
                }
            case .ask(let node, let words):
                cluster.scans.call(words, on: Int(node.rawValue), from: place) {
                    self.apply(.told(ScanAnswer($0), by: node))
                }
            case .look(let key):
                let number = cluster.submit([Array("EXISTS".utf8), key], at: place.node, wanted)
                // A command that is refused at once has its answer already.
                if let reply = cluster.clients[number].reply {
                    apply(.looked(at: key, reply))
                } else {
                    cluster.listeners[number] = { self.apply(.looked(at: key, $0)) }
                }
            case .end(let answer): done(answer)
            }
        }
    }
}
