// From a response of a pipeline to what its command's caller expects.

extension Response {
    func value<Value: StoredValue>(_ type: Value.Type) throws(ClientError) -> Value? {
        guard self != .null else { return nil }
        guard case .bytes(let bytes) = self else { throw .unexpected("not a string") }
        guard let value = Value(storedBytes: bytes) else {
            throw .unexpected("\(bytes.count) bytes that are not a valid \(Value.self)")
        }
        return value
    }

    func existingValue<Value: StoredValue>(_ type: Value.Type) throws(ClientError) -> Value {
        guard let value = try value(type) else { throw .unexpected("null") }
        return value
    }

    func integer() throws(ClientError) -> Int {
        guard case .integer(let value) = self else { throw .unexpected("not an integer") }
        return Int(value)
    }
}
