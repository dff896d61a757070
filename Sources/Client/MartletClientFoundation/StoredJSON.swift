public import FoundationEssentials
public import MartletClient

/// A `Codable` value as JSON, for any function that takes or returns a `StoredValue`.
///
///     try await client.mset(["user:1": StoredJSON(ada), "user:2": StoredJSON(alan)])
///     let users = try await client.mget(keys, as: StoredJSON<User>.self).map { $0?.value }
///
/// Object keys are sorted, so that equal values have equal bytes, as a repeated idempotency token
/// requires. The order of a `Set` is not fixed by that.
public struct StoredJSON<Value: Codable & Sendable>: StoredValue {
    public let value: Value
    public let storedBytes: [UInt8]

    /// Throws a `ClientError` with the code `misuse` if the value cannot be encoded.
    public init(_ value: Value) throws {
        self.value = value
        storedBytes = try JSONCoding.encode(value, by: nil)
    }

    public init?(storedBytes: [UInt8]) {
        guard let value = try? JSONDecoder().decode(Value.self, from: Data(storedBytes)) else {
            return nil
        }
        self.value = value
        self.storedBytes = storedBytes
    }
}

extension Martlet {
    /// The value of `key`, decoded from JSON; nil when there is none.
    ///
    /// If it cannot be decoded, the error has the code `unexpectedReply` and names the property.
    public func get<Value: Decodable>(
        _ key: Key, json type: Value.Type, decoder: JSONDecoder? = nil
    ) async throws -> Value? {
        try await get(key, as: [UInt8].self).map {
            try JSONCoding.decode(type, from: $0, by: decoder)
        }
    }

    /// Sets the value, encoded as JSON. Returns false only when `condition` did not hold.
    ///
    /// - Parameter encoder: by default one that sorts object keys.
    @discardableResult
    public func set(
        _ key: Key, json value: some Encodable, if condition: SetCondition? = nil,
        expiry: Expiry = .never, encoder: JSONEncoder? = nil
    ) async throws -> Bool {
        try await set(key, to: JSONCoding.encode(value, by: encoder), if: condition, expiry: expiry)
    }
}

/// Turns Foundation's errors into `ClientError`s, which name types and properties but no values.
private enum JSONCoding {
    static func encode<Value: Encodable>(_ value: Value, by custom: JSONEncoder?) throws -> [UInt8]
    {
        let encoder = custom ?? JSONEncoder()
        if custom == nil { encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes] }
        do {
            return Array(try encoder.encode(value))
        } catch {
            var cause = "\(type(of: error))"
            if case EncodingError.invalidValue(_, let context) = error {
                cause = "invalid value at \(path(context.codingPath))"
            }
            throw ClientError(.misuse, "cannot encode \(Value.self) as JSON: \(cause)", .notDone)
        }
    }

    static func decode<Value: Decodable>(
        _ type: Value.Type, from bytes: [UInt8], by decoder: JSONDecoder?
    ) throws -> Value {
        do {
            return try (decoder ?? JSONDecoder()).decode(type, from: Data(bytes))
        } catch {
            throw ClientError(
                .unexpectedReply, "cannot decode \(type) from JSON: \(cause(of: error))", .done)
        }
    }

    private static func cause(of error: any Error) -> String {
        switch error {
        case DecodingError.keyNotFound(let key, let context):
            "\(path(context.codingPath + [key])) is missing"
        case DecodingError.typeMismatch(let expected, let context),
            DecodingError.valueNotFound(let expected, let context):
            "expected \(expected) at \(path(context.codingPath))"
        case DecodingError.dataCorrupted(let context): "invalid data at \(path(context.codingPath))"
        default: "\(type(of: error))"
        }
    }

    private static func path(_ keys: [any CodingKey]) -> String {
        keys.isEmpty ? "the top level" : "'\(keys.map(\.stringValue).joined(separator: "."))'"
    }
}
