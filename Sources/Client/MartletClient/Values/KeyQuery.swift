/// Which keys a cluster-wide job works on. By default these are all keys of the client's database.
public struct KeyQuery: Sendable, Hashable {
    /// A pattern as for `SCAN`.
    public var pattern: String
    /// As `TYPE` replies it.
    public var type: String?
    /// In bytes, as `MEMORY USAGE` counts them.
    public var size: ClosedRange<Int>?
    /// In seconds. It leaves out keys without a TTL.
    public var timeToLive: ClosedRange<Int>?
    /// True for only the keys without a TTL, and false for only those with one.
    public var isPersistent: Bool?
    public var includesAllDatabases = false
    /// Reads one replica of each key instead of a quorum, and so may miss recent writes.
    public var isFast = false

    public init(
        matching pattern: String = "*", type: String? = nil, size: ClosedRange<Int>? = nil,
        timeToLive: ClosedRange<Int>? = nil, isPersistent: Bool? = nil
    ) {
        (self.pattern, self.type, self.size) = (pattern, type, size)
        (self.timeToLive, self.isPersistent) = (timeToLive, isPersistent)
    }

    /// All but the pattern.
    var options: [String] {
        var words = type.map { ["TYPE", $0] } ?? []
        if let size { words += ["MINSIZE", "\(size.lowerBound)", "MAXSIZE", "\(size.upperBound)"] }
        if let timeToLive {
            words += ["MINTTL", "\(timeToLive.lowerBound)", "MAXTTL", "\(timeToLive.upperBound)"]
        }
        if let isPersistent { words.append(isPersistent ? "PERSISTENT" : "VOLATILE") }
        if includesAllDatabases { words += ["DB", "ALL"] }
        return isFast ? words + ["FAST"] : words
    }
}

/// The result of ``Martlet/aggregate(_:of:top:groupedBy:depth:progress:)``.
public struct KeyAggregate: Sendable, Hashable {
    /// What is summed and ranked.
    public enum Measure: String, Sendable {
        /// Bytes, as `MEMORY USAGE` counts them.
        case size
        /// Seconds, of the keys that have a TTL.
        case timeToLive = "ttl"
        /// Of the strings that hold a number.
        case value
    }

    /// Sums over some keys.
    public struct Totals: Sendable, Hashable {
        public let keys: Int
        public let bytes: Int
        /// The number of keys that have the measure.
        public let measured: Int
        public let sum: Double
        /// The least and the greatest measurement; nil if there is none.
        public let range: ClosedRange<Double>?

        init(_ map: Response) throws(ClientError) {
            (keys, bytes) = (try map.count("keys"), try map.count("bytes"))
            (measured, sum) = (try map.count("measured"), map["sum"]?.quantity ?? 0)
            if let least = map["min"]?.quantity, let greatest = map["max"]?.quantity,
                least <= greatest
            {
                range = least...greatest
            } else {
                range = nil
            }
        }
    }

    public let totals: Totals
    /// By the name that `TYPE` replies.
    public let types: [String: Totals]
    /// By prefix. If there are more than 4,096, they are cut short until they fit.
    public let groups: [Key: Totals]
    /// The greatest first.
    public let top: [RankedKey]

    init(_ map: Response) throws(ClientError) {
        var (types, groups): ([String: Totals], [Key: Totals]) = ([:], [:])
        for item in map["types"]?.items ?? [] { types[item["type"]?.text ?? ""] = try Totals(item) }
        for item in map["groups"]?.items ?? [] { groups[try item.key("prefix")] = try Totals(item) }
        (totals, self.types, self.groups) = (try Totals(map), types, groups)
        top = try RankedKey.list(map["top"], by: "value")
    }
}

/// A key with the number by which it was ranked.
public struct RankedKey: Sendable, Hashable {
    public let key: Key
    public let database: Int
    public let value: Double

    static func list(_ items: Response?, by field: String) throws(ClientError) -> [RankedKey] {
        try (items?.items ?? []).map { item throws(ClientError) in
            RankedKey(
                key: try item.key("key"), database: try item.count("db"),
                value: item[field]?.quantity ?? 0)
        }
    }
}

/// The state of a cluster-wide job.
public struct JobStatus: Sendable, Hashable {
    public let id: String
    /// `aggregate`, `mapreduce`, `delete` or `expire`.
    public let kind: String
    /// `running`, `done`, `failed` or `cancelled`.
    public let state: String
    /// From 0 to 1.
    public let progress: Double
    /// The matching keys so far.
    public let keys: Int

    init(_ map: Response) throws(ClientError) {
        (id, kind, state) = (
            map["id"]?.text ?? "", map["kind"]?.text ?? "", map["state"]?.text ?? ""
        )
        progress = Double(try map.count("ranges_done")) / Double(max(1, try map.count("ranges")))
        keys = try map.count("keys")
    }
}

extension Response {
    fileprivate var quantity: Double? {
        if case .integer(let value) = self { return Double(value) }
        return if case .double(let value) = self { value } else { nil }
    }

    func count(_ field: String) throws(ClientError) -> Int {
        guard case .integer(let value) = self[field] else { throw .unexpected("no '\(field)'") }
        return Int(value)
    }

    fileprivate func key(_ field: String) throws(ClientError) -> Key {
        guard case .bytes(let bytes) = self[field] else { throw .unexpected("no '\(field)'") }
        return Key(bytes)
    }
}
