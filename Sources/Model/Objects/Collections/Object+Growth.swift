internal import MartletCausality
internal import MartletEssentials

extension Mutation {
    /// Whether it writes a record that needs the feature level of collections.
    public var writesCollection: Bool {
        switch self {
        case .assign, .increment, .incrementDecimal, .setDeadline, .delete, .vacate,
            .replace(.string, _):
            false
        case .edit, .replace: true
        }
    }
}

extension Value {
    /// What it counts towards size limits once it is stored: its bytes, and an overhead per
    /// element.
    public var storedSize: Int {
        let overhead = CellTable.entryOverhead
        return switch self {
        case .string(let bytes): bytes.count
        case .sparseString(let string): StringEdits(string.pages, .copied).growthMax
        case .hash(let fields):
            fields.reduce(0) { $0 + $1.name.count + $1.value.count + overhead }
        case .set(let members), .list(let members): members.reduce(0) { $0 + $1.count + overhead }
        case .sortedSet(let members): members.reduce(0) { $0 + $1.member.count + overhead }
        case .stream(let stream): StreamEdits(stream).growthMax
        case .document(let document):
            Value.hash(document.members).storedSize + document.root.count + overhead + 1
        }
    }
}

extension Object {
    /// Whether this is what removing elements from `other` leaves, judging by size: a replica takes
    /// that even on a full disk.
    public func isCollection(smallerThan other: Object) -> Bool {
        collections != nil && payloadSize < other.payloadSize
    }

    /// Whether `mutation` would make a collection larger than `sizeMax` and than it is now. So one
    /// that merges have taken past the limit can still be changed and emptied.
    public func wouldExceed(_ sizeMax: Int, after mutation: Mutation, nowMs: UInt64) -> Bool {
        switch mutation {
        case .assign, .increment, .incrementDecimal, .setDeadline, .delete, .vacate: return false
        case .replace(let value, _): return value.storedSize > sizeMax
        case .edit(let edits):
            let size = payloadSize
            guard !edits.isRemoval, size + edits.growthMax > sizeMax else { return false }
            // Near the limit it matters what the edits overwrite, so they are tried on a copy.
            let actor = context.entries.last?.actor ?? Actor(rawValue: 0)
            let dot = Dot(actor: actor, counter: context.highestCounter(of: actor) &+ 1)
            var result = self
            result.write(mutation, dot: dot, stamp: latestStamp, nowMs: nowMs)
            return result.payloadSize > max(sizeMax, isLive(nowMs: nowMs) ? size : 0)
        }
    }
}

extension Edits {
    /// An upper bound of what they add to a payload size, unless list positions are very long.
    fileprivate var growthMax: Int {
        // An element may get a TTL entry beside its value, and a list element gets a position.
        let overhead = 2 * CellTable.entryOverhead
        switch self {
        case .hash(let edits), .document(let edits):
            return edits.reduce(0) { size, edit in
                switch edit {
                case .set(let name, let value, _), .increment(let name, _, let value):
                    size + name.count + value.count + overhead
                case .setDeadline: size + overhead
                case .remove: size
                }
            }
        case .set(let edits):
            return edits.reduce(0) { size, edit in
                if case .add(let member) = edit { size + member.count + overhead } else { size }
            }
        case .sortedSet(let edits):
            return edits.reduce(0) { size, edit in
                switch edit {
                case .set(let member, _), .increment(let member, _): size + member.count + overhead
                case .remove: size
                }
            }
        case .list(let edits):
            return edits.reduce(0) { size, edit in
                switch edit {
                case .pushFirst(let values), .pushLast(let values):
                    values.reduce(size) { $0 + $1.count + overhead }
                case .insert(let value, _), .set(let value, _): size + value.count + overhead
                case .remove: size
                }
            }
        case .stream(let edits): return edits.growthMax
        case .string(let edits): return edits.growthMax
        case .hyperLogLog(let bytes): return bytes.count + overhead
        }
    }
}
