import MartletObjects

/// A command on one key, and what it does in Redis.
///
/// The nth command of a history adds 2^n or assigns 256 (n + 1), so a value shows which writes it
/// counts.
enum Command: Hashable {
    /// Of a string if the type is nil, and otherwise of the element `f`.
    case increment(CollectionType?)
    case set
    case setIfAbsent(ttl: UInt64?)
    /// Lists, streams and HyperLogLogs ignore the name, and get a new element. So do paged strings:
    /// it is a bit, which shares its page with every second other.
    case add(CollectionType, String = "f")
    /// The element `f`, or the first of a list.
    case remove(CollectionType)
    case delete
    /// Of the key, or of the field `f`. Nil persists it.
    case expire(UInt64?)
    case expireField(UInt64?)

    var isWrite: Bool {
        switch self {
        case .increment, .set, .setIfAbsent, .add: true
        case .remove, .delete, .expire, .expireField: false
        }
    }

    /// The name of what a write changes.
    func element(at index: Int) -> String {
        switch self {
        case .add(.list, _), .add(.stream, _), .add(.hyperLogLog, _), .add(.string, _): "\(index)"
        case .add(_, let name): name
        case .increment(nil), .set, .setIfAbsent: ""
        default: "f"
        }
    }

    /// Nil if it fails or writes nothing.
    func result(on old: Shown?, index: Int, nowMs: UInt64) -> Shown?? {
        let (name, assigned) = (element(at: index), 256 * (index + 1))
        func existing(_ type: CollectionType?) -> Shown? {
            old.map { $0.type == type ? $0 : nil } ?? Shown(type: type)
        }
        var new: Shown?
        switch self {
        case .increment(let type):
            new = existing(type)
            new?.values[name, default: 0] += 1 << index
        case .set: new = Shown(type: nil, values: ["": assigned])
        case .setIfAbsent(let ttl) where old == nil:
            new = Shown(type: nil, values: ["": assigned], deadlineMs: ttl.map { nowMs + $0 })
        case .add(let type, _):
            new = existing(type)
            new?.values[name] = type == .hash || type == .sortedSet ? assigned : 1
            new?.fieldDeadlinesMs[name] = nil
        case .remove(let type):
            guard let name = type == .list ? old?.values.keys.min() : name, old?.type == type,
                old?.values[name] != nil
            else { return nil }
            new = old
            new?.values[name] = nil
            new?.fieldDeadlinesMs[name] = nil
            if new?.values.isEmpty == true { return .some(nil) }
        case .delete where old != nil: return .some(nil)
        case .expire(let ttl) where ttl != nil || old?.deadlineMs != nil:
            new = old
            new?.deadlineMs = ttl.map { nowMs + $0 }
        case .expireField(let ttl)
        where old?.type == .hash && old?.values[name] != nil
            && (ttl != nil || old?.fieldDeadlinesMs[name] != nil):
            new = old
            new?.fieldDeadlinesMs[name] = ttl.map { nowMs + $0 }
        default: break
        }
        return new == nil ? nil : .some(new)
    }

