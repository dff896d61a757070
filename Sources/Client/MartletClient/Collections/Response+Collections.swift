// Decodes the replies of collection commands, in both their RESP2 and their RESP3 shapes.

extension Response {
    func flag() throws -> Bool { try integer() != 0 }

    /// Nil for 0 and negative numbers.
    func positiveInteger() throws -> Int? {
        let value = try integer()
        return value > 0 ? value : nil
    }

    func status() throws {
        guard text == "OK" else { throw ClientError.unexpected("not OK") }
    }

    /// A double, or its decimal text.
    func number() throws -> Double {
        if case .double(let value) = self { value } else { try existingValue(Double.self) }
    }

    func optional<Value>(_ decode: (Response) throws -> Value) throws -> Value? {
        if case .null = self { nil } else { try decode(self) }
    }

    func list<Value>(_ decode: (Response) throws -> Value) throws -> [Value] {
        guard let items else { throw ClientError.unexpected("not an array") }
        return try items.map(decode)
    }

    /// The items of an array that must have exactly `count`.
    func parts(_ count: Int) throws -> [Response] {
        guard let items, items.count == count else {
            throw ClientError.unexpected("not an array of \(count) items")
        }
        return items
    }

    func elements<Value: StoredValue>(_ type: Value.Type) throws -> [Value] {
        try list { try $0.existingValue(type) }
    }

    func values<Value: StoredValue>(_ type: Value.Type) throws -> [Value?] {
        try list { try $0.value(type) }
    }

    func fields<Value: StoredValue>(_ type: Value.Type) throws -> [(field: Key, value: Value)] {
        try pairs { (try $0.existingValue(Key.self), try $1.existingValue(type)) }
    }

    func scored<Member: StoredValue>(_ type: Member.Type) throws -> [Scored<Member>] {
        try pairs { Scored(try $0.existingValue(type), score: try $1.number()) }
    }

    /// The reply of `LMPOP` or `ZMPOP`.
    func popped<Element>(
        _ decode: (Response) throws -> [Element]
    ) throws -> (key: Key, elements: [Element])? {
        try optional {
            let parts = try $0.parts(2)
            return (try parts[0].existingValue(Key.self), try decode(parts[1]))
        }
    }

    /// The entries of a map, of a flat array, or of an array of two-item arrays.
    func pairs<Pair>(_ decode: (Response, Response) throws -> Pair) throws -> [Pair] {
        let flat: [Response]
        if case .map(let items) = self {
            flat = items
        } else if let items, items.first?.items != nil {
            flat = try items.flatMap { try $0.parts(2) }
        } else {
            flat = try list { $0 }
        }
        guard flat.count.isMultiple(of: 2) else { throw ClientError.unexpected("odd item count") }
        return try stride(from: 0, to: flat.count, by: 2).map { try decode(flat[$0], flat[$0 + 1]) }
    }
}
