internal import MartletRDB

/// The `IDMP` options of streams. The source has already decided which `XADD` is a duplicate, and
/// the cluster keeps no producer IDs.
extension AOFCommand {
    /// Whether the command changes only the source's deduplication state. Redis propagates an
    /// `XADD` that added an entry with that entry's ID, and a duplicate with its `*`.
    var onlyDeduplicates: Bool {
        guard name == "xadd" else { return name == "xcfgset" || name == "xidmprecord" }
        guard let (_, idIndex) = deduplicationOption else { return false }
        return keyword(at: idIndex) == "*"
    }

    mutating func removeDeduplicationOption() {
        guard name == "xadd", let (option, idIndex) = deduplicationOption,
            keyword(at: idIndex) != "*"
        else { return }
        arguments.removeSubrange(option)
    }

    /// Where an `XADD` has `IDMP` or `IDMPAUTO` with its values, and the entry's ID.
    private var deduplicationOption: (option: Range<Int>, idIndex: Int)? {
        var (index, option) = (2, Range<Int>?.none)
        while index < arguments.count {
            let start = index
            switch keyword(at: index) {
            case "nomkstream", "keepref", "delref", "acked": index += 1
            case "limit": index += 2
            case "maxlen", "minid": index += ["=", "~"].contains(keyword(at: index + 1)) ? 3 : 2
            case "idmp", "idmpauto":
                index += keyword(at: index) == "idmp" ? 3 : 2
                option = start..<index
            default: return option.map { ($0, index) }
            }
        }
        return nil
    }
}
