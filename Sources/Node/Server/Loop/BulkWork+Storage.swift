internal import MartletEngine
internal import MartletLogging
internal import MartletPlatform
internal import MartletRecords
internal import MartletStorage

extension BulkWork {
    /// Blocks. `done` is called once, on any thread.
    func carryOut(_ services: NodeServices, done: @escaping @Sendable (BulkResult) -> Void) {
        let storage = services.storage
        var cpu = CPUYield()
        func step() { cpu.step() }
        do throws(StorageError) {
            switch self {
            case .pack(var packing):
                let (start, end, limits) = (packing.start, packing.end, packing.limits)
                let ending = try storage.scan(.objects, from: start, to: end, limits: limits) {
                    packing.add(key: $0, value: $1)
                }
                let next: [UInt8]? = if case .more(let next) = ending { next } else { nil }
                let result = try packing.result(next: next, step: step) {
                    records throws(StorageError) in
                    try storage.buildTable([records], for: .objects)
                }
                done(result)
            case .assemble(var assembling):
                do throws(StorageError) {
                    try assembling.read(from: storage)
                    done(assembling.result(isRead: true))
                } catch {
                    services.noteDamage("a record cannot be read", error)
                    done(assembling.result(isRead: false))
                }
            case .readPages(let work, _): done(work())
            case .index(let work): done(.indexed(work()))
            case .load(var loading):
                let ingest = try storage.prepareIngest(loading.sift(step: step), into: .objects)
                submit(ingest, loading.result, services, done: done)
            case .loadFile(let loading):
                let ingest = try storage.prepareIngest(
                    table: loading.file, within: (loading.start, loading.end), into: .objects)
                submit(ingest, loading.result, services, done: done)
            }
        } catch {
            Self.tell(error, services)
            done(failure)
        }
    }

    private func submit(
        _ ingest: @escaping Ingest, _ result: BulkResult, _ services: NodeServices,
        done: @escaping @Sendable (BulkResult) -> Void
    ) {
        let failure = failure
        let finish: @Sendable () -> Void = {
            do throws(StorageError) {
                try ingest()
                done(result)
            } catch {
                Self.tell(error, services)
                done(failure)
            }
        }
        if !services.ingestWorker.submit(finish) { finish() }
    }

    private static func tell(_ error: StorageError, _ services: NodeServices) {
        if error.isDamage {
            services.noteDamage("cannot read records of a partition that is being streamed", error)
        } else {
            services.log.warn(
                "bulk transfer failed: streaming the partition key by key",
                ["reason": .describing(error)])
        }
    }
}
