// One function for each number of commands: with a parameter pack, the compiler does not accept a
// string literal as a `Key` in `.get("name")`.

extension Martlet {
    /// Sends typed commands as one pipeline, and returns their results.
    ///
    ///     let (name, visits) = try await client.pipeline(.get("name"), .incr("visits"))
    ///
    /// Throws the first error, whose outcome is that of all writes together. For more than five
    /// commands, or to get each command's own error, use ``Pipeline/add(_:)`` and ``execute(_:)``.
    @discardableResult
    public func pipeline<A, B>(
        _ a: Pipeline.Operation<A>, _ b: Pipeline.Operation<B>
    ) async throws -> (A, B) {
        try await Pipeline.run(a, b) { try await execute($0) }
    }

    @discardableResult
    public func pipeline<A, B, C>(
        _ a: Pipeline.Operation<A>, _ b: Pipeline.Operation<B>, _ c: Pipeline.Operation<C>
    ) async throws -> (A, B, C) {
        try await Pipeline.run(a, b, c) { try await execute($0) }
    }

    @discardableResult
    public func pipeline<A, B, C, D>(
        _ a: Pipeline.Operation<A>, _ b: Pipeline.Operation<B>, _ c: Pipeline.Operation<C>,
        _ d: Pipeline.Operation<D>
    ) async throws -> (A, B, C, D) {
        try await Pipeline.run(a, b, c, d) { try await execute($0) }
    }

    @discardableResult
    public func pipeline<A, B, C, D, E>(
        _ a: Pipeline.Operation<A>, _ b: Pipeline.Operation<B>, _ c: Pipeline.Operation<C>,
        _ d: Pipeline.Operation<D>, _ e: Pipeline.Operation<E>
    ) async throws -> (A, B, C, D, E) {
        try await Pipeline.run(a, b, c, d, e) { try await execute($0) }
    }

    /// Executes typed commands between `MULTI` and `EXEC`, and returns their results.
    ///
    ///     let (left, sold) = try await client.transaction(.decr("{7}:stock"), .incr("{7}:sold"))
    ///
    /// Throws the first error, whose outcome is that of all writes together. For more than five
    /// commands, or to get each command's own error, pass a ``Pipeline`` to ``transaction(_:)``.
    @discardableResult
    public func transaction<A, B>(
        _ a: Pipeline.Operation<A>, _ b: Pipeline.Operation<B>
    ) async throws -> (A, B) {
        try await Pipeline.run(a, b) { try await transaction($0) }
    }

    @discardableResult
    public func transaction<A, B, C>(
        _ a: Pipeline.Operation<A>, _ b: Pipeline.Operation<B>, _ c: Pipeline.Operation<C>
    ) async throws -> (A, B, C) {
        try await Pipeline.run(a, b, c) { try await transaction($0) }
    }

    @discardableResult
    public func transaction<A, B, C, D>(
        _ a: Pipeline.Operation<A>, _ b: Pipeline.Operation<B>, _ c: Pipeline.Operation<C>,
        _ d: Pipeline.Operation<D>
    ) async throws -> (A, B, C, D) {
        try await Pipeline.run(a, b, c, d) { try await transaction($0) }
    }

    @discardableResult
    public func transaction<A, B, C, D, E>(
        _ a: Pipeline.Operation<A>, _ b: Pipeline.Operation<B>, _ c: Pipeline.Operation<C>,
        _ d: Pipeline.Operation<D>, _ e: Pipeline.Operation<E>
    ) async throws -> (A, B, C, D, E) {
        try await Pipeline.run(a, b, c, d, e) { try await transaction($0) }
    }
}
