internal import MartletClient
internal import MartletEssentials
internal import MartletObjects
internal import MartletRDB

// The client has types of the same names.
typealias StreamID = MartletObjects.StreamID
typealias StreamEntry = MartletObjects.StreamEntry

extension StreamValue {
    /// The first entry with each ID.
    var distinctEntries: [StreamEntry] {
        entries.indices.filter { $0 == 0 || entries[$0 - 1].id != entries[$0].id }
            .map { entries[$0] }
    }
}

extension Value {
    /// The bytes of a string, or of all elements.
    var size: Int {
        switch self {
        case .string(let bytes): bytes.count
        case .sparseString(let string): string.count
        case .hash(let fields): fields.reduce(0) { $0 + $1.name.count + $1.value.count }
        case .set(let elements), .list(let elements): elements.reduce(0) { $0 + $1.count }
        case .sortedSet(let members): members.reduce(0) { $0 + $1.member.count }
        case .stream(let stream):
            stream.entries.reduce(0) { $1.fields.reduce($0) { $0 + $1.count } }
        case .document(let document):
            document.members.reduce(document.root.count) { $0 + $1.name.count + $1.value.count }
        }
    }

    /// What `lengthCommand` replies.
    var length: Int {
        switch self {
        case .string(let bytes): bytes.count
        case .sparseString(let string): string.count
        case .hash(let fields): fields.count
        case .set(let elements), .list(let elements): elements.count
        case .sortedSet(let members): members.count
        case .stream(let stream): stream.distinctEntries.count
        case .document(let document): document.members.count
        }
    }

    var lengthCommand: String {
        switch self {
        case .string, .sparseString: "STRLEN"
        case .hash: "HLEN"
        case .set: "SCARD"
        case .list: "LLEN"
        case .sortedSet: "ZCARD"
        case .stream: "XLEN"
        case .document: "JSON.OBJLEN"
        }
    }

    /// Whether it can be written by several commands.
    var hasParts: Bool {
        switch self {
        case .string, .document: false
        case .sparseString, .hash, .set, .list, .sortedSet, .stream: true
        }
    }

    var isString: Bool { lengthCommand == "STRLEN" }

    var isStream: Bool { if case .stream = self { true } else { false } }

    /// Without expired hash fields; nil if nothing is left.
    func live(nowMs: UInt64) -> Value? {
        guard case .hash(let fields) = self else { return self }
        let live = fields.filter { $0.deadlineMs ?? .max > nowMs }
        return live.isEmpty ? nil : .hash(live)
    }

    /// The command that gives `key` this value, whatever it had.
    func command(writing key: [UInt8], deadlineMs: UInt64?) -> [[UInt8]] {
        let deadline = [UInt8](decimal: Int64(clamping: deadlineMs ?? 0))
        if case .string(let bytes) = self {
            let expiry = deadlineMs == nil ? [] : ["PXAT".storedBytes, deadline]
            return ["SET".storedBytes, key, bytes] + expiry
        }
        let options = ["REPLACE".storedBytes, "ABSTTL".storedBytes]
        return ["RESTORE".storedBytes, key, deadline, DumpPayload.encode(self)] + options
    }
}
