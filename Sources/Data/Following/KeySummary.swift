internal import MartletDocuments
internal import MartletEssentials
internal import MartletHashing
public import MartletObjects
internal import MartletRDB

/// A key's type, expiry time and a digest of its contents that is independent of their encoding.
///
/// It leaves out what Redis does not replicate exactly: a stream's consumers, delivery times and
/// counters, and a HyperLogLog's cached count.
public struct KeySummary: Sendable {
    /// Nil if the key does not exist.
    public private(set) var type: String?
    public var expiryMs: UInt64?
    /// What expires up to this time may be gone on either side.
    public let horizonMs: UInt64
    private var digest: UInt64 = 0
    /// Of a stream's last ID and groups.
    private var metadata: UInt64 = 0

    /// - Parameter type: for a key whose contents cannot be read.
    public init(horizonMs: UInt64, type: String? = nil) {
        (self.horizonMs, self.type) = (horizonMs, type)
    }

    /// Adds the value, or its next part: see `ValueOutline`.
    public mutating func add(_ part: Value) {
        switch part {
        case .sparseString(let string) where string.count <= SparseString.denseSizeMax:
            add(.string(string.bytes))
        case .string(let bytes) where bytes.count > SparseString.denseSizeMax:
            add(.sparseString(SparseString(bytes)))
        case .sparseString(let string):
            type = "string"
            for page in string.pages {
                digest = Self.hash([page.bytes], digest, UInt64(page.index))
            }
        case .string(let bytes):
            type = "string"
            digest = HyperLogLog(bytes: bytes).map { ~xxh3($0.registers) } ?? xxh3(bytes)
        case .list(let elements):
            type = "list"
            for element in elements { digest = Self.hash([element], digest) }
        case .set(let members):
            type = "set"
            for member in members { digest &+= xxh3(member) }
        case .sortedSet(let members):
            type = "zset"
            // Adding zero turns -0 into 0, as Redis' listpacks do.
            for each in members { digest &+= Self.hash([each.member], (each.score + 0).bitPattern) }
        case .hash(let fields):
            for field in fields where field.deadlineMs ?? .max > horizonMs {
                type = "hash"
                digest &+= Self.hash([field.name, field.value], field.deadlineMs ?? 0)
            }
        case .document(let document):
            type = DocumentValue.typeName
            let text = JSONText(compact: document.text)
            digest = Self.hash(text.root, of: text)
        case .stream(let stream):
            type = "stream"
            for entry in stream.entries {
                digest = Self.hash(entry.fields, digest, entry.id.ms, entry.id.sequence)
            }
            metadata = Self.hash([], stream.metadata.lastID.ms, stream.metadata.lastID.sequence)
            for group in stream.groups {
                let (name, last) = (group.state.name, group.state.lastDeliveredID)
                metadata &+= Self.hash([name], last.ms, last.sequence)
                for entry in group.pending {
                    metadata &+= Self.hash([name, entry.consumer], entry.id.ms, entry.id.sequence)
                }
            }
        }
    }

    /// Independent of the order of members, and of how numbers are written.
    private static func hash(_ value: Range<Int>, of text: JSONText) -> UInt64 {
        switch text.kind(of: value) {
        case .null, .boolean, .string: xxh3(text[value])
        case .number: hash(text.number(value)?.value ?? 0)
        case .array:
            text.children(of: value).reduce(1) { digest, element in
                guard case .real(let real) = text.number(element.value) else {
                    return hash([], digest, hash(element.value, of: text))
                }
                return hash([], digest, hash(shortened(real)))
            }
        case .object:
            text.children(of: value).reduce(2) {
                $0 &+ hash([text[$1.name]], hash($1.value, of: text))
            }
        }
    }

    private static func hash(_ number: Double) -> UInt64 { hash([], (number + 0).bitPattern) }

    /// Redis 8.8 keeps an array in the narrowest format that holds its numbers, and then shows only
    /// the digits which that format needs: 100.1 for 100.125. This is the same for both forms.
    private static func shortened(_ real: Double) -> Double {
        let single = Double(Float(real))
        guard single.isNormal else { return real }
        let half = [HalfFloat.binary16, .bfloat16].first { $0.holds(single) }
        return Double(Float(half?.shortest(single) ?? single))
    }

    private static func hash(_ strings: [[UInt8]], _ numbers: UInt64...) -> UInt64 {
        var bytes: [UInt8] = []
        for number in numbers { bytes.appendLittleEndian(number) }
        for string in strings { bytes.appendSized(string) }
        return xxh3(bytes)
    }

    /// How the key in the cluster differs from this one of the source; nil if it does not.
    ///
    /// - Parameter toleranceMs: by how much the expiry times may differ.
    public func difference(from copy: KeySummary, toleranceMs: UInt64) -> String? {
        let isGone = { (key: KeySummary) in
            key.type == nil || key.expiryMs ?? .max <= horizonMs + toleranceMs
        }
        if isGone(self), isGone(copy) { return nil }
        guard let type else { return "only in the cluster" }
        guard let other = copy.type else { return "only in the source" }
        guard type == other else { return "a \(type) in the source, a \(other) in the cluster" }
        guard digest == copy.digest else { return "the contents differ" }
        guard metadata == copy.metadata else { return "the last ID or the consumer groups differ" }
        let times = [expiryMs ?? .max, copy.expiryMs ?? .max].sorted()
        guard times[1] - times[0] > toleranceMs else { return nil }
        let texts = [expiryMs, copy.expiryMs].map { $0.map { "at \($0)" } ?? "never" }
        return "expires \(texts[0]) in the source, \(texts[1]) in the cluster"
    }
}
