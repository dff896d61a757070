internal import MartletEssentials

extension Object {
    /// What a plain command sees at `nowMs`, or nil when the key is absent, deleted or expired.
    /// It is nil too for a collection, and for a paged string beyond `denseSizeMax`, which
    /// `view(nowMs:)` shows.
    public func visible(nowMs: UInt64) -> StringView? {
        if collections != nil, let table = shownTable {
            guard table.type.isString, !isExpired(nowMs: nowMs) else { return nil }
            guard let string = pagedString else {
                return StringView(bytes: table.hyperLogLogBytes, deadlineMs: deadlineMs)
            }
            guard string.count <= SparseString.denseSizeMax else { return nil }
            return StringView(bytes: string.bytes(in: 0..<string.count), deadlineMs: deadlineMs)
        }
        if entries.count == 1, case .register(let bytes) = entries[0].content {
            switch entries[0].deadline {
            case .none, .never: return StringView(bytes: bytes)
            case .at(let deadline):
                return deadline > nowMs ? StringView(bytes: bytes, deadlineMs: deadline) : nil
            }
        }
        let life = life
        guard !life.hasEnded(nowMs: nowMs), let bytes = winningBytes(in: life) else { return nil }
        return StringView(bytes: bytes, deadlineMs: life.deadlineMs)
    }

    /// All concurrent values at `nowMs`, the winner first: what `DGET` answers.
    ///
    /// Increments count into every sibling that is a number and that they are not older than.
    /// Without a register they are one value. What a plain overwrite came after is none.
    public func siblings(nowMs: UInt64) -> [[UInt8]] {
        guard !isExpired(nowMs: nowMs) else { return [] }
        if shownIndex != nil { return visible(nowMs: nowMs).map { [$0.bytes] } ?? [] }
        let life = life
        guard let winner, life.shows(winner.stamp) else {
            return Increments(of: self, in: life).total.map { [$0] } ?? []
        }
        let registers = entries.filter { $0.isRegister && life.shows($0.stamp) }
        return registers.sorted { $0.wins(over: $1) }.compactMap { entry in
            guard let register = entry.register, !isOverwritten(entry) else { return nil }
            return Increments(of: self, in: life, since: entry).added(to: register)
        }
    }

    private func winningBytes(in life: Life) -> [UInt8]? {
        guard let winner, life.shows(winner.stamp) else {
            return Increments(of: self, in: life).total
        }
        guard let register = winner.register else { return nil }
        return Increments(of: self, in: life, since: winner).added(to: register)
    }
}

extension Entry {
    var register: [UInt8]? {
        if case .register(let bytes) = content { return bytes }
        return nil
    }
}

/// The increments of all actors, added up.
///
/// Sums are exact decimals, so the order of addition cannot show. One that leaves the range of
/// `FixedDecimal` by merging is held at the end of the range.
private struct Increments {
    private var sum = FixedDecimal.zero
    private var isEmpty = true

    /// - Parameter register: what they count into; older ones do not.
    init(of object: Object, in life: Life, since register: Entry? = nil) {
        for index in object.entries.indices {
            let entry = object.entries[index]
            guard case .share(let share) = entry.content, !share.isExpired,
                life.shows(entry.stamp), register?.counts(entry) ?? true
            else { continue }
            sum = sum.saturatingSum(object.uncovered(share, of: entry.dot))
            isEmpty = false
        }
    }

    /// The value of a counter that has no register beneath it; nil without increments.
    var total: [UInt8]? { isEmpty ? nil : sum.text }

    /// `register` as a number plus the increments; as it is when it is no number (a concurrent
    /// `SET` to text wins over increments, deterministically).
    func added(to register: [UInt8]) -> [UInt8] {
        guard !isEmpty, let base = try? FixedDecimal(parsing: register) else { return register }
        return base.saturatingSum(sum).text
    }
}
