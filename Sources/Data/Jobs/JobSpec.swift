public import MartletCommands
internal import MartletEssentials
internal import MartletObjects
public import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Who has started a job, and what the ACL rules let it see. Replicas need no user directory.
public struct JobUser: Sendable, Equatable {
    public let name: [UInt8]
    /// The readable keys; nil for all.
    let keys: [Glob]?
    /// The names of the commands that may read values; nil for all.
    let commands: [String]?

    public init(name: [UInt8], keys: [Glob]? = nil, commands: [String]? = nil) {
        (self.name, self.keys, self.commands) = (name, keys, commands)
    }

    func mayRun(_ command: String) -> Bool { commands?.contains(command) ?? true }
}

/// What a job selects and computes: the parsed arguments of `DKEYS`.
public struct JobSpec: Sendable {
    enum Kind: Sendable, Equatable {
        case aggregate
        case mapReduce(map: [UInt8], reduce: [UInt8])
        case delete
        case expire(seconds: Int)
    }

    /// What is summed and ranked.
    enum Measure: String, Sendable { case size, ttl, value }

    static let topMax = 1000
    private static let types = [
        "string", "hash", "set", "zset", "list", "stream", DocumentValue.typeName,
    ]
    private static let secondsMax = 1 << 40
    /// The keys that a dry run shows.
    private static let sampleCount = 10

    /// From the subcommand on.
    let arguments: [[UInt8]]
    let user: JobUser
    /// The connection's.
    let selected: Database
    /// TTLs count from here on all nodes.
    let startMs: UInt64

    private(set) var kind = Kind.aggregate
    /// Nil for all.
    public private(set) var database: Database?
    private var match: Glob?
    private var type: String?
    private var (sizeMin, sizeMax) = (0, Int.max)
    /// A key without a TTL has the greatest.
    private var (ttlMsMin, ttlMsMax) = (UInt64.min, UInt64.max)
    private(set) var measure = Measure.size
    private(set) var top = 0
    private(set) var delimiter: UInt8?
    private(set) var depth = 1
    /// Whether one replica's word is taken.
    private(set) var isFast = false
    private(set) var isDryRun = false
    public private(set) var isAsync = false

    /// - Parameter arguments: from the subcommand on.
    public init(_ arguments: [[UInt8]], by user: JobUser, in selected: Database, startMs: UInt64)
        throws(CommandFailure)
    {
        (self.arguments, self.user, self.selected) = (arguments, user, selected)
        (self.startMs, database) = (startMs, selected)
        var rest = arguments[...]
        switch Keyword(try Self.value(of: "the subcommand", &rest)) {
        case "aggregate": break
        case "mapreduce":
            let map = try Self.value(of: "the map function", &rest)
            kind = .mapReduce(map: map, reduce: try Self.value(of: "the reduce function", &rest))
        case "delete": (match, kind) = (try Self.pattern(&rest), .delete)
        case "expire":
            match = try Self.pattern(&rest)
            kind = .expire(seconds: try Self.number("the TTL", 1...Self.secondsMax, &rest))
        default: throw CommandFailure("ERR this subcommand does not start a job")
        }
        while let option = rest.popFirst() { try take(option, &rest) }
        let command =
            measure == .value ? "get" : action == nil ? nil : kind == .delete ? "del" : "expire"
        if let command, !user.mayRun(command) {
            throw CommandFailure("NOPERM this job needs the permission '+\(command)'")
        }
    }

    private mutating func take(_ option: [UInt8], _ rest: inout ArraySlice<[UInt8]>)
        throws(CommandFailure)
    {
        let (aggregates, seconds) = (kind == .aggregate, 0...Self.secondsMax)
        switch Keyword(option) {
        case "match" where !isAction: match = try Self.pattern(&rest)
        case "type":
            type = Object.typeName(matching: try Self.value(of: "TYPE", &rest))
            guard Self.types.contains(type ?? "") else {
                throw CommandFailure(
                    "ERR TYPE must be one of \(Self.types.joined(separator: ", "))")
            }
        case "db":
            let name = try Self.value(of: "DB", &rest)
            database = Keyword(name) == "all" ? nil : try Database(argument: name)
        case "minsize": sizeMin = try Self.number("MINSIZE", 0...Int.max, &rest)
        case "maxsize": sizeMax = try Self.number("MAXSIZE", 0...Int.max, &rest)
        case "minttl":
            ttlMsMin = max(ttlMsMin, UInt64(try Self.number("MINTTL", seconds, &rest)) * 1000)
        case "maxttl":
            ttlMsMax = min(ttlMsMax, UInt64(try Self.number("MAXTTL", seconds, &rest)) * 1000)
        case "persistent": ttlMsMin = .max
        case "volatile": ttlMsMax = min(ttlMsMax, .max - 1)
        case "of" where aggregates:
            let name = Self.text(try Self.value(of: "OF", &rest)).lowercased()
            guard let measure = Measure(rawValue: name) else {
                throw CommandFailure("ERR OF must be SIZE, TTL or VALUE")
            }
            self.measure = measure
        case "top" where aggregates: top = try Self.number("TOP", 0...Self.topMax, &rest)
        case "group" where aggregates:
            let text = try Self.value(of: "GROUP", &rest)
            guard text.count == 1 else {
                throw CommandFailure("ERR the delimiter must be one byte")
            }
            delimiter = text[0]
        case "depth" where aggregates: depth = try Self.number("DEPTH", 1...64, &rest)
        case "dryrun" where isAction: (isDryRun, top) = (true, Self.sampleCount)
        // A stale replica would have it change keys that no longer match.
        case "fast" where !isAction: isFast = true
        case "async": isAsync = true
        default:
            let shown = Self.text(Array(option.prefix(64))).printable
            throw CommandFailure("ERR '\(shown)' is not an option of \(name)")
        }
    }

