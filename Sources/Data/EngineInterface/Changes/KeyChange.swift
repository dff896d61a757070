public import MartletCommands
public import MartletRecords

/// An item of the feed of changes: a key was written, may have been written, or has expired.
public struct KeyChange: Sendable {
    public let key: ObjectKey
    /// Those of the classes that are wanted. Empty if the outcome of the write is unknown.
    public var events: [KeyEvent]
    /// The number of the request, if a client of this node has made it.
    public var client: UInt64?
    /// Whether it is only for the nodes with this one's home region. Every region finds it by
    /// itself.
    public var isRegional: Bool

    package init(
        key: ObjectKey, events: [KeyEvent], client: UInt64? = nil, isRegional: Bool = false
    ) {
        (self.key, self.events, self.client, self.isRegional) = (key, events, client, isRegional)
    }
}

/// What the cluster wants to know about changes.
public struct FeedInterest: Sendable, Equatable {
    public let events: KeyEventClasses
    /// Whether some client has `CLIENT TRACKING` on.
    public let tracks: Bool
    /// Stored, because each write tests it.
    public let isOn: Bool

    public static let none = FeedInterest(events: [], tracks: false)

    public init(events: KeyEventClasses, tracks: Bool) {
        self.events = events.effective
        self.tracks = tracks
        isOn = tracks || !self.events.isEmpty
    }

    public func union(_ other: FeedInterest) -> FeedInterest {
        FeedInterest(events: events.union(other.events), tracks: tracks || other.tracks)
    }

    package var wantsExpiry: Bool {
        tracks || !events.isDisjoint(with: [.expired, .hash, .generic])
    }

    package func wanted(_ all: [KeyEvent]) -> [KeyEvent] {
        all.filter { events.contains($0.eventClass) }
    }
}
