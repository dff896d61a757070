internal import MartletEngine
internal import MartletLogging
internal import MartletPlatform
internal import MartletRecords
internal import MartletStorage

extension BulkWork {
    /// Blocks. `done` is called once, on any thread.
    ///
    /// - Parameter file: of the stream that the work belongs to.
    func carryOut(
        file: TableDraft?, _ services: NodeServices, done: @escaping @Sendable (BulkResult) -> Void
    ) {
        let storage = services.storage
        do throws(StorageError) {
            switch (self, file) {
            case (.pack(var packing), _):
                let (start, end, limits) = (packing.start, packing.end, packing.limits)
                let ending = try storage.scan(.objects, from: start, to: end, limits: limits) {
                    packing.add(key: $0, value: $1)
                }
                let next: [UInt8]? = if case .more(let next) = ending { next } else { nil }
                done(packing.result(next: next))
            case (.assemble(var assembling), _):
                do throws(StorageError) {
                    try assembling.read(from: storage)
                    done(assembling.result(isRead: true))
                } catch {
                    services.noteDamage("a record cannot be read", error)
                    done(assembling.result(isRead: false))
                }
            case (.readPages(let work, _), _): done(work())
            case (.index(let work), _): done(.indexed(work()))
            case (.append(var appending), let file?):
                var (cpu, size) = (CPUYield(), 0)
                let (chunks, index) = appending.sift { cpu.step() }
                for chunk in chunks { size = try file.append(chunk) }
                let isFinished = size >= appending.fileBytes
                if isFinished { try file.finish() }
                write(index, then: appending.result(isFinished: isFinished), services, done: done)
            case (.ingest(var ingesting), let file?):
                let (start, end) = (ingesting.start, ingesting.end)
                _ = try storage.scan(.objects, from: start, to: end, limits: .unlimited) { key, _ in
                    ingesting.exclude(key)
                    return true
                }
                if ingesting.keepsAll {
                    try file.ingest()
                } else {
                    try file.ingest { ingesting.keeps($0, $1) }
                }
                done(ingesting.result)
            // The file goes with its last reference.
            case (.discard, _): done(.released)
            case (.append, nil), (.ingest, nil): fatalError("a stream has no file")
            }
        } catch {
            Self.report(error, services)
            done(failure)
        }
    }

    /// The loops' writes wait behind these, so they are small, and not left to a thread that gives
    /// way to others.
    private func write(
        _ changes: [WriteBatch.Change], then result: BulkResult, _ services: NodeServices,
        done: @escaping @Sendable (BulkResult) -> Void
    ) {
        guard !changes.isEmpty else { return done(result) }
        let (failure, batchCount) = (failure, 256)
        let work: @Sendable () -> Void = {
            do throws(StorageError) {
                for first in stride(from: 0, to: changes.count, by: batchCount) {
                    var batch = WriteBatch()
                    for change in changes[first...].prefix(batchCount) { batch.append(change) }
                    try services.storage.writeOrThrow(batch)
                }
                done(result)
            } catch {
                Self.report(error, services)
                done(failure)
            }
        }
        if !services.workers.submit(work) { work() }
    }

    private static func report(_ error: StorageError, _ services: NodeServices) {
        if error.isDamage {
            services.noteDamage("cannot read records of a partition that is being streamed", error)
        } else {
            services.log.warn(
                "bulk transfer failed: streaming the partition key by key",
                ["reason": .describing(error)])
        }
    }
}