    private static func text(_ bytes: [UInt8]) -> String { String(decoding: bytes, as: UTF8.self) }

    private static func value(of name: String, _ rest: inout ArraySlice<[UInt8]>)
        throws(CommandFailure) -> [UInt8]
    {
        guard let value = rest.popFirst() else {
            throw CommandFailure("ERR a value is missing for \(name)")
        }
        return value
    }

    private static func number(
        _ name: String, _ range: ClosedRange<Int>, _ rest: inout ArraySlice<[UInt8]>
    ) throws(CommandFailure) -> Int {
        guard let number = Int64(decimal: try value(of: name, &rest)), range ~= Int(number) else {
            let end = range.upperBound < .max ? "to \(range.upperBound)" : "upward"
            throw CommandFailure("ERR \(name) must be an integer from \(range.lowerBound) \(end)")
        }
        return Int(number)
    }

    private static func pattern(_ rest: inout ArraySlice<[UInt8]>) throws(CommandFailure) -> Glob? {
        let glob = Glob(try value(of: "the pattern", &rest))
        guard glob.isBounded else { throw Glob.tooLong }
        return glob.matchesAll ? nil : glob
    }

    // MARK: Meaning

    var name: String {
        switch kind {
        case .aggregate: "aggregate"
        case .mapReduce: "mapreduce"
        case .delete: "delete"
        case .expire: "expire"
        }
    }

    private var isAction: Bool {
        switch kind {
        case .aggregate, .mapReduce: false
        case .delete, .expire: true
        }
    }

    /// What is done to each selected key. It can be repeated.
    var action: Operation? {
        guard !isDryRun else { return nil }
        switch kind {
        case .aggregate, .mapReduce: return nil
        case .delete: return Operation("DEL")
        case .expire(let seconds):
            return Operation("PEXPIREAT", "\(startMs + UInt64(seconds) * 1000)")
        }
    }

    /// Whether it may delete a whole database, now or by a TTL. Every other filter can match all
    /// keys, so only a pattern with a literal byte rules that out.
    public var mayFlush: Bool { isAction && !isDryRun && match?.hasLiteral != true }

    public var maps: Bool { if case .mapReduce = kind { true } else { false } }

    /// What all selected keys begin with. Other keyspaces' replicas are not needed.
    var prefix: [UInt8] { match?.literalPrefix ?? [] }

    /// The filters on which all replicas agree.
    func selects(_ key: ObjectKey) -> Bool {
        guard database.map({ $0 == key.database }) ?? (key.database != .system) else {
            return false
        }
        return match?.matches(key.bytes) ?? true
            && user.keys?.contains { $0.grants(key.bytes) } ?? true
    }

    /// The filters that apply only once the replicas have been compared: a stale copy may match.
    func selects(_ facts: KeyFacts) -> Bool {
        let ttlMs = ttlMs(of: facts) ?? .max
        return type.map { $0 == facts.type } ?? true && sizeMin <= facts.size
            && facts.size <= sizeMax && ttlMsMin <= ttlMs && ttlMs <= ttlMsMax
    }

    /// Nil if the key has no TTL, or no number as its value.
    func measurement(of facts: KeyFacts) -> Double? {
        switch measure {
        case .size: Double(facts.size)
        case .ttl: ttlMs(of: facts).map { Double($0) / 1000 }
        case .value: facts.number
        }
    }

    private func ttlMs(of facts: KeyFacts) -> UInt64? {
        facts.expiryMs.map { $0 - min($0, startMs) }
    }
}
