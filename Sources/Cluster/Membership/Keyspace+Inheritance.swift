internal import MartletPlacement

/// A keyspace takes the values that it does not set from the nearest keyspace that encloses it.
extension Keyspace {
    /// What a keyspace can inherit. The raw values are bit numbers on disk: never reorder or reuse.
    public enum Value: UInt8, CaseIterable, Sendable {
        case r, w, pr, pw, dw, n, mode, atomicity, scope
        /// Its keys count towards the enclosing keyspace's size bound, unless it has its own.
        case bound

        public var name: String { "\(self)" }
        fileprivate var bit: UInt16 { 1 << rawValue }
        var quorum: Quorums.Name? { Quorums.Name(rawValue: rawValue + 1) }
    }

    static let allValues = Value.allCases.reduce(0) { $0 | $1.bit }

    public func inherits(_ value: Value) -> Bool { inheritedBits & value.bit != 0 }

    mutating func set(_ value: Value, isInherited: Bool) {
        inheritedBits = inheritedBits & ~value.bit | (isInherited ? value.bit : 0)
    }

    /// Only the values that it sets itself.
    public var own: Keyspace {
        var own = self
        own.inherit(from: nil)
        own.inheritedBits = 0
        return own
    }

    /// Leaves out a value that contradicts this keyspace's mode or atomicity.
    mutating func inherit(from outer: Keyspace?) {
        if inherits(.mode) {
            let needsLocks = !inherits(.atomicity) && atomicity ?? .available != .available
            mode = needsLocks && outer?.mode == .available ? nil : outer?.mode
        }
        if inherits(.atomicity) { atomicity = mode == .available ? nil : outer?.atomicity }
        let outer = mode == .linearizable ? nil : outer
        if inherits(.n) { n = outer?.n }
        if inherits(.scope) { scope = outer?.scope }
        for value in Value.allCases where inherits(value) {
            if let name = value.quorum { quorums[name] = outer?.quorums[name] }
        }
    }
}
