import MartletEssentials
import MartletObjects

/// Random mutations that are valid for a value, and what a single Redis would make of them.
struct CollectionModel {
    var random: SeededRandom

    mutating func number(_ range: Range<Int>) -> Int { Int.random(in: range, using: &random) }

    /// Usually a few edits, sometimes enough for the single-pass path.
    mutating func edit(_ type: CollectionType, _ value: inout Value?, nowMs: UInt64) -> Edits {
        let count = random.oneIn(25) ? 34 : number(1..<3)
        switch type {
        case .hash:
            var fields: [HashField] = if case .hash(let fields) = value { fields } else { [] }
            fields.removeAll { $0.deadlineMs ?? .max <= nowMs }
            defer { value = fields.isEmpty ? nil : .hash(fields) }
            return .hash((0..<count).map { _ in edit(&fields, nowMs: nowMs) })
        case .set:
            var members: [[UInt8]] = if case .set(let members) = value { members } else { [] }
            defer { value = members.isEmpty ? nil : .set(members) }
            return .set((0..<count).map { _ in edit(members: &members) })
        case .sortedSet:
            var all: [ScoredMember] = if case .sortedSet(let all) = value { all } else { [] }
            defer { value = all.isEmpty ? nil : .sortedSet(all.sorted()) }
            return .sortedSet((0..<count).map { _ in edit(&all) })
        case .list:
            var elements: [[UInt8]] = if case .list(let elements) = value { elements } else { [] }
            defer { value = elements.isEmpty ? nil : .list(elements) }
            return .list((0..<min(count, 3)).map { _ in edit(elements: &elements) })
        case .stream:
            var stream = if case .stream(let stream) = value { stream } else { StreamValue() }
            defer { value = .stream(stream) }
            return .stream(edit(&stream, count: count))
        case .document:
            var members: [HashField] =
                if case .document(let old) = value { old.members } else { [] }
            defer { value = .document(DocumentValue(members: members)) }
            let root = HashEdit.set(
                DocumentValue.rootName, value: DocumentValue.emptyObject, deadline: .remove)
            return .document(
                (value == nil ? [root] : []) + (0..<count).map { _ in edit(document: &members) })
        case .string:
            var bytes = value?.sparse?.bytes ?? []
            let pages = Set((0..<count).map { _ in number(0..<40) }).sorted().map {
                SparseString.Page(index: $0, bytes: name() + name())
            }
            for page in pages {
                bytes.pad(to: page.end)
                bytes.replaceSubrange(page.offset..<page.end, with: page.bytes)
            }
            value = Value(SparseString(bytes))
            return .string(StringEdits(pages, .edited))
        case .hyperLogLog:
            // Not a sketch, since the union of two is slow in debug builds.
            let bytes = name()
            value = .string(bytes)
            return .hyperLogLog(bytes)
        }
    }

    /// Sometimes trims, and then adds entries.
    private mutating func edit(_ stream: inout StreamValue, count: Int) -> StreamEdits {
        var edits = StreamEdits()
        if random.oneIn(3), let last = stream.entries.randomElement(using: &random)?.id {
            stream.entries.removeAll { $0.id <= last }
            edits.removeEntries(through: last)
        }
        for _ in 0..<count {
            stream.metadata.lastID.ms += UInt64(number(1..<200))
            stream.metadata.entriesAdded += 1
            let entry = StreamEntry(id: stream.metadata.lastID, fields: [name(), name()])
            stream.entries.append(entry)
            edits.add(entry)
        }
        edits.set(stream.metadata)
        return edits
    }

    private mutating func edit(document members: inout [HashField]) -> HashEdit {
        let member = HashField(name: name(), value: Site.bytes("\(number(0..<99))"))
        guard !random.oneIn(4) else {
            members.removeAll { $0.name == member.name }
            return .remove(member.name)
        }
        let index = members.firstIndex { $0.name == member.name }
        if let index { members[index] = member } else { members.append(member) }
        return .set(member.name, value: member.value, deadline: .remove)
    }

    private mutating func name() -> [UInt8] { [UInt8(97 + number(0..<5))] }

    private mutating func edit(_ fields: inout [HashField], nowMs: UInt64) -> HashEdit {
        let name = name()
        let index = fields.firstIndex { $0.name == name }
        var field = index.map { fields[$0] } ?? HashField(name: name, value: [48])
        let deadlineMs = random.oneIn(3) ? nil : nowMs + UInt64(number(1..<40))
        let edit: HashEdit
        switch number(0..<8) {
        case 0:
            fields.removeAll { $0.name == name }
            return .remove(name)
        case 1:
            if let index { fields[index].deadlineMs = deadlineMs }
            return .setDeadline(name, deadlineMs)
        case 2:
            field.value = Site.bytes("\(number(0..<99))")
            edit = .set(name, value: field.value, deadline: .keep)
        case 3, 4:
            (field.value, field.deadlineMs) = (Site.bytes("\(number(0..<99))"), deadlineMs)
            edit = .set(name, value: field.value, deadline: deadlineMs.map { .set($0) } ?? .remove)
        default:
            let amount = number(-5..<9)
            let old = Int(String(decoding: field.value, as: UTF8.self)) ?? 0
            field.value = Site.bytes("\(old + amount)")
            edit = .increment(name, by: .integer(Int64(amount)), result: field.value)
        }
        if let index { fields[index] = field } else { fields.append(field) }
        return edit
    }

    private mutating func edit(members: inout [[UInt8]]) -> SetEdit {
        let name = name()
        if random.oneIn(3) {
            members.removeAll { $0 == name }
            return .remove(name)
        }
        if !members.contains(name) { members.append(name) }
        return .add(name)
    }

    private mutating func edit(_ members: inout [ScoredMember]) -> SortedSetEdit {
        let name = name()
        let old = members.first { $0.member == name }?.score ?? 0
        members.removeAll { $0.member == name }
        let amount = Double(number(-9..<20)) / 10
        if random.oneIn(6) { return .remove(name) }
        let isSet = random.oneIn(4)
        members.append(ScoredMember(member: name, score: isSet ? amount : old + amount))
        return isSet ? .set(name, score: amount) : .increment(name, by: amount)
    }

    private mutating func edit(elements: inout [[UInt8]]) -> ListEdit {
        let values = [[UInt8(number(0..<256))], name()]
        let index = number(0..<elements.count + 1)
        switch number(0..<8) {
        case 0:
            elements.insert(contentsOf: values.reversed(), at: 0)
            return .pushFirst(values)
        case 1:
            elements += values
            return .pushLast(values)
        case 2 where index < elements.count:
            elements[index] = values[0]
            return .set(values[0], at: index)
        case 3, 4:
            let range = index..<min(index + 3, elements.count)
            elements.removeSubrange(range)
            return .remove(range)
        default:
            elements.insert(values[0], at: index)
            return .insert(values[0], at: index)
        }
    }
}
