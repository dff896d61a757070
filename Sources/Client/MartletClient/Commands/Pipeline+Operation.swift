extension Pipeline {
    /// A command for a pipeline or a transaction, with the type of its result.
    ///
    /// Each function does what ``Martlet``'s function of the same name does. An empty list of
    /// fields, members or elements is sent as it is, and the node rejects most such commands.
    public struct Operation<Value>: Sendable {
        let words: [[UInt8]]
        let key: Key?
        let isRead: Bool
        let decode: @Sendable (Response) throws -> Value

        init(
            _ words: [any StoredValue], on key: Key?, isRead: Bool = false,
            decode: @escaping @Sendable (Response) throws -> Value
        ) {
            self.words = words.map(\.storedBytes)
            self.key = key
            self.isRead = isRead
            self.decode = decode
        }

        /// The same command with a converted result.
        public func map<Other>(
            _ transform: @escaping @Sendable (Value) throws -> Other
        ) -> Operation<Other> {
            Operation<Other>(words, on: key, isRead: isRead) { [decode] in
                try transform(decode($0))
            }
        }
    }

    /// Finds the result of one command among its pipeline's responses: `try responses[handle]`.
    public struct Handle<Value>: Sendable {
        let place: Int
        let decode: @Sendable (Response) throws -> Value
    }

    /// Has `send` execute a pipeline of `operations`, and returns their results.
    static func run<each Value>(
        _ operations: repeat Operation<each Value>,
        by send: (Pipeline) async throws -> [Response]
    ) async throws -> (repeat each Value) {
        var pipeline = Pipeline()
        let handles = (repeat pipeline.add(each operations))
        let responses = try await send(pipeline)
        if let failure = pipeline.failure(in: responses) { throw failure }
        return (repeat try responses[each handles])
    }
}

extension [Response] {
    /// The typed result of one command. Throws its error if it has failed.
    public subscript<Value>(handle: Pipeline.Handle<Value>) -> Value {
        get throws {
            guard handle.place < count else {
                throw ClientError(.misuse, "the handle belongs to another pipeline", .unknown)
            }
            if case .error(let error) = self[handle.place] { throw error }
            return try handle.decode(self[handle.place])
        }
    }
}

extension Pipeline.Operation {
    public static func get<Stored: StoredValue>(_ key: Key, as type: Stored.Type) -> Self
    where Value == Stored? {
        Self(["GET", key], on: key, isRead: true) { try $0.value(Stored.self) }
    }

    public static func getdel<Stored: StoredValue>(_ key: Key, as type: Stored.Type) -> Self
    where Value == Stored? {
        Self(["GETDEL", key], on: key) { try $0.value(Stored.self) }
    }

    public static func getex<Stored: StoredValue>(
        _ key: Key, expiry: Expiry, as type: Stored.Type
    ) -> Self where Value == Stored? {
        Self(["GETEX", key] + expiry.wordsOfGet, on: key) { try $0.value(Stored.self) }
    }
}

extension Pipeline.Operation where Value == String? {
    public static func get(_ key: Key) -> Self { get(key, as: String.self) }
    public static func getdel(_ key: Key) -> Self { getdel(key, as: String.self) }

    public static func getex(_ key: Key, expiry: Expiry) -> Self {
        getex(key, expiry: expiry, as: String.self)
    }
}

extension Pipeline.Operation where Value == Bool {
    public static func set(
        _ key: Key, to value: some StoredValue, if condition: SetCondition? = nil,
        expiry: Expiry = .never
    ) -> Self {
        Self(Martlet.setting(key, value, condition, expiry), on: key) {
            try $0.value(String.self) == "OK"
        }
    }

    public static func expire(
        _ key: Key, after duration: Duration, if condition: ExpiryCondition? = nil
    ) -> Self {
        flag(["PEXPIRE", key, duration.milliseconds] + condition.words, on: key)
    }

    public static func expire(
        _ key: Key, atUnixMs moment: Int64, if condition: ExpiryCondition? = nil
    ) -> Self {
        flag(["PEXPIREAT", key, moment] + condition.words, on: key)
    }

    public static func persist(_ key: Key) -> Self { flag(["PERSIST", key], on: key) }

    private static func flag(_ words: [any StoredValue], on key: Key) -> Self {
        Self(words, on: key) { try $0.integer() != 0 }
    }
}

extension Pipeline.Operation where Value == Int {
    public static func incr(_ key: Key, by amount: Int = 1) -> Self {
        number(["INCRBY", key, amount], on: key)
    }

    public static func decr(_ key: Key, by amount: Int = 1) -> Self {
        number(["DECRBY", key, amount], on: key)
    }

    public static func append(_ more: some StoredValue, to key: Key) -> Self {
        number(["APPEND", key, more], on: key)
    }

    public static func del(_ key: Key) -> Self { number(["DEL", key], on: key) }
    public static func exists(_ key: Key) -> Self {
        number(["EXISTS", key], on: key, isRead: true)
    }
    public static func strlen(_ key: Key) -> Self {
        number(["STRLEN", key], on: key, isRead: true)
    }

    private static func number(_ words: [any StoredValue], on key: Key, isRead: Bool = false)
        -> Self
    {
        Self(words, on: key, isRead: isRead) { try $0.integer() }
    }
}

extension Pipeline.Operation where Value == Double {
    public static func incrbyfloat(_ key: Key, by amount: Double) -> Self {
        Self(["INCRBYFLOAT", key, amount], on: key) { try $0.existingValue(Double.self) }
    }
}

extension Pipeline.Operation where Value == TimeToLive {
    public static func ttl(_ key: Key) -> Self {
        Self(["PTTL", key], on: key, isRead: true) { TimeToLive(pttl: try $0.integer()) }
    }
}

extension Pipeline.Operation where Value == Response {
    /// Any other command, as ``Martlet/command(words:on:isRead:)`` takes it.
    public static func command(
        _ words: any StoredValue..., on key: Key? = nil, isRead: Bool = false
    ) throws -> Self {
        let operation = Self(words, on: key, isRead: isRead) { $0 }
        try CommandShape.checkShareable(operation.words)
        return operation
    }
}
