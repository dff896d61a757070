internal import MartletDocuments
public import MartletObjects
public import MartletRESP

/// The parts of a hash or a document that an index or a query reads.
public struct KeyContents: Sendable {
    public private(set) var fingerprint: UInt64 = 0
    public private(set) var state = Row.State.shown
    private(set) var deadlineMs: UInt64?
    /// Empty for a document.
    private(set) var fields: [HashField] = []
    private(set) var document: JSONText?
    /// A bit for each field of the schema that a merge may change to a value of no replica.
    private(set) var uncertainFields: UInt64 = 0

    public static let unreadable = KeyContents(state: .unreadable, uncertainFields: .max)

    private init(state: Row.State, uncertainFields: UInt64) {
        (self.state, self.uncertainFields) = (state, uncertainFields)
    }

    /// What one replica has. Nil if the object has nothing of the index's type.
    public init?(_ object: Object, for schema: IndexSchema) {
        let cells = IndexableCells(object, of: schema.isJSON ? .document : .hash)
        if let cells { read(cells, schema) }
        guard !object.isCorrupt else {
            self = .unreadable
            return
        }
        guard let cells else { return nil }
        fingerprint = object.lastingFingerprint
        if case .until(let ms) = object.lifetime { deadlineMs = max(ms, 1) }
        if !cells.isShown || !object.hasValue { state = .hidden }
    }

    private mutating func read(_ cells: IndexableCells, _ schema: IndexSchema) {
        var hidesMembers = false
        if schema.isJSON {
            let text = JSONText(compact: cells.document.text(of: schema.sources))
            hidesMembers =
                cells.isContended(DocumentValue.rootName)
                || text.kind(of: text.root) != .object && cells.document.cellCount > 1
            document = text
        } else {
            fields = schema.sources?.compactMap(cells.field(named:)) ?? []
        }
        for (index, field) in schema.fields.enumerated()
        where hidesMembers
            || cells.isContended(schema.isJSON ? field.path?.member : field.identifier)
        {
            uncertainFields |= 1 << index
        }
    }

    /// Parses the reply to `Operation.fields`. Nil if the key has no value of the index's type.
    public init?(_ reply: Reply, isJSON: Bool) {
        guard case .array(let items) = reply, case .integer(let number) = items.first else {
            return nil
        }
        fingerprint = UInt64(truncatingIfNeeded: number)
        if isJSON, case .bulk(let text) = items.last {
            document = JSONText(compact: text)
            return
        }
        for index in stride(from: 2, to: items.count, by: 2) {
            guard case (.bulk(let name), .bulk(let value)) = (items[index - 1], items[index]) else {
                return nil
            }
            fields.append(HashField(name: name, value: value))
        }
    }

    func field(named name: [UInt8]) -> HashField? { fields.first { $0.name == name } }

    /// Nil if the path is too expensive: see `PathEvaluator.init`.
    func matches(of path: JSONPath, sharers: Int = 1) -> [Range<Int>]? {
        guard let document else { return [] }
        var evaluator = PathEvaluator(document, sharers: path.isDefinite ? 1 : sharers)
        return try? evaluator.matches(of: path).map(\.value)
    }

    /// Whether the values that the two were read with are the same.
    func hasValues(of other: KeyContents) -> Bool {
        document == other.document && fields == other.fields
            && uncertainFields == other.uncertainFields
    }
}