    /// What the server writes for it.
    func mutation(leaving new: Shown?, on object: Object, index: Int, nowMs: UInt64) -> Mutation {
        let name = Array(element(at: index).utf8)
        let value = new?.values[element(at: index)] ?? 0
        let text = Array("\(value)".utf8)
        switch self {
        case .increment(nil): return .increment(1 << index)
        case .increment(.hash):
            return .edit(.hash([.increment(name, by: .integer(1 << index), result: text)]))
        case .increment: return .edit(.sortedSet([.increment(name, by: Double(1 << index))]))
        case .set: return .assign(text, deadline: .remove)
        case .setIfAbsent(let ttl):
            return .assign(text, deadline: ttl.map { .set(nowMs + $0) } ?? .remove, ifAbsent: true)
        case .add(.hash, _): return .edit(.hash([.set(name, value: text, deadline: .remove)]))
        case .add(.document, _): fatalError("documents merge by the rules of hashes")
        case .add(.string, _):
            let bits = (new?.values ?? [:]).keys.compactMap { UInt8($0) }.filter {
                $0 % 2 == index % 2
            }
            let page = SparseString.Page(index: index % 2, bytes: [bits.reduce(0) { $0 | 1 << $1 }])
            return .edit(.string(StringEdits([page], .bitsSet)))
        case .add(.set, _): return .edit(.set([.add(name)]))
        case .add(.sortedSet, _): return .edit(.sortedSet([.set(name, score: Double(value))]))
        case .add(.list, _): return .edit(.list([.pushLast([name])]))
        case .add(.hyperLogLog, _):
            var sketch = HyperLogLog()
            for register in (new?.values ?? [:]).keys.compactMap({ Int($0) }) {
                _ = sketch.raise(register: register, to: 1)
            }
            return .edit(.hyperLogLog(sketch.encoded()))
        case .add(.stream, _):
            var (edits, metadata) = (StreamEdits(), StreamMetadata())
            metadata.lastID = StreamID(ms: UInt64(index + 1), sequence: 0)
            edits.add(StreamEntry(id: metadata.lastID, fields: [[], name]))
            edits.set(metadata)
            return .edit(.stream(edits))
        case .remove(.hash): return .edit(.hash([.remove(name)]))
        case .remove(.set): return .edit(.set([.remove(name)]))
        case .remove(.sortedSet): return .edit(.sortedSet([.remove(name)]))
        case .remove:
            guard case .list(let all) = object.view(nowMs: nowMs)?.value,
                let first = all.indices.min(by: { all[$0].lexicographicallyPrecedes(all[$1]) })
            else { fatalError("no list") }
            return .edit(.list([.remove(first..<first + 1)]))
        case .delete: return .delete
        case .expire(let ttl): return .setDeadline(ttl.map { .set(nowMs + $0) } ?? .remove)
        case .expireField(let ttl):
            return .edit(.hash([.setDeadline(name, ttl.map { nowMs + $0 })]))
        }
    }
}

/// What clients see of a key.
struct Shown: Equatable {
    /// Nil for a string.
    let type: CollectionType?
    var values: [String: Int] = [:]
    var deadlineMs: UInt64?
    var fieldDeadlinesMs: [String: UInt64] = [:]

    /// Nil once it has expired.
    func at(_ nowMs: UInt64) -> Shown? {
        var rest = self
        for (name, ms) in fieldDeadlinesMs where ms <= nowMs {
            (rest.values[name], rest.fieldDeadlinesMs[name]) = (nil, nil)
        }
        return rest.values.isEmpty || deadlineMs ?? .max <= nowMs ? nil : rest
    }
}

extension Shown {
    init?(_ object: Object, nowMs: UInt64) {
        guard let view = object.view(nowMs: nowMs) else { return nil }
        self.init(type: object.collectionType, deadlineMs: view.deadlineMs)
        func text(_ bytes: [UInt8]) -> String { String(decoding: bytes, as: UTF8.self) }
        switch view.value {
        case .string(let bytes) where type == .hyperLogLog:
            let registers = HyperLogLog(bytes: bytes)?.registers.prefix(10) ?? []
            for index in registers.indices where registers[index] > 0 { values["\(index)"] = 1 }
        case .string where type == .string, .sparseString:
            let bits = view.value.sparse?.pages.reduce(0) { $0 | $1.bytes[0] } ?? 0
            for index in 0..<8 where bits & 1 << index != 0 { values["\(index)"] = 1 }
        case .string(let bytes): values[""] = Int(text(bytes))
        case .hash(let fields):
            for field in fields {
                values[text(field.name)] = Int(text(field.value))
                fieldDeadlinesMs[text(field.name)] = field.deadlineMs
            }
        case .set(let all), .list(let all): for name in all { values[text(name), default: 0] += 1 }
        case .sortedSet(let all): for one in all { values[text(one.member)] = Int(one.score) }
        case .stream(let stream): for entry in stream.entries { values[text(entry.fields[1])] = 1 }
        case .document: fatalError("no history has a document")
        }
    }
}
