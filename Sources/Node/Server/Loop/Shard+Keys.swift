internal import MartletCausality
internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletRESP
internal import MartletRecords
internal import MartletStorage

/// What reading many keys needs: see `KeyReader`.
extension Shard {
    private static let overloaded = ScanAnswer.failed(
        .error("OVERLOADED", .notDone, "the disk I/O queue is full"))

    var shardCount: Int { services.shardCount }
    var isVerified: Bool { services.isVerified }

    func pendingKeys(in positions: ClosedRange<Position>) -> [ObjectKey] {
        dataPlane.pendingKeys(in: positions)
    }

    func readHeld(_ scan: PageScan, done: @escaping (ScanAnswer) -> Void) {
        let services = services
        let mailbox = services.mailboxes[index]
        let done = Confined(done, to: loop)
        let flushed = Timestamp(rawValue: topology.flushStamp)
        services.gather(origin: index, { $0.dataPlane.skips(of: scan) }) {
            _, parts in
            let isAccepted = services.workers.submit {
                let answer = ScanSkips(joining: parts).readPage(of: scan) {
                    Self.readPage($0, flushed: flushed, services)
                }
                mailbox.send(.call { _ in done.value(answer) })
            }
            if !isAccepted { done.value(Self.overloaded) }
        }
    }

    private static func readPage(
        _ scan: PageScan, flushed: Timestamp, _ services: NodeServices
    ) -> ScanAnswer {
        do throws(StorageError) {
            return try scan.readPage(
                services.storage, flushed: flushed, nowMs: services.ttlClockMs
            ) { error in
                services.noteDamage("a scan skipped corrupt data", error)
            }
        } catch {
            services.noteDamage("the keys cannot be scanned", error)
            return .unreadable
        }
    }

    func countHeld(_ done: @escaping (KeyCount) -> Void) {
        let done = Confined(done, to: loop)
        services.gather(origin: index, { $0.ledKeyCount }) { _, parts in
            done.value(parts.reduce(into: KeyCount.none) { $0.add($1) })
        }
    }

}
