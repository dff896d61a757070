/// How many replicas have to answer.
public enum Quorum: Sendable, Hashable {
    case one
    /// More than half.
    case quorum
    case all
    case number(Int)

    var word: String {
        switch self {
        case .one: "ONE"
        case .quorum: "QUORUM"
        case .all: "ALL"
        case .number(let number): "\(number)"
        }
    }
}

/// How many replicas take part in reads and writes, and how long a node waits for them. What is nil
/// is left to the key's keyspace and the nodes' settings.
public struct Consistency: Sendable, Hashable {
    /// Replicas that a read hears.
    public var r: Quorum?
    /// How many of these are primaries: no stand-ins for nodes that are away.
    public var pr: Quorum?
    /// Replicas that have a write before it is acknowledged.
    public var w: Quorum?
    /// How many of these are primaries.
    public var pw: Quorum?
    /// How many of them have it on disk.
    public var dw: Quorum?
    public var timeout: Duration?

    public init(
        r: Quorum? = nil, pr: Quorum? = nil, w: Quorum? = nil, pw: Quorum? = nil,
        dw: Quorum? = nil, timeout: Duration? = nil
    ) {
        self.r = r
        self.pr = pr
        self.w = w
        self.pw = pw
        self.dw = dw
        self.timeout = timeout
    }

    /// These numbers, and those of `other` where these are nil.
    func filled(from other: Consistency) -> Consistency {
        Consistency(
            r: r ?? other.r, pr: pr ?? other.pr, w: w ?? other.w, pw: pw ?? other.pw,
            dw: dw ?? other.dw, timeout: timeout ?? other.timeout)
    }

    /// What reads take, as nodes are told.
    var readWords: [any StoredValue] { Self.words([("R", r), ("PR", pr)]) + timeoutWords }
    /// What writes take.
    var writeWords: [any StoredValue] {
        Self.words([("W", w), ("PW", pw), ("DW", dw)]) + timeoutWords
    }
    package var allWords: [any StoredValue] { Self.words([("R", r), ("PR", pr)]) + writeWords }

    private static func words(_ quorums: [(String, Quorum?)]) -> [any StoredValue] {
        quorums.flatMap { name, quorum -> [any StoredValue] in
            quorum.map { [name, $0.word] } ?? []
        }
    }

    private var timeoutWords: [any StoredValue] {
        timeout.map { ["TIMEOUT", $0.clampedNs / 1_000_000] } ?? []
    }
}
