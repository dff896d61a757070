internal import MartletCausality
internal import MartletEngine
internal import MartletLogging
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletRecords
internal import MartletStorage

/// The census taker: counts the keys of one partition after the other, round and round.
///
/// The first round, which DBSIZE waits for, takes about half of one worker; later ones at most a
/// twentieth, since all they correct is what two writes at once have blurred. Pauses are longer
/// while clients are slower than usual.
extension Housekeeping {
    private static let firstRoundPauseFactor: UInt64 = 1
    private static let laterRoundsPauseFactor: UInt64 = 19
    /// Between partitions, whatever their size: 256 partitions take five minutes then.
    private static let laterRoundsPauseMsMin: UInt64 = 1000
    /// The first round counts a partition within these limits at normal priority and without a
    /// pause. On a busy machine, waiting for a background thread takes far longer than the count.
    private static let small = ScanLimits(entriesMax: 1024, bytesMax: 1 << 20)
    /// A partition that is written to meanwhile is counted again, at most so often. A snapshot
    /// would avoid that, but releasing one makes RocksDB rewrite its bottommost files.
    private static let triesMax = 5
    /// Before the next try. A batch is written in less, unless the disk lags behind.
    private static let retryPauseMs: UInt64 = 5
    /// After the last one in the first round, which comes back to the partition.
    private static let missedPauseMs: UInt64 = 20
    /// Before the first round begins again for those: to pass by the others costs a little each.
    private static let missedRoundPauseMs: UInt64 = 500

    /// One step of a round.
    struct CensusStep: Sendable {
        let partitioning: Partitioning
        var partition = PartitionID(rawValue: 0)
        /// Until every partition was counted once.
        var isFirstRound = true
        /// Whether it has left out any so far, since they were written to.
        var hasMissed = false
        var tries = 0

        /// The first of all.
        init(_ partitioning: Partitioning) { self.partitioning = partitioning }

        var positions: ClosedRange<Position> { partitioning.positions(of: partition) }
    }

    func count(_ step: CensusStep) {
        services.run(at: step.positions.lowerBound) { [self] in begin(step, $0) }
    }

    private func begin(_ step: CensusStep, _ host: any UpkeepHost) {
        guard step.partitioning == host.topology.partitioning else { return beginAnew(host) }
        let isCounted = step.isFirstRound && host.vnodes.hasCounted(step.partition)
        guard host.owns(step.partition), !isCounted else {
            return goOn(step, pauseMs: step.isFirstRound ? 0 : Self.laterRoundsPauseMsMin, host)
        }
        // A scan would miss what is on its way to the disk, and counts as a change already.
        guard !host.isStoring else { return tryAgain(step, host) }
        host.noteCounted(step.partition, nil)
        guard step.isFirstRound else { return countInBackground(step) }
        submit(step, to: services.workers) { [self] in
            guard let counts = countIfSmall(step.positions) else { return countInBackground(step) }
            services.run(at: step.positions.lowerBound) { [self] in
                finish(step, counts, ms: 0, $0)
            }
        }
    }

    private func countInBackground(_ step: CensusStep) {
        submit(step, to: services.backgroundWorkers) { [self] in
            let startedNs = SystemClock.monotonicNs()
            let counts = count(step.positions)
            let ms = (SystemClock.monotonicNs() - startedNs) / 1_000_000
            services.run(at: step.positions.lowerBound) { [self] in
                finish(step, counts, ms: ms, $0)
            }
        }
    }

    private func submit(
        _ step: CensusStep, to pool: WorkerPool, _ work: @escaping @Sendable () -> Void
    ) {
        if pool.submit(work) { return }
        services.run(at: step.positions.lowerBound) { [self] in tryAgain(step, $0) }
    }

    /// Partitions were split, which other shards may hear of a moment later.
    private func beginAnew(_ host: any UpkeepHost) {
        let step = CensusStep(host.topology.partitioning)
        host.loop.after(ms: Self.missedPauseMs) { [self] in count(step) }
    }

