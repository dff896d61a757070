internal import MartletEngine
internal import MartletLogging
internal import MartletPlatform
internal import MartletRecords
internal import MartletStorage

extension BulkWork {
    /// Blocks. `done` is called once, on any thread.
    func carryOut(_ services: NodeServices, done: @escaping @Sendable (BulkResult) -> Void) {
        let storage = services.storage
        do throws(StorageError) {
            switch self {
            case .pack(var packing):
                let (start, end, limits) = (packing.start, packing.end, packing.limits)
                let ending = try storage.scan(.objects, from: start, to: end, limits: limits) {
                    packing.add(key: $0, value: $1)
                    return true
                }
                guard case .more(let next) = ending else { return done(packing.result(next: nil)) }
                done(packing.result(next: next))
            case .assemble(var assembling):
                do throws(StorageError) {
                    try assembling.read(from: storage)
                    done(assembling.result(isRead: true))
                } catch {
                    services.noteDamage("a record cannot be read", error)
                    done(assembling.result(isRead: false))
                }
            case .load(var loading):
                let ingest = try storage.prepareIngest(loading.sift(), into: .objects)
                let (result, failure) = (loading.result, failure)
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
        } catch {
            Self.tell(error, services)
            done(failure)
        }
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
