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
internal import MartletSessions

/// The disk reads behind the sessions' `KeyReader`, and the clients that use it.
struct Scans {
    unowned let cluster: Cluster

    /// A client asks a node for the page of `scan` that begins with its first position. Nobody
    /// answers if the node ends.
    func scan(
        _ scan: PageScan, _ wanted: ConsistencyOverride, at index: Int,
        done: @escaping (ScanAnswer) -> Void
    ) {
        guard let host = cluster[index].process?.sessions.hosts[0] else { return }
        host.post { host.desk.keyReader.read(scan, within: nil, wanted, done: done) }
    }

    /// Reads a page of a node's own records, on a worker.
    func readPage(_ part: PageScan, _ place: Cluster.LoopID, done: @escaping (ScanAnswer) -> Void) {
        guard let topology = cluster[place.node].process?.shards[place.shard].topology else {
            return done(.notHeld)
        }
        let delayNs = cluster.random.durationNs(
            upToMs: cluster.profile.loadMs * cluster[place.node].diskSlowness)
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
                done(answer)
            }, inNs: delayNs)
    }

    // MARK: Numbers of keys

    /// A client asks a node for DBSIZE.
    func count(at index: Int, done: @escaping (Int) -> Void) {
        guard let host = cluster[index].process?.sessions.hosts[0] else { return }
        let reader = host.desk.keyReader
        host.post { reader.count { done(reader.estimate($0, in: .zero).live) } }
    }

    func countLed(by index: Int) -> KeyCount {
        let shards = cluster[index].process?.shards ?? []
        var count = KeyCount.none
        for shard in shards {
            count.add(shard.plane.ledKeyCount(in: shard.topology, nowMs: cluster.now(index).wallMs))
        }
        return count
    }

}