    private func tryAgain(_ step: CensusStep, _ host: any UpkeepHost) {
        var next = step
        next.tries += 1
        guard next.tries < Self.triesMax else {
            next.hasMissed = true
            let pauseMs = step.isFirstRound ? Self.missedPauseMs : Self.laterRoundsPauseMsMin
            return goOn(next, pauseMs: pauseMs, host)
        }
        host.loop.after(ms: Self.retryPauseMs) { [self, next] in count(next) }
    }

    /// What a flush has dropped, though its records may be there yet.
    private var flushed: Timestamp {
        Timestamp(rawValue: services.reachability.current.topology.flushStamp)
    }

    /// Nil if the records exceed `small`, or some are unreadable.
    private func countIfSmall(_ positions: ClosedRange<Position>) -> KeyCensus? {
        var found = KeyCensus(flushed: flushed, nowMs: services.clock.nowMs())
        let end = try? services.storage.scan(
            .objects, from: RecordKey.first(at: positions.lowerBound),
            to: RecordKey.end(of: positions.upperBound), limits: Self.small
        ) { key, value in
            found.add(key, value)
            return true
        }
        guard case .finished? = end else { return nil }
        return found
    }

    private func count(_ positions: ClosedRange<Position>) -> KeyCensus? {
        var found = KeyCensus(flushed: flushed, nowMs: services.clock.nowMs())
        var hasGap = false
        do throws(StorageError) {
            _ = try services.storage.scanReadable(
                .objects, from: RecordKey.first(at: positions.lowerBound),
                to: RecordKey.end(of: positions.upperBound), limits: .unlimited,
                skipped: { _, _, error in
                    hasGap = true
                    services.noteDamage("the key count skipped corrupt data", error)
                }
            ) { key, value in
                found.add(key, value)
                return true
            }
        } catch {
            services.log.error("the keys cannot be counted", ["reason": .describing(error)])
            return nil
        }
        if hasGap { found.noteGap() }
        return found
    }

    private func finish(
        _ step: CensusStep, _ counts: KeyCensus?, ms: UInt64, _ host: any UpkeepHost
    ) {
        guard step.partitioning == host.topology.partitioning else { return beginAnew(host) }
        // The last try counts all the same: a little blurred is better than not at all.
        if host.vnodes.hasChangedDuringCount(step.partition), step.tries + 1 < Self.triesMax {
            return tryAgain(step, host)
        }
        if let counts { host.noteCounted(step.partition, counts) }
        let pauseMs =
            step.isFirstRound
            ? ms * Self.firstRoundPauseFactor
            : max(Self.laterRoundsPauseMsMin, ms * Self.laterRoundsPauseFactor)
        goOn(step, pauseMs: pauseMs, host)
    }

    private func goOn(_ step: CensusStep, pauseMs: UInt64, _ host: any UpkeepHost) {
        var nextStep = CensusStep(step.partitioning)
        nextStep.partition = step.partitioning.partition(after: step.partition)
        let isRoundOver = nextStep.partition.index == 0
        nextStep.isFirstRound = step.isFirstRound && (!isRoundOver || step.hasMissed)
        nextStep.hasMissed = !isRoundOver && step.hasMissed
        let leastMs = isRoundOver && nextStep.isFirstRound ? Self.missedRoundPauseMs : 0
        let pauseMs = max(pauseMs, leastMs)
        guard pauseMs > 0 else { return count(nextStep) }
        host.loop.after(ms: host.lengthened(pauseMs: pauseMs)) { [self, nextStep] in count(nextStep)
        }
    }
}

extension KeyCensus {
    fileprivate mutating func add(_ key: Span<UInt8>, _ value: Span<UInt8>) {
        var record: [UInt8] = []
        record.append(contentsOf: value)
        add(record, in: RecordKey.database(ofHead: key))
    }
}
