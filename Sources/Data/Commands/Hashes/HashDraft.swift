internal import MartletObjects

/// A hash with the changes of the current command, which may name a field more than once.
struct HashDraft {
    /// A field without its value, which may be large.
    struct Field {
        let name: [UInt8]
        let deadlineMs: UInt64?
    }

    private let hash: HashView
    private let nowMs: UInt64
    /// The fields that were looked up or changed; nil for one that was removed.
    private var known: [[UInt8]: Field?] = [:]
    private var largeValues: [[UInt8]: [UInt8]] = [:]
    private var edits: [HashEdit] = []

    init(_ input: EvaluationInput) throws(CommandFailure) {
        hash = try input.hash() ?? .empty
        nowMs = input.ttlClockMs
    }

    /// Nil if nothing has changed.
    var mutation: Mutation? { edits.isEmpty ? nil : .edit(.hash(edits)) }

    mutating func field(named name: [UInt8]) -> Field? {
        if let field = known[name] { return field }
        guard let stored = hash.field(named: name) else { return nil }
        let field = Field(name: name, deadlineMs: stored.deadlineMs)
        known[name] = field
        return field
    }

    mutating func value(of name: [UInt8]) -> [UInt8]? {
        guard !isRemoved(name) else { return nil }
        if let value = largeValues[name] { return value }
        guard let value = hash.field(named: name)?.value else { return nil }
        if value.count >= ReplyBudget.sharedSizeMin { largeValues[name] = value }
        return value
    }

    private func isRemoved(_ name: [UInt8]) -> Bool {
        if case .some(nil) = known[name] { true } else { false }
    }

    /// Returns whether the field existed.
    mutating func remove(_ name: [UInt8]) -> Bool {
        guard !isRemoved(name), hash.contains(name) else { return false }
        known.updateValue(nil, forKey: name)
        edits.append(.remove(name))
        return true
    }

    /// Sets or clears a field's TTL. A time that has passed removes the field.
    mutating func expire(_ field: Field, atMs timeMs: UInt64?) {
        guard timeMs ?? .max > nowMs else {
            _ = remove(field.name)
            return
        }
        guard timeMs != field.deadlineMs else { return }
        known[field.name] = Field(name: field.name, deadlineMs: timeMs)
        edits.append(.setDeadline(field.name, timeMs))
    }
}
