internal import MartletEssentials
internal import MartletObjects
internal import MartletRecords

/// A command's change to an object.
enum ObjectMutation {
    /// Supersedes, or adds to, everything that the coordinator has.
    case plain(Mutation)
    /// Supersedes `seen`; a nil value deletes.
    case dynamo(value: [UInt8]?, seen: Sighting)
    /// An object with foreign dots. Boxed because it is rare.
    indirect case imported(Object)

    /// Whether it may make the data larger; such writes are refused when the disk is nearly full.
    var addsData: Bool {
        switch self {
        case .plain(.assign), .plain(.increment), .plain(.incrementDecimal): true
        case .plain(.setDeadline), .plain(.delete): false
        case .plain(.edit(let edits)): !edits.isRemoval
        case .plain(.replace): true
        case .dynamo(let value, _): value != nil
        case .imported: true
        }
    }
}

extension ObjectMutation {
    /// Whether replicas must report the siblings that it leaves.
    var isOverwrite: Bool {
        if case .plain(let plain) = self { plain.isOverwrite } else { false }
    }
}

/// State of one key from another replica. It may be merged in any order, any number of times.
struct Delta {
    enum Source {
        /// A write, hint or repair that was sent to this node.
        case pushed
        /// A copy that this node asked for. It is merged even on a nearly full disk, takes no
        /// snapshot, and expires nothing, since more copies may follow.
        case fetched
    }

    var head: Object
    /// The encoding of `head`, if known: stored as it is when the merge results in `head`.
    var headRecord: [UInt8]?
}

/// The records of a key that a caller needs in memory. Every key has a head.
enum CellSelection {
    case headOnly

    func recordNames(of key: ObjectKey) -> InlineFirst<[UInt8]> {
        var names = InlineFirst<[UInt8]>()
        switch self {
        case .headOnly: names.append(RecordKey.head(of: key))
        }
        return names
    }
}
