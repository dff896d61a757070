internal import MartletDocuments
internal import MartletEssentials
internal import MartletRESP

extension RequestArguments {
    /// The legacy root if the argument is missing.
    func path(_ index: Int) throws(CommandFailure) -> JSONPath {
        guard index < argumentCount else { return .legacyRoot }
        do {
            return try JSONPath(parsing: argument(index))
        } catch {
            throw CommandFailure("ERR invalid JSON path: \(error)")
        }
    }

    func json(_ index: Int) throws(CommandFailure) -> JSONText {
        do {
            return try JSONText(parsing: argument(index))
        } catch {
            throw CommandFailure("ERR invalid JSON: \(error)")
        }
    }

    /// The values from `first` on as the elements of an array, and the depth of the deepest.
    func jsonElements(from first: Int) throws(CommandFailure) -> (bytes: [UInt8], depth: Int) {
        var (bytes, depth) = ([UInt8](), 0)
        for index in first..<argumentCount {
            let element = try json(index)
            if index > first { bytes.append(UInt8(ascii: ",")) }
            bytes += element.bytes
            depth = max(depth, element.depth)
        }
        return (bytes, depth)
    }

    /// An array index, limited so that calculations with it cannot overflow.
    func arrayIndex(_ index: Int, or fallback: Int) throws(CommandFailure) -> Int {
        guard index < argumentCount else { return fallback }
        return Int(min(max(try requiredInteger(index), -1 << 40), 1 << 40))
    }

    func checkCount(atMost count: Int) throws(CommandFailure) {
        guard argumentCount > count else { return }
        let name = String(decoding: argument(0), as: UTF8.self).lowercased()
        throw CommandFailure("ERR wrong number of arguments for '\(name)' command")
    }
}

extension CommandFailure {
    static let noDocument = CommandFailure(
        "ERR could not perform this operation on a key that doesn't exist")

    static func noValue(at path: JSONPath) -> CommandFailure {
        let text = String(decoding: path.text.prefix(128), as: UTF8.self)
        return CommandFailure("ERR Path '\(text)' does not exist")
    }

    static func wrongKind(_ found: String, expected: JSONText.Kind) -> CommandFailure {
        CommandFailure(
            "WRONGTYPE wrong type of path value - expected \(expected.name) but found \(found)")
    }
}

extension JSONText.Kind {
    var name: String {
        switch self {
        case .null: "null"
        case .boolean: "boolean"
        case .number: "number"
        case .string: "string"
        case .array: "array"
        case .object: "object"
        }
    }
}

extension JSONText {
    /// As `JSON.TYPE` replies it.
    func typeName(of value: Range<Int>) -> String {
        if case .integer = number(value) { "integer" } else { kind(of: value).name }
    }
}
