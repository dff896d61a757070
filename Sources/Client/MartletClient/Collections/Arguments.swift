// Each collection command is defined once, as a `Pipeline.Operation`. The method of the same name
// on `Martlet` sends that operation by itself.

/// Consecutive arguments of a command.
typealias Arguments = [any StoredValue]

extension Arguments {
    static func flag(_ name: String, _ isSet: Bool) -> Self { isSet ? [name] : [] }

    static func option(_ name: String?) -> Self { name.map { [$0] } ?? [] }

    static func counted(_ keys: [Key]) -> Self { ([keys.count] as Self) + (keys as Self) }

    static func fields(_ fields: Self) -> Self { (["FIELDS", fields.count] as Self) + fields }

    static func limit(_ range: Range<Int>?) -> Self {
        guard let range else { return [] }
        return ["LIMIT", range.lowerBound, range.upperBound &- range.lowerBound]
    }

    /// The arguments for each entry, in the order of the names' bytes: an idempotency token is
    /// bound to the command's bytes, and the order of a dictionary differs between processes.
    static func sorted<Name: StoredValue, Payload>(
        _ entries: [Name: Payload], _ arguments: ([UInt8], Payload) -> Self
    ) -> Self {
        entries.map { ($0.key.storedBytes, $0.value) }
            .sorted { $0.0.lexicographicallyPrecedes($1.0) }
            .flatMap { arguments($0.0, $0.1) }
    }
}

extension Pipeline.Operation {
    typealias Decode = @Sendable (Response) throws -> Value

    /// A command that changes nothing, so that it may be hedged and resent.
    static func read(
        _ name: String, _ key: Key, _ parts: Arguments..., decode: @escaping Decode
    ) -> Self {
        Self(joining([name, key], parts), on: key, isRead: true, decode: decode)
    }

    /// A command that is not resent once it may have run, unless it has an idempotency token.
    static func write(
        _ name: String, _ key: Key, _ parts: Arguments..., decode: @escaping Decode
    ) -> Self {
        Self(joining([name, key], parts), on: key, decode: decode)
    }

    /// A read whose keys are all in `parts`.
    static func read(
        _ name: String, routedBy key: Key?, _ parts: Arguments..., decode: @escaping Decode
    ) -> Self {
        Self(joining([name], parts), on: key, isRead: true, decode: decode)
    }

    /// A write whose keys are all in `parts`.
    static func write(
        _ name: String, routedBy key: Key?, _ parts: Arguments..., decode: @escaping Decode
    ) -> Self {
        Self(joining([name], parts), on: key, decode: decode)
    }

    private static func joining(_ head: Arguments, _ parts: [Arguments]) -> Arguments {
        parts.reduce(into: head) { $0 += $1 }
    }
}

extension Martlet {
    /// Sends one operation with this client's quorums and idempotency token.
    func run<Value>(_ operation: Pipeline.Operation<Value>) async throws -> Value {
        let (words, key) = (operation.words, operation.key)
        let reply = try await operation.isRead ? read(words, on: key) : write(words, on: key)
        return try operation.decode(Response(reply))
    }
}
