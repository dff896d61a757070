public import MartletRESP

/// Where a command's keys are among its arguments.
public struct KeySpec: Sendable {
    /// An access that depends on whether the command has one of some options.
    struct ConditionalAccess: Sendable {
        let options: [Keyword]
        /// The index of the first argument that can be an option.
        let from: Int
        let present: KeyAccess
        let absent: KeyAccess
    }

    /// A key whose position depends on the command's options.
    struct Search: Sendable {
        /// The option before the key, for `COMMAND INFO`; nil where Redis says "unknown".
        let keyword: String?
        /// The key's index, given the index of the command's name; nil if there is no such key.
        let find: @Sendable (any RequestArguments, Int) -> Int?
    }

    /// The index of the first key, or where the search for it starts.
    let first: Int
    /// The index of the last key relative to the first; negative counts from the last argument.
    let last: Int
    let step: Int
    /// Whether the argument before the first key is the number of keys, as in `ZUNION`.
    private(set) var isCounted = false
    private(set) var search: Search?
    /// Whether the keys are the first half of the remaining arguments, as in `XREAD`.
    private(set) var isHalved = false
    let access: KeyAccess
    let conditional: ConditionalAccess?
    /// Redis' remark in `COMMAND INFO`.
    let notes: String?

    @inline(never)
    init(
        from first: Int, last: Int, step: Int, _ access: KeyAccess, notes: String? = nil,
        conditional: ConditionalAccess? = nil
    ) {
        self.first = first
        self.last = last
        self.step = step
        self.access = access
        self.notes = notes
        self.conditional = conditional
    }

    /// As many keys as the argument at `index` says, directly after it.
    init(countAt index: Int, step: Int = 1, _ access: KeyAccess, notes: String? = nil) {
        self.init(from: index + 1, last: -1, step: step, access, notes: notes)
        isCounted = true
    }

    /// A key that follows an option. Access control relies on `find`, so it must skip the arguments
    /// of other options exactly as the command's parser does.
    init(
        after keyword: String?, from first: Int = 0, _ access: KeyAccess, notes: String? = nil,
        find: @escaping @Sendable (any RequestArguments, _ start: Int) -> Int?
    ) {
        self.init(from: first, last: 0, step: 1, access, notes: notes)
        search = Search(keyword: keyword, find: find)
    }

    /// The first half of the arguments from where `find` points.
    init(
        halfAfter keyword: String, from first: Int, _ access: KeyAccess,
        find: @escaping @Sendable (any RequestArguments, _ start: Int) -> Int?
    ) {
        self.init(from: first, last: -1, step: 1, access)
        search = Search(keyword: keyword, find: find)
        isHalved = true
    }

    /// Whether the keys are at the same indices in every request.
    var isFixed: Bool { !isCounted && search == nil }

    /// The indices of the keys of the command whose name is the argument at `start`.
    public func indices(in arguments: some RequestArguments, at start: Int = 0) -> StrideTo<Int> {
        let count = arguments.argumentCount
        let from = search.map { $0.find(arguments, start) ?? count } ?? start + first
        var end = last >= 0 ? min(count, from + last + 1) : count + last + 1
        if isCounted, from < count {
            let keyCount = max(0, min(arguments.integer(from - 1) ?? 0, Int64(count)))
            end = min(count, from + step * Int(keyCount))
        }
        if isHalved { end = from + (count - from) / 2 }
        return stride(from: from, to: end, by: step)
    }

    /// What that command does to the keys, given its options.
    func access(in arguments: some RequestArguments, at start: Int) -> KeyAccess {
        guard let conditional else { return access }
        let hasOption = (start..<arguments.argumentCount).dropFirst(conditional.from).contains {
            conditional.options.contains(arguments.keyword($0))
        }
        return hasOption ? conditional.present : conditional.absent
    }
}
