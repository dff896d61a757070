internal import MartletEngine
internal import MartletEssentials
internal import MartletLogging
internal import MartletPlacement

/// Telling operators what becomes of hints.
extension Shard {
    func tell(_ notice: HintNotice) {
        switch notice {
        case .delivered(let target, let records, let left):
            services.log.info(
                "delivered the hints that were kept for a member",
                [
                    "node": .integer(Int(target.rawValue)), "shard": .integer(index),
                    "hints": .integer(records), "left": .integer(left),
                ])
        case .dropped(let target, let partition, let records, let bound):
            services.log.warn(
                "hints for a member were dropped: it has stale data until anti-entropy repairs it",
                [
                    "node": .integer(Int(target.rawValue)),
                    "partition": .integer(partition.index), "hints": .integer(records),
                    "bound": .text(bound == .bytes ? "hint-bytes-max" : "hint-age-max"),
                ])
        }
    }
}
