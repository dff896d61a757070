internal import MartletCausality
internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP

/// A replica's side of all jobs. It keeps nothing between two requests but the list of slow peers.
final class PageService {
    /// Of pages, and of checks. They are counted apart, since pages wait for checks.
    private static let inFlightMax = 32
    /// A peer that has not answered a check is asked last for so long.
    private static let slowNs: UInt64 = 30_000_000_000

    unowned let host: any JobHost
    let settings: JobSettings
    private var inFlight = [0, 0]
    private var slow: [(node: NodeNumber, untilNs: UInt64)] = []

    init(_ host: any JobHost, _ settings: JobSettings) {
        self.host = host
        self.settings = settings
    }

    func serve(_ request: PageRequest, done: @escaping (Reply) -> Void) {
        let kind = request.check == nil ? 0 : 1
        guard inFlight[kind] < Self.inFlightMax else { return done(Self.overloaded) }
        inFlight[kind] += 1
        let finish = { [self] (reply: Reply) in
            inFlight[kind] -= 1
            done(reply)
        }
        let share = holding(of: request.positions).share(readAt: host.number)
        guard let check = request.check else {
            let samples = host.rules.samples(beginningWith: request.spec.prefix)
            guard share.map({ samples.allSatisfy($0.contains) }) ?? true else {
                return finish(Self.notHeld)
            }
            return PageRun(request, self, done: finish).begin()
        }
        guard share?.id ?? 0 == check.share else { return finish(Self.notHeld) }
        // It may have more records than the first replica, such as tombstones.
        read(request, recordsMax: 2 * settings.pageRecordsMax, failed: finish) { [host] page in
            host.compute({ PageDifference(page, check.digests, share: share).reply }) {
                finish($0 ?? Self.overloaded)
            }
        }
    }

    static let overloaded = Reply.error("OVERLOADED", .notDone, "too many job pages queued")
    private static let notHeld = Reply.retry("a replica no longer owns the partition")

    func holding(of positions: ClosedRange<Position>) -> Holding {
        host.topology.holding(of: host.topology.partitioning.partition(of: positions.lowerBound))
    }

    /// Reads a page of this node's own records.
    func read(
        _ request: PageRequest, recordsMax: Int, failed: @escaping (Reply) -> Void,
        done: @escaping (JobPage) -> Void
    ) {
        var scan = PageScan(positions: request.positions, recordsMax: recordsMax)
        scan.share = holding(of: request.positions).share(readAt: host.number)?.id ?? 0
        let isHeld = { [host, scan] in scan.isHeld(by: host.number, in: host.topology) }
        guard host.isEpochConfirmed, isHeld() else { return failed(Self.notHeld) }
        let empty = JobPage(
            request.spec, positions: request.positions, recordsMax: recordsMax,
            flushed: Timestamp(rawValue: host.topology.flushStamp), nowMs: host.now.wallMs)
        let unreadable = Reply.retry("a replica cannot read its keys, or is unverified")
        host.gatherPendingKeys(in: request.positions) { [host] pending in
            guard let pending else { return failed(unreadable) }
            host.read(empty) { page in
                guard var page, !page.isDamaged else { return failed(unreadable) }
                // A partition that was dropped before the worker read it would look empty.
                guard isHeld() else { return failed(Self.notHeld) }
                page.dispute(pending)
                done(page)
            }
        }
    }

    // MARK: Slow peers

    func noteSilent(_ node: NodeNumber) {
        slow.removeAll { $0.node == node }
        slow.append((node, host.now.monotonicNs + Self.slowNs))
    }

    func isSlow(_ node: NodeNumber) -> Bool {
        slow.contains { $0.node == node && host.now.monotonicNs < $0.untilNs }
    }
}
