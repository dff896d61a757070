internal import MartletRESP

// From a reply to what a command's caller expects. Anything else is an error, never a crash.

extension MartletRESP.Reply {
    /// A value; nil where there is none.
    func value<Value: StoredValue>(_ type: Value.Type) throws(ClientError) -> Value? {
        switch self {
        case .null, .nullArray: return nil
        case .bulk(let bytes):
            guard let value = Value(storedBytes: bytes) else {
                throw unexpected("\(bytes.count) bytes that are not a valid \(Value.self)")
            }
            return value
        case .simple, .error, .integer, .array, .map, .set, .push, .double, .boolean, .bigNumber,
            .verbatim, .pairs, .keyed, .decimal, .versioned:
            throw unexpected("not a string")
        }
    }

    func values<Value: StoredValue>(_ type: Value.Type) throws(ClientError) -> [Value?] {
        var values: [Value?] = []
        for item in try items() { values.append(try item.value(type)) }
        return values
    }

    func existingValue<Value: StoredValue>(_ type: Value.Type) throws(ClientError) -> Value {
        guard let value = try value(type) else { throw unexpected("null") }
        return value
    }

    func integer() throws(ClientError) -> Int {
        guard case .integer(let value) = self else { throw unexpected("not an integer") }
        return Int(value)
    }

    func optionalInteger() throws(ClientError) -> Int? {
        self == .null ? nil : try integer()
    }

    /// Whether the command has changed something: 0 or 1.
    func flag() throws(ClientError) -> Bool { try integer() != 0 }

    /// The word of a status such as `OK`.
    func status() throws(ClientError) -> String {
        guard case .simple(let text) = self else { throw unexpected("not a status reply") }
        return text
    }

    func items() throws(ClientError) -> [MartletRESP.Reply] {
        guard case .array(let items) = self else { throw unexpected("not an array") }
        return items
    }

    func unexpected(_ found: String) -> ClientError { .unexpected(found) }
}

extension ClientError {
    /// - Parameter found: what came instead, never the value itself: errors end up in logs.
    static func unexpected(_ found: String) -> ClientError {
        ClientError(.unexpectedReply, "unexpected reply from the node: \(found)", .done)
    }
}
