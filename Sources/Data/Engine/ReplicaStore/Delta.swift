internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects

/// A command's change to an object.
enum ObjectMutation {
    /// Supersedes, or adds to, everything that the coordinator has.
    case plain(Mutation)
    /// Supersedes `seen`; a nil value deletes.
    case dynamo(value: [UInt8]?, seen: Sighting)
    /// An object with foreign dots. Boxed because it is rare.
    indirect case imported(Object)
    /// A write event that changes no value: see `FailedWrites`.
    case probe
}

extension ObjectMutation {
    /// Whether replicas must report the siblings that it leaves.
    var isOverwrite: Bool {
        guard case .plain(let plain) = self else { return false }
        return plain.isOverwrite
    }
}

/// State of one key from another replica. It may be merged in any order, any number of times.
struct Delta {
    enum Source {
        /// A write, hint or repair that was sent to this node.
        case pushed
        /// The same, if its quorum depends on this node. It is merged even below the disk floor.
        case needed
        /// A copy that this node asked for. It is merged even on a nearly full disk, takes no
        /// snapshot, and expires nothing, since more copies may follow.
        case fetched
    }

    var head: Object
    /// The encoding of `head`, if known: stored as it is when the merge results in `head`.
    var headRecord: [UInt8]?
    var change = ObjectChange.other
    /// Of the sender's object, if `head` was completed from a patch.
    private var patchFingerprint: UInt64?

    init(head: Object, headRecord: [UInt8]?) {
        self.head = head
        self.headRecord = headRecord
    }

    /// Nil if `own` is too far behind.
    init?(_ patch: ObjectPatch, completedWith own: Object) {
        var own = own
        if injected(.appliesPatchesOutOfOrder) { own.claimBase(of: patch) }
        guard let completion = patch.completed(with: own) else { return nil }
        head = completion.object
        change = completion.scope.map(ObjectChange.patch) ?? .other
        patchFingerprint = patch.head.fingerprint
    }

    /// The same for a patch or a whole object; nil also if it is corrupt.
    init?(decoding record: [UInt8], completedWith own: Object) {
        if ObjectPatch.isPatch(record) {
            guard let patch = try? ObjectPatch(decoding: record) else { return nil }
            self.init(patch, completedWith: own)
        } else {
            guard let object = try? Object(decoding: record) else { return nil }
            self.init(head: object, headRecord: record)
        }
    }

    /// Of the sender's object.
    var fingerprint: UInt64 { patchFingerprint ?? head.fingerprint }
}
