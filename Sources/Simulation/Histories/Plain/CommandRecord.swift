/// A command on one key as its client saw it: what it asked, what it heard, and when.
///
/// Of a command on several keys there is one for each step on one of them.
public struct CommandRecord: Sendable {
    /// The numbers that it ran under, none above n.
    public struct Numbers: Sendable, Equatable {
        public var n: Int
        public var r: Int
        public var w: Int
        public var pr: Int
        public var pw: Int

        public init(n: Int, r: Int, w: Int, pr: Int = 0, pw: Int = 0) {
            self.n = n
            self.r = r
            self.w = w
            self.pr = pr
            self.pw = pw
        }

        var majority: Int { n / 2 + 1 }
    }

    /// A reply, whatever the protocol's version.
    public indirect enum Answer: Sendable, Equatable {
        /// A line of text: `OK`, a type.
        case line(String)
        case error(String)
        case bytes([UInt8])
        case integer(Int64)
        case nothing
        case list([Answer])
    }

    public enum Outcome: Sendable, Equatable {
        /// No answer, or one that leaves open whether it took effect, now or later.
        case unknown
        case answered(Answer)
        /// It has not taken effect and never will.
        case refused
    }

    /// The caller's own name for it.
    public var number: UInt64
    /// Commands of one connection that are known to be one take effect in the order of their
    /// places; nil for a command that came alone.
    public var connection: Int?
    /// The command's name and arguments.
    public var words: [[UInt8]]
    public var key: [UInt8]
    public var numbers: Numbers
    /// When its node began with it, and when its client was answered: nanoseconds of one clock for
    /// the whole history.
    public var calledNs: Int64
    public var answeredNs: Int64?
    /// What its node took for the present, no later than `calledNs`: one that has stood still goes
    /// on by the time at which it stopped. Only deadlines depend on it.
    public var clockNs: Int64
    public var outcome: Outcome
    /// Whether a node that is no primary of the key may have counted for r or w.
    public var mayUseFallbacks: Bool
    /// Whether a node that is no primary of the key may have coordinated it. Nobody tells such a
    /// node what the primaries hold beside what it writes.
    public var mayBeStoodIn: Bool

    public init(
        number: UInt64, connection: Int? = nil, words: [[UInt8]], key: [UInt8], numbers: Numbers,
        calledNs: Int64, answeredNs: Int64?, clockNs: Int64? = nil, outcome: Outcome,
        mayUseFallbacks: Bool = false, mayBeStoodIn: Bool = false
    ) {
        self.number = number
        self.connection = connection
        self.words = words
        self.key = key
        self.numbers = numbers
        self.calledNs = calledNs
        self.answeredNs = answeredNs
        self.clockNs = clockNs ?? calledNs
        self.outcome = outcome
        self.mayUseFallbacks = mayUseFallbacks
        self.mayBeStoodIn = mayBeStoodIn
    }
}

extension CommandRecord.Outcome {
    /// What an answer says about whether the command took effect.
    public init(_ answer: CommandRecord.Answer) {
        guard case .error(let text) = answer else {
            self = .answered(answer)
            return
        }
        self = Self.saysNothingBegan(text) ? .refused : .unknown
    }

    /// The rule that the manual gives to clients, so that histories check what errors promise.
    private static func saysNothingBegan(_ text: String) -> Bool {
        let words = text.split(separator: " ")
        guard let token = words.last(where: { $0.hasPrefix("[outcome=") }) else {
            return ["ERR", "BUSYKEY", "EXECABORT"].contains(words.first)
        }
        return token == "[outcome=not-done]"
    }
}

extension CommandRecord {
    var isAcknowledged: Bool {
        if case .answered = outcome { true } else { false }
    }

    var answer: Answer? {
        if case .answered(let answer) = outcome { answer } else { nil }
    }

    /// After this it cannot have taken effect any more, if it was answered.
    var endNs: Int64 { isAcknowledged ? answeredNs ?? .max : .max }

    var isRefused: Bool { outcome == .refused }

    /// Whether what it read shows all that was acknowledged with a majority before, and stays
    /// shown.
    var readsStrictly: Bool {
        numbers.r >= numbers.majority && (!mayUseFallbacks || numbers.pr >= numbers.majority)
    }

    /// Whether every strict read after it shows what it wrote.
    var writesStrictly: Bool {
        w >= numbers.majority
    }

    /// The replicas that a write is known to have reached, and to be on top of what they had: none
    /// that may have been fallbacks.
    var w: Int { mayBeStoodIn ? 0 : mayUseFallbacks ? numbers.pw : numbers.w }

    /// The replicas that a read is known to have asked.
    var r: Int { mayUseFallbacks ? numbers.pr : numbers.r }

    /// For people.
    var text: String {
        let shown = words.map { word in
            word.count > 40
                ? "\(String(decoding: word.prefix(24), as: UTF8.self))… (\(word.count) bytes)"
                : String(decoding: word, as: UTF8.self)
        }
        return "request \(number), \(shown.joined(separator: " ")),"
    }
}

extension CommandRecord.Answer {
    /// For people.
    var text: String {
        switch self {
        case .line(let text), .error(let text): text
        case .bytes(let bytes):
            bytes.count > 60
                ? "'\(String(decoding: bytes.prefix(40), as: UTF8.self))…' (\(bytes.count) bytes)"
                : "'\(String(decoding: bytes, as: UTF8.self))'"
        case .integer(let value): "\(value)"
        case .nothing: "nothing"
        case .list(let parts): "[" + parts.map(\.text).joined(separator: ", ") + "]"
        }
    }
}
