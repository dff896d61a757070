internal import MartletRESP

// Pops that wait for an element. Each has a connection to itself: see <doc:Waiting>.

extension Martlet {
    /// Pops the head of the first of the lists that has one, and waits for one if none has.
    ///
    /// - Parameter timeout: how long to wait; nil for no limit. Cancelling the task also ends it.
    /// - Returns: nil after the timeout.
    public func blpop<Stored: StoredValue>(
        _ keys: [Key], timeout: Duration?, as type: Stored.Type = String.self
    ) async throws -> (key: Key, element: Stored)? {
        try await block("BLPOP", keys, timeout).keyedElement(type)
    }

    /// Like `blpop`, at the tail.
    public func brpop<Stored: StoredValue>(
        _ keys: [Key], timeout: Duration?, as type: Stored.Type = String.self
    ) async throws -> (key: Key, element: Stored)? {
        try await block("BRPOP", keys, timeout).keyedElement(type)
    }

    /// Like `lmpop`, but waits as `blpop` does.
    public func blmpop<Stored: StoredValue>(
        _ keys: [Key], from end: ListEnd, count: Int = 1, timeout: Duration?,
        as type: Stored.Type = String.self
    ) async throws -> (key: Key, elements: [Stored])? {
        try await block("BLMPOP", keys, from: end.rawValue, count: count, timeout).popped {
            try $0.elements(type)
        }
    }

    /// Like `lmove`, but waits as `blpop` does.
    public func blmove<Stored: StoredValue>(
        _ key: Key, from end: ListEnd, to destination: Key, at destinationEnd: ListEnd,
        timeout: Duration?, as type: Stored.Type = String.self
    ) async throws -> Stored? {
        let words: Arguments = [
            "BLMOVE", key, destination, end.rawValue, destinationEnd.rawValue, timeout.seconds,
        ]
        return try await block(words, on: key, timeout).value(type)
    }

    /// Pops the lowest member of the first of the sorted sets that has one, and waits as `blpop`
    /// does.
    public func bzpopmin<Stored: StoredValue>(
        _ keys: [Key], timeout: Duration?, as type: Stored.Type = String.self
    ) async throws -> (key: Key, element: Scored<Stored>)? {
        try await block("BZPOPMIN", keys, timeout).keyedMember(type)
    }

    /// Like `bzpopmin`, for the highest member.
    public func bzpopmax<Stored: StoredValue>(
        _ keys: [Key], timeout: Duration?, as type: Stored.Type = String.self
    ) async throws -> (key: Key, element: Scored<Stored>)? {
        try await block("BZPOPMAX", keys, timeout).keyedMember(type)
    }

    /// Like `zmpop`, but waits as `blpop` does.
    public func bzmpop<Stored: StoredValue>(
        _ keys: [Key], from end: SortedSetEnd, count: Int = 1, timeout: Duration?,
        as type: Stored.Type = String.self
    ) async throws -> (key: Key, elements: [Scored<Stored>])? {
        try await block("BZMPOP", keys, from: end.rawValue, count: count, timeout).popped {
            try $0.scored(type)
        }
    }

    private func block(_ name: String, _ keys: [Key], _ wait: Duration?) async throws -> Response {
        var words: Arguments = [name]
        words += keys as Arguments
        return try await block(words + [wait.seconds], on: keys.first, wait)
    }

    private func block(
        _ name: String, _ keys: [Key], from end: String, count: Int, _ wait: Duration?
    ) async throws -> Response {
        var words: Arguments = [name, wait.seconds]
        words += .counted(keys)
        return try await block(words + [end, "COUNT", count], on: keys.first, wait)
    }

    func block(_ words: Arguments, on key: Key?, _ wait: Duration?) async throws -> Response {
        guard let key, tokens == nil else {
            throw ClientError(
                .misuse, "a blocking command needs a key and no idempotency token", .notDone)
        }
        var command = Command(words.map(\.storedBytes), options: options, key: key.bytes)
        command.lease = Lease(.only)
        command.lease?.isLongLived = true
        let limit = Duration.nanoseconds((wait ?? .longestCall).clampedNs) + timeout
        return Response(try await carrier.carry(command, within: limit))
    }
}

extension Duration? {
    /// A blocking command's timeout, where 0 means none.
    fileprivate var seconds: String {
        guard let self else { return "0" }
        let ms = self.clampedNs / 1_000_000
        return "\(ms / 1000).\(String(1000 + ms % 1000).dropFirst())"
    }
}

extension Response {
    fileprivate func keyedElement<Stored: StoredValue>(_ type: Stored.Type) throws -> (
        key: Key, element: Stored
    )? {
        try optional {
            let parts = try $0.parts(2)
            return (try parts[0].existingValue(Key.self), try parts[1].existingValue(type))
        }
    }

    fileprivate func keyedMember<Stored: StoredValue>(_ type: Stored.Type) throws -> (
        key: Key, element: Scored<Stored>
    )? {
        try optional {
            let parts = try $0.parts(3)
            let member = Scored(try parts[1].existingValue(type), score: try parts[2].number())
            return (try parts[0].existingValue(Key.self), member)
        }
    }
}
