/// The letters of `notify-keyspace-events`: which events are published, and on which channels.
public struct KeyEventClasses: OptionSet, Sendable {
    /// On the wire. Never reorder or reuse.
    public let rawValue: UInt16

    public init(rawValue: UInt16) { self.rawValue = rawValue }

    public static let generic = Self(rawValue: 1 << 0)
    public static let string = Self(rawValue: 1 << 1)
    public static let list = Self(rawValue: 1 << 2)
    public static let set = Self(rawValue: 1 << 3)
    public static let hash = Self(rawValue: 1 << 4)
    public static let sortedSet = Self(rawValue: 1 << 5)
    public static let expired = Self(rawValue: 1 << 6)
    public static let evicted = Self(rawValue: 1 << 7)
    public static let stream = Self(rawValue: 1 << 8)
    /// Redis' class for the types of modules, which documents are there.
    public static let module = Self(rawValue: 1 << 9)
    public static let new = Self(rawValue: 1 << 10)
    public static let keyspaceChannel = Self(rawValue: 1 << 11)
    public static let keyeventChannel = Self(rawValue: 1 << 12)

    /// By bit. No event has the class `m`.
    private static let letters = Array("g$lshzxetdnKEm")
    /// What `A` stands for: the letters up to `d`.
    private static let usual = Self(rawValue: 1 << 10 - 1)

    /// Nil if a letter is unknown.
    public init?(letters text: String) {
        self = []
        for letter in text {
            if letter == "A" {
                formUnion(Self.usual)
            } else if let bit = Self.letters.firstIndex(of: letter) {
                formUnion(Self(rawValue: 1 << bit))
            } else {
                return nil
            }
        }
    }

    /// As `CONFIG GET` shows them.
    public var letters: String {
        let hasUsual = isSuperset(of: Self.usual)
        let rest = hasUsual ? subtracting(Self.usual) : self
        let shown = Self.letters.indices.filter { rest.contains(Self(rawValue: 1 << $0)) }
        return (hasUsual ? "A" : "") + String(shown.map { Self.letters[$0] })
    }

    /// Empty unless a kind of channel is chosen, since nothing is published then.
    public var effective: Self {
        isDisjoint(with: [.keyspaceChannel, .keyeventChannel]) ? [] : self
    }
}
