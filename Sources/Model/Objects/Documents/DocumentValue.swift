/// A JSON document as it is stored: a cell for each top-level member, and one for the root.
///
/// So writes to different members merge like those to the fields of a hash. All texts are compact
/// JSON, and a name is the text between its quotes.
public struct DocumentValue: Sendable, Equatable {
    /// As `TYPE` replies it.
    public static let typeName = "ReJSON-RL"
    /// The name of the root's cell, which is not UTF-8. On disk and on the wire.
    public static let rootName: [UInt8] = [0xFF]
    public static let emptyObject = Array("{}".utf8)

    /// `{}` for an object, which keeps it in existence without members.
    public let root: [UInt8]
    /// In insertion order.
    public let members: [HashField]

    public init(root: [UInt8]) { (self.root, members) = (root, []) }

    public init(members: [HashField]) { (root, self.members) = (Self.emptyObject, members) }

    public var isObject: Bool { root == Self.emptyObject }

    public var text: [UInt8] {
        guard !members.isEmpty else { return root }
        var text: [UInt8] = []
        text.reserveCapacity(members.reduce(1) { $0 + $1.name.count + $1.value.count + 4 })
        for member in members { text.appendMember(member.name[...], member.value[...]) }
        text.append(UInt8(ascii: "}"))
        return text
    }

    var assignments: [HashEdit] {
        var edits = [HashEdit.set(Self.rootName, value: root, deadline: .remove)]
        edits.reserveCapacity(members.count + 1)
        for member in members {
            edits.append(.set(member.name, value: member.value, deadline: .remove))
        }
        return edits
    }
}

/// The cells of a document. Members are hidden while a concurrent write's root is not an object.
public struct DocumentView: Sendable {
    let table: CellTable

    public var cellCount: Int { table.count }

    /// Nil if a deletion has removed it beside a concurrent write of a member.
    public var root: [UInt8]? { table.item(named: DocumentValue.rootName).map(table.value) }

    public var value: DocumentValue {
        if let root, root != DocumentValue.emptyObject { return DocumentValue(root: root) }
        let cells = table.inInsertionOrder {
            HashField(name: Array($0.name), value: table.value(of: $0))
        }
        return DocumentValue(members: cells.filter { $0.name != DocumentValue.rootName })
    }

    /// The compact JSON of the document.
    ///
    /// - Parameter names: distinct; if the document is an object, it has only these members.
    public func text(of names: [[UInt8]]? = nil) -> [UInt8] {
        var members: [(order: UInt64, name: ArraySlice<UInt8>, value: ArraySlice<UInt8>)] = []
        members.reserveCapacity(names?.count ?? cellCount)
        var (root, size) = (DocumentValue.emptyObject[...], 1)
        func add(_ item: PackedItem) {
            let plain = PlainCell(item, type: .document)
            let value = plain.map { item.bytes[$0.value] } ?? table.value(of: item)[...]
            guard item.name.first != DocumentValue.rootName[0] else { return root = value }
            members.append((plain?.order ?? Cell(item, type: .document).order, item.name, value))
            size += item.nameRange.count + value.count + 4
        }
        if let names {
            table.item(named: DocumentValue.rootName).map(add)
            for name in names { table.item(named: name).map(add) }
        } else {
            table.cells.forEach(in: table.cells.indices, add)
            members.sort { $0.order < $1.order }
        }
        guard root.elementsEqual(DocumentValue.emptyObject) else { return Array(root) }
        var text: [UInt8] = []
        text.reserveCapacity(size)
        for member in members { text.appendMember(member.name, member.value) }
        guard !text.isEmpty else { return DocumentValue.emptyObject }
        text.append(UInt8(ascii: "}"))
        return text
    }
}

extension [UInt8] {
    /// The first member opens the object.
    fileprivate mutating func appendMember(_ name: ArraySlice<UInt8>, _ value: ArraySlice<UInt8>) {
        append(isEmpty ? UInt8(ascii: "{") : UInt8(ascii: ","))
        append(UInt8(ascii: "\""))
        self += name
        append(UInt8(ascii: "\""))
        append(UInt8(ascii: ":"))
        self += value
    }
}
