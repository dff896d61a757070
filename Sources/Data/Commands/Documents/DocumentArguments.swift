internal import MartletDocuments
internal import MartletEssentials
internal import MartletRESP

extension RequestArguments {
    /// The legacy root if the argument is missing.
    func path(_ index: Int) throws(CommandFailure) -> JSONPath {
        guard index < argumentCount else { return .legacyRoot }
        do {
            return try JSONPath(ofCommand: argument(index))
        } catch {
            throw CommandFailure(
                "ERR invalid JSON path: Error occurred at position \(error.offset), \(error.reason)"
            )
        }
    }

    func json(_ index: Int) throws(CommandFailure) -> JSONText {
        do {
            return try JSONText(parsing: argument(index))
        } catch {
            let isText = String(validating: argument(index), as: UTF8.self) != nil
            throw CommandFailure(
                "ERR invalid JSON: \(error)" + (isText ? "" : ". Couldn't parse as UTF-8 string"))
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
}

/// Programs look for Redis' words in these.
extension CommandFailure {
    static let notDocument = CommandFailure(wrongType.text + ": existing key has wrong Redis type")

    static let noDocument = CommandFailure(
        "ERR could not perform this operation on a key that doesn't exist")

    static func noValue(at path: JSONPath) -> CommandFailure {
        CommandFailure("ERR " + absence(of: path))
    }

    /// - Parameter exists: whether the path has a value of another kind.
    static func noValue(of kind: JSONText.Kind, at path: JSONPath, exists: Bool) -> CommandFailure {
        let mismatch =
            switch kind {
            case .number: "does not contains a number"
            case .array, .object: "not an " + kind.name
            case .null, .boolean, .string: "not a " + kind.name
            }
        return CommandFailure("\(exists ? "WRONGTYPE" : "ERR") \(absence(of: path)) or \(mismatch)")
    }

    private static func absence(of path: JSONPath) -> String {
        "Path '\(String(decoding: path.text.prefix(128), as: UTF8.self))' does not exist"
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
        let isInteger =
            kind(of: value) == .number && !bytes[value].contains(where: ".e".utf8.contains)
        return isInteger ? "integer" : kind(of: value).name
    }
}
