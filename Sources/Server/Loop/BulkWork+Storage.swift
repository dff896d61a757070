internal import Engine
internal import Logging
internal import Records
internal import Storage

extension BulkWork {
    /// Blocks.
    func carryOut(_ services: NodeServices) -> BulkResult {
        do throws(StorageError) {
            switch self {
            case .pack(var packing):
                let (start, end, limits) = (packing.start, packing.end, packing.limits)
                let ending = try services.storage.scan(
                    .objects, from: start, to: end, limits: limits
                ) {
                    packing.add(key: $0, value: $1)
                    return true
                }
                guard case .more(let next) = ending else { return packing.result(next: nil) }
                return packing.result(next: next)
            case .load(var loading):
                try services.storage.ingest(loading.sift(), into: .objects)
                return loading.result
            }
        } catch {
            if error.isDamage {
                services.noteDamage("records of a partition on its way cannot be read", error)
            } else {
                services.log.warn(
                    "a partition on its way is copied key by key", ["reason": .describing(error)])
            }
            return failure
        }
    }
}
