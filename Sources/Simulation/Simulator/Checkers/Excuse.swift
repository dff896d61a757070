/// Every reason for which a checker does not judge a result.
enum Excuse: String, CaseIterable {
    case availableMode = "available mode"
    case orderedUnderFaults = "ordered mode during faults"
    case flushed = "concurrent flush"
    case copiesLost = "acknowledged copies lost"
    case logMajorityLost = "majority of a log lost"
    case nearDeadline = "close to the deadline"
    case tornByFaults = "transaction interrupted by several faults"
    case searchTooLong = "too many orders to search"

    /// The page and the words of the manual that allow it.
    var source: (page: String, quote: String) {
        switch self {
        case .availableMode:
            ("consistency.md", "Commands through different nodes race, and their writes merge.")
        case .orderedUnderFaults:
            ("consistency.md", "Stays writable. Commands may race, and their writes merge.")
        case .flushed:
            ("internals/testing.md", "A write that overlaps a flush may survive it or not.")
        case .copiesLost: ("consistency.md", "each affected node can lose one interval of writes")
        case .logMajorityLost:
            ("linearizable.md", "forgetting a majority of a partition's replicas")
        case .nearDeadline:
            ("consistency.md", "Each node decides on expiry by its own copy of the cluster clock")
        case .tornByFaults: ("transactions.md", "until then clients can see a part of it")
        case .searchTooLong: ("internals/testing.md", "The search gives up after 500,000 states.")
        }
    }
}
