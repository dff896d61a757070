internal import MartletEngine
internal import MartletEssentials
internal import MartletHashing
internal import MartletObjects
internal import MartletPlacement
internal import MartletPlatform
internal import MartletRecords
internal import MartletStorage

/// Reads of records, as data planes ask for them.
enum RecordReading {
    /// The values of `keys`; nil when only the disk knows and the read may not block.
    static func read(
        _ keys: InlineFirst<[UInt8]>, from family: Family, mayBlock: Bool, fillsCache: Bool,
        _ services: NodeServices
    ) -> ReadOutcome? {
        var values = InlineFirst<[UInt8]?>()
        do throws(StorageError) {
            for key in keys {
                let result = try services.storage.read(
                    key, from: family, mayBlock: mayBlock, fillsCache: fillsCache)
                switch result {
                case .found(let value): values.append(value)
                case .absent: values.append(nil)
                case .notInMemory: return nil
                }
            }
        } catch {
            services.noteDamage("a record cannot be read", error)
            return .unreadable
        }
        return .values(values)
    }

    /// A worker's job ends then, if not all of it is done: a disk that is slow is asked by all
    /// workers at a time, and answers are not kept from who waits for them.
    private static let jobNsMax: UInt64 = 500_000
    /// The same for what the answers take.
    private static let jobBytesMax = 256 << 10

    /// Reads what a job asks for, as far as it gets. Blocks.
    static func carryOut(
        _ job: [LoadTurns.Load], _ room: LoadRoom, _ services: NodeServices
    ) -> [LoadTurns.Answer] {
        let endNs = SystemClock.monotonicNs() + jobNsMax
        var answers: [LoadTurns.Answer] = []
        answers.reserveCapacity(job.count)
        var bytes = 0
        for var load in job {
            if !answers.isEmpty, bytes > jobBytesMax || SystemClock.monotonicNs() > endNs {
                answers.append(.postponed(load))
                continue
            }
            let found =
                read(
                    load.keys, from: load.token.family, mayBlock: true, fillsCache: load.fillsCache,
                    services) ?? .unreadable
            bytes += found.size
            if load.bytes == 0 {
                load.bytes = found.size < LoadRoom.recordSizeMin ? 0 : found.size
                guard room.reserve(load.bytes) else {
                    answers.append(.postponed(load))
                    continue
                }
            }
            answers.append(.read(load.token, found, reserved: load.bytes))
        }
        return answers
    }

    /// Blocks.
    static func scan(
        _ family: Family, from start: [UInt8], to end: [UInt8], _ limits: ScanLimits,
        _ services: NodeServices
    ) -> ScanOutcome {
        var records: [Record] = []
        func visit(_ key: Span<UInt8>, _ value: Span<UInt8>) -> Bool {
            records.append(Record(key: copy(of: key), value: copy(of: value)))
            return true
        }
        do throws(StorageError) {
            let storage = services.storage
            var ending: ScanEnd
            do throws(StorageError) {
                ending = try storage.scan(
                    family, from: start, to: end, limits: limits, visit: visit)
            } catch {
                // An object that is left out is missing in the trees that others compare with, and
                // so is given back. A hint that is corrupt must not hold up the others, nor the
                // purge of its partition: anti-entropy brings its target what it has missed.
                let isCorrupt = if case .corrupt = error { true } else { false }
                guard family == .objects ? error.isDamage : isCorrupt else { throw error }
                services.noteDamage("records cannot be read", error)
                records = []
                ending = try storage.scanReadable(
                    family, from: start, to: end, limits: limits,
                    skipped: { last, next, _ in
                        guard family == .objects else { return }
                        let first = RecordKey.position(of: last)
                        services.soleCopies.invalidate(
                            first...max(first, RecordKey.position(of: next ?? end)))
                    }, visit: visit)
                if limits.cells == .verified { records.append(.skippedBlocks) }
            }
            if limits.cells == .verified { records = records.map { verified($0, services) } }
            switch ending {
            case .finished: return .chunk(records, next: nil)
            case .more(let next): return .chunk(records, next: next)
            }
        } catch {
            services.noteDamage("records cannot be read", error)
            return .unreadable
        }
    }

    /// See `ScanLimits.Cells.verified`.
    private static func verified(_ head: Record, _ services: NodeServices) -> Record {
        let value = head.value
        guard Object.isOutline(record: value.span) else { return head }
        if PagedHead(head.key, value) != nil {
            // The key may have been written since the scan, and may be during the check.
            let pages = services.pages.snapshot()
            let current = pages.read(head.key, mayBlock: true).flatMap { PagedHead(head.key, $0) }
            let isIntact = current?.open(PageCache(pages, sizeMax: 1 << 20)).verify() ?? true
            return isIntact ? head : Record(key: head.key, value: [])
        }
        do throws(StorageError) {
            if try services.storage.assemble(head) != nil { return head }
        } catch {
            services.noteDamage("records cannot be read", error)
        }
        return Record(key: head.key, value: [])
    }

    static func copy(of span: Span<UInt8>) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(span.count)
        bytes.append(copying: span)
        return bytes
    }
}
