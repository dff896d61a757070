/// The element writes of one command. They are applied in order, as one event.
///
/// The command has checked the key's type. An absent or expired key, or one of another type, is
/// replaced by a new collection, and a collection that ends up empty is deleted.
public enum Edits: Sendable, Equatable {
    case hash([HashEdit])
    case set([SetEdit])
    case sortedSet([SortedSetEdit])
    case list([ListEdit])
    case stream(StreamEdits)
    /// Only assignments without a TTL, and removals.
    case document([HashEdit])
    /// The key's new `HYLL` string. It merges by register with concurrent ones, and keeps the TTL,
    /// also that of a plain string which it replaces.
    case hyperLogLog([UInt8])
    /// They convert a string that is not paged yet, and keep its TTL.
    case string(StringEdits)

    /// Whether the edits store no new payload, so that a full disk need not reject them.
    public var isRemoval: Bool {
        switch self {
        case .hash(let edits), .document(let edits):
            edits.allSatisfy { if case .remove = $0 { true } else { false } }
        case .set(let edits): edits.allSatisfy { if case .remove = $0 { true } else { false } }
        case .sortedSet(let edits):
            edits.allSatisfy { if case .remove = $0 { true } else { false } }
        case .list(let edits): edits.allSatisfy { if case .remove = $0 { true } else { false } }
        case .stream(let edits): edits.isRemoval
        case .hyperLogLog, .string: false
        }
    }

    /// Whether they change only the TTLs of fields, or a stream without adding entries.
    public var isBookkeeping: Bool {
        switch self {
        case .hash(let edits):
            edits.allSatisfy { if case .setDeadline = $0 { true } else { false } }
        case .stream(let edits):
            edits.writes.allSatisfy {
                !$0.name.starts(with: StreamName.entries)
            }
        case .set, .sortedSet, .list, .hyperLogLog, .document, .string: false
        }
    }

    var type: CollectionType {
        switch self {
        case .hash: .hash
        case .set: .set
        case .sortedSet: .sortedSet
        case .list: .list
        case .stream: .stream
        case .document: .document
        case .hyperLogLog: .hyperLogLog
        case .string: .string
        }
    }
}

/// A write to one field of a hash.
public enum HashEdit: Sendable, Equatable {
    /// `HSET` passes `.remove`.
    case set([UInt8], value: [UInt8], deadline: DeadlineChange)
    /// Keeps the field's TTL. `result` is the text of the new value, as the command replies it.
    case increment([UInt8], by: Amount, result: [UInt8])
    /// Sets the TTL of an existing field, or removes it with nil.
    case setDeadline([UInt8], UInt64?)
    case remove([UInt8])
}

/// A write to one member of a set.
public enum SetEdit: Sendable, Equatable {
    /// Adding a member that is present still counts: it wins over a concurrent removal.
    case add([UInt8])
    case remove([UInt8])
}

/// A write to one member of a sorted set. The command rejects a resulting score of NaN.
public enum SortedSetEdit: Sendable, Equatable {
    case set([UInt8], score: Double)
    case increment([UInt8], by: Double)
    case remove([UInt8])
}

/// A write to a list. Indices are valid for the list as the preceding edits have left it.
public enum ListEdit: Sendable, Equatable {
    /// One after the other, so the last becomes the head, as with `LPUSH`.
    case pushFirst([[UInt8]])
    case pushLast([[UInt8]])
    /// The new element gets the index `at`.
    case insert([UInt8], at: Int)
    case set([UInt8], at: Int)
    case remove(Range<Int>)
}
