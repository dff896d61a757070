import MartletCausality
import MartletEssentials
import MartletObjects

/// One replica of a key, with its own actor and clock. Merges go through the encoding.
struct Site {
    var object = Object()
    var actor: Actor
    var nowMs: UInt64
    /// Nil for level 4.
    var rules: WriteRules?

    init(_ node: Int, nowMs: UInt64 = 1_000, rules: WriteRules? = nil) {
        self.rules = rules
        actor = Actor(node: NodeNumber(rawValue: UInt16(node)), epochMs: 7)
        self.nowMs = nowMs
    }

    static func bytes(_ text: String) -> [UInt8] { Array(text.utf8) }

    var value: Value? { object.view(nowMs: nowMs)?.value }

    /// The elements as text, separated by spaces; fields and scores follow a "=".
    var text: String? {
        func text(_ bytes: [UInt8]) -> String { String(decoding: bytes, as: UTF8.self) }
        let words: [String]
        switch value {
        case nil: return nil
        case .string(let bytes): words = [text(bytes)]
        case .sparseString(let string): words = string.pages.map { text($0.bytes) }
        case .hash(let fields): words = fields.map { "\(text($0.name))=\(text($0.value))" }
        case .set(let members): words = members.map(text).sorted()
        case .sortedSet(let members): words = members.map { "\(text($0.member))=\($0.score)" }
        case .list(let elements): words = elements.map(text)
        case .stream(let stream): words = stream.entries.map { text($0.fields[1]) }
        case .document(let document): words = [text(document.text)]
        }
        return words.joined(separator: " ")
    }

    var nextDot: Dot { Dot(actor: actor, counter: object.context.highestCounter(of: actor) + 1) }

    mutating func write(_ mutation: Mutation) {
        let next = Timestamp(rawValue: object.latestStamp.rawValue + 1)
        let stamp = max(Timestamp(wallMs: nowMs), next)
        object.write(mutation, dot: nextDot, stamp: stamp, nowMs: nowMs, rules: rules ?? .level4)
    }

    mutating func add(_ members: String...) {
        write(.edit(.set(members.map { .add(Self.bytes($0)) })))
    }

    mutating func remove(_ member: String) { write(.edit(.set([.remove(Self.bytes(member))]))) }

    mutating func set(_ field: String, _ value: String, _ deadline: DeadlineChange = .remove) {
        edit(.set(Self.bytes(field), value: Self.bytes(value), deadline: deadline))
    }

    mutating func increment(_ field: String, by amount: Int64, to result: String) {
        edit(.increment(Self.bytes(field), by: .integer(amount), result: Self.bytes(result)))
    }

    mutating func edit(_ edit: HashEdit) { write(.edit(.hash([edit]))) }
    mutating func score(_ edit: SortedSetEdit) { write(.edit(.sortedSet([edit]))) }
    mutating func list(_ edit: ListEdit) { write(.edit(.list([edit]))) }
    mutating func push(_ values: String...) { list(.pushLast(values.map(Self.bytes))) }

    mutating func take(_ other: Site) throws {
        let sent = try Object(decoding: other.object.encoded())
        _ = rules == nil ? object.mergeAtLevel4(sent, nowMs: nowMs) : object.merge(sent)
    }

    mutating func sync(_ other: inout Site) throws {
        try take(other)
        try other.take(self)
    }
}
