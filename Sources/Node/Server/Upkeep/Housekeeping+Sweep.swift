internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletPlatform
internal import MartletRecords
internal import MartletStorage

/// The sweeper: a slow walk over all records that finds payloads past their deadlines.
///
/// A key that has expired is invisible at once, wherever it is asked for; the sweeper only gives
/// its bytes back. A walk reads a little, then pauses, so that its share of the disk and of one
/// core stays small; it pauses longer while clients are slower than usual.
extension Housekeeping {
    private static let stepEntriesMax = 2000
    private static let stepBytesMax = 1 << 20
    /// Between steps: at most 2,000 records, or 1 MiB, in 100 ms.
    private static let stepPauseMs: UInt64 = 100
    /// Between walks.
    private static let walkPauseMs: UInt64 = 10_000

    /// - Parameter beganNs: when the walk began that this goes on with; nil: one begins.
    func sweep(from start: [UInt8], beganNs: UInt64? = nil) {
        services.run(at: Position(rawValue: 0)) { [self] in arm($0, start, beganNs) }
    }

    private func arm(_ host: any UpkeepHost, _ start: [UInt8], _ beganNs: UInt64?) {
        let pauseMs = start.isEmpty ? Self.walkPauseMs : host.lengthened(pauseMs: Self.stepPauseMs)
        host.loop.after(ms: pauseMs) { [self] in
            let beganNs = beganNs ?? SystemClock.monotonicNs()
            let isAccepted = services.backgroundWorkers.submit {
                self.sweepStep(from: start, beganNs: beganNs)
            }
            // The disk is busy: later.
            if !isAccepted { sweep(from: start, beganNs: beganNs) }
        }
    }

    private func sweepStep(from start: [UInt8], beganNs: UInt64) {
        var next: [UInt8] = []
        do throws(StorageError) {
            let limits = ScanLimits(entriesMax: Self.stepEntriesMax, bytesMax: Self.stepBytesMax)
            var expired: [ObjectKey] = []
            let nowMs = services.clock.nowMs()
            // Past what cannot be read, or nothing behind it would ever be swept.
            let end = try services.storage.scanReadable(
                .objects, from: start, to: nil, limits: limits,
                skipped: { _, _, error in
                    services.noteDamage("the background sweep skipped corrupt data", error)
                }
            ) { key, value in
                if let found = Self.expiredKey(key, value, nowMs: nowMs) { expired.append(found) }
                return true
            }
            if case .more(let further) = end { next = further }
            for key in expired { services.tellExpiry(of: key) }
        } catch {
            services.noteDamage("the background sweep cannot read records", error)
        }
        if next.isEmpty { services.reachability.noteWhole(since: beganNs) }
        sweep(from: next, beganNs: next.isEmpty ? nil : beganNs)
    }

    private static func expiredKey(
        _ key: Span<UInt8>, _ value: Span<UInt8>, nowMs: UInt64
    ) -> ObjectKey? {
        guard Object.mayExpire(record: value) else { return nil }
        var bytes: [UInt8] = []
        bytes.append(contentsOf: value)
        guard let object = try? Object(head: bytes), object.wantsExpiry(nowMs: nowMs)
        else { return nil }
        var keyBytes: [UInt8] = []
        keyBytes.append(contentsOf: key)
        return try? RecordKey.parseHead(keyBytes)
    }
}
