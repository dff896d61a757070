public import MartletDocuments
public import MartletObjects

// RedisJSON saves a document as a module value with one field: its text, or its CBOR.

extension DocumentValue {
    /// `ReJSON-RL`, without the ten bits of the version.
    fileprivate static let moduleName: UInt64 = 0x45E2_5238_DF91_2C00 >> 10
    /// Version 2 has a second text, and earlier ones a tree.
    fileprivate static let textVersions: ClosedRange<UInt64> = 2...3
    fileprivate static let cborVersion: UInt64 = 4
    fileprivate static let stringTag: UInt64 = 5

    /// Splits the text into its cells.
    public init(_ text: JSONText) {
        guard text.kind(of: text.root) == .object else {
            self.init(root: text.bytes)
            return
        }
        self.init(
            members: text.children(of: text.root).map {
                HashField(name: text[$0.name], value: text[$0.value])
            })
    }
}

extension [UInt8] {
    mutating func appendRDB(_ document: DocumentValue) {
        appendRDB(length: DocumentValue.moduleName << 10 | DocumentValue.textVersions.upperBound)
        appendRDB(length: DocumentValue.stringTag)
        appendRDB(string: document.text)
        appendRDB(length: 0)
    }
}

extension RDBInput {
    /// Reads a document, or skips the value of another module.
    mutating func readModuleValue(within budget: inout ValueBudget) throws -> RDBContents {
        let id = try readLength()
        guard id >> 10 == DocumentValue.moduleName else {
            return .unsupported("module type \(try skipModuleValue(id: id))")
        }
        let isCBOR = id & 1023 == DocumentValue.cborVersion
        guard isCBOR || DocumentValue.textVersions ~= id & 1023 else {
            try skipModuleFields()
            return .unsupported("JSON in encoding version \(id & 1023)")
        }
        guard try readLength() == DocumentValue.stringTag else {
            throw RDBError.corrupt("a JSON document has no text")
        }
        // CBOR can be larger than its text.
        var bytes =
            try isCBOR ? budget.readContainer(from: &self) ?? [] : budget.readString(from: &self)
        try skipModuleFields()
        do throws(CBORDocument.Failure) {
            if isCBOR, !budget.isExceeded {
                bytes = try CBORDocument.text(of: bytes, sizeMax: budget.stringSizeMax)
            }
        } catch {
            if case .invalid(let reason) = error {
                return .unsupported("JSON with invalid CBOR (\(reason))")
            }
            try budget.check(elementSize: budget.stringSizeMax + 1)
            return .tooLarge
        }
        guard try budget.spend(bytes: bytes.count) else { return .tooLarge }
        guard let text = try? JSONText(parsing: bytes) else {
            return .unsupported("JSON that is malformed or nested too deeply")
        }
        if text.kind(of: text.root) == .object {
            budget.reserve(elements: UInt64(text.count(of: text.root)))
        }
        return budget.isExceeded ? .tooLarge : .value(.document(DocumentValue(text)))
    }
}
