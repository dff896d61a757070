/// When a value goes by itself.
public enum Expiry: Sendable, Hashable {
    /// It stays.
    case never
    /// As it was for the value before.
    case unchanged
    case after(Duration)
    /// Milliseconds since 1970.
    case at(unixMs: Int64)

    /// As `SET` takes it: of itself that makes a value stay.
    var wordsOfSet: [any StoredValue] {
        switch self {
        case .never: []
        case .unchanged: ["KEEPTTL"]
        case .after, .at: moment
        }
    }

    /// As `GETEX` takes it: of itself that leaves things as they are.
    var wordsOfGet: [any StoredValue] {
        switch self {
        case .never: ["PERSIST"]
        case .unchanged: []
        case .after, .at: moment
        }
    }

    private var moment: [any StoredValue] {
        switch self {
        case .never, .unchanged: []
        case .after(let duration): ["PX", duration.milliseconds]
        case .at(let unixMs): ["PXAT", unixMs]
        }
    }
}

/// How much longer a value stays.
public enum TimeToLive: Sendable, Hashable {
    /// There is no value.
    case absent
    case unlimited
    case limited(Duration)

    init(pttl: Int) {
        self = pttl == -2 ? .absent : pttl == -1 ? .unlimited : .limited(.milliseconds(pttl))
    }
}

/// In which case a deadline is changed.
public enum ExpiryCondition: String, Sendable, Hashable {
    case hasNone = "NX"
    case hasOne = "XX"
    case isLater = "GT"
    case isEarlier = "LT"
}

extension Duration {
    /// Rounded up: nothing goes before its time.
    var milliseconds: Int64 {
        let (seconds, attoseconds) = components
        let (whole, overflow) = seconds.multipliedReportingOverflow(by: 1000)
        guard !overflow else { return seconds < 0 ? .min : .max }
        let rest = attoseconds / 1_000_000_000_000_000
        let part = attoseconds % 1_000_000_000_000_000 > 0 ? rest + 1 : rest
        let (sum, excess) = whole.addingReportingOverflow(part)
        return excess ? .max : sum
    }
}

extension Martlet {
    /// Has the value go after some time. Returns whether that was changed.
    @discardableResult
    public func expire(
        _ key: Key, after duration: Duration, if condition: ExpiryCondition? = nil
    ) async throws -> Bool {
        let words = ["PEXPIRE", key, duration.milliseconds] as [any StoredValue]
        return try await write(words + condition.words, on: key).flag()
    }

    /// Has the value go at a time in milliseconds since 1970. Returns whether that was changed.
    @discardableResult
    public func expire(
        _ key: Key, atUnixMs moment: Int64, if condition: ExpiryCondition? = nil
    ) async throws -> Bool {
        let words = ["PEXPIREAT", key, moment] as [any StoredValue]
        return try await write(words + condition.words, on: key).flag()
    }

    /// Has the value stay. Returns whether it would have gone.
    @discardableResult
    public func persist(_ key: Key) async throws -> Bool {
        try await write(["PERSIST", key], on: key).flag()
    }

    public func ttl(_ key: Key) async throws -> TimeToLive {
        TimeToLive(pttl: try await read(["PTTL", key], on: key).integer())
    }

    /// When the value goes, in milliseconds since 1970; nil when it stays, or is not there.
    public func expiretime(_ key: Key) async throws -> Int64? {
        let moment = try await read(["PEXPIRETIME", key], on: key).integer()
        return moment < 0 ? nil : Int64(moment)
    }
}

extension ExpiryCondition? {
    var words: [any StoredValue] { map { [$0.rawValue] } ?? [] }
}
