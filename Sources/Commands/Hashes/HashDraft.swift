internal import MartletObjects

/// A hash with the changes of the current command, which may name a field more than once.
struct HashDraft {
    private let hash: HashView
    private let nowMs: UInt64
    /// Nil for a field that was removed.
    private var changed: [[UInt8]: HashField?] = [:]
    private var edits: [HashEdit] = []

    init(_ input: EvaluationInput) throws(CommandFailure) {
        hash = try input.hash() ?? .empty
        nowMs = input.nowMs
    }

    /// Nil if nothing has changed.
    var mutation: Mutation? { edits.isEmpty ? nil : .edit(.hash(edits)) }

    func field(named name: [UInt8]) -> HashField? { changed[name] ?? hash.field(named: name) }

    /// Returns the field that was removed.
    mutating func remove(_ name: [UInt8]) -> HashField? {
        guard let field = field(named: name) else { return nil }
        changed.updateValue(nil, forKey: name)
        edits.append(.remove(name))
        return field
    }

    /// Sets or clears a field's TTL. A time that has passed removes the field.
    mutating func expire(_ field: HashField, atMs timeMs: UInt64?) {
        guard timeMs ?? .max > nowMs else {
            _ = remove(field.name)
            return
        }
        guard timeMs != field.deadlineMs else { return }
        changed[field.name] = HashField(name: field.name, value: field.value, deadlineMs: timeMs)
        edits.append(.setDeadline(field.name, timeMs))
    }
}
