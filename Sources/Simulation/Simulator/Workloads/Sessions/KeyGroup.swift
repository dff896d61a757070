internal import MartletMembership
internal import MartletPlacement
internal import MartletRecords

/// A few keys that clients use together for a while, and all calls on them.
final class KeyGroup {
    /// Not database 0, whose keys other clients scan and other checkers count.
    static let database = Database.allCases[1]
    static let shortLifeMs = "80"
    /// Each call with an unknown outcome doubles the search for an order.
    static let unknownMax = 8
    private static let callsMax = 80

    let feature: Feature
    let mode: ConsistencyMode
    let keys: [String]
    private let database: Database
    let createdNs: UInt64
    /// What its clients draw from.
    var requests: [String] = []
    var calls: [Call] = []
    /// What each key holds after all faults have ended and the replicas are equal.
    var contents: [[String]] = []
    /// Whether a subscriber was told that one of its keys has expired.
    var hasExpiredEvent = false
    /// The keys whose eviction a subscriber was told of.
    var evictedKeys: [String] = []
    /// From when on its own calls keep its order from being checked.
    var limit: (ns: UInt64, excuse: Excuse)?
    /// Whether a call can time out in a healthy cluster.
    private(set) var hasShortTimeouts = false
    private var ticks: UInt64 = 0

    init(_ feature: Feature, _ mode: ConsistencyMode, number: Int, createdNs: UInt64) {
        (self.feature, self.mode, self.createdNs) = (feature, mode, createdNs)
        // Only database 0 has indexes.
        database = feature == .searches ? .zero : Self.database
        // The keys of some groups share a slot.
        let name = number % 4 == 0 ? "{\(number)}" : "\(number)"
        if feature == .caches {
            let (cache, kept) = Caches.prefixes(of: mode)
            keys = ["\(cache)\(name):0", "\(cache)\(name):1", "\(kept)\(name):2"]
            return
        }
        let prefix = "\(Self.prefix(of: mode))\(name):"
        keys =
            feature == .jobs
            ? (0..<24).map { "\(prefix)\($0)/" }
            : (0..<(feature == .searches ? 8 : 3)).map { "\(prefix)\($0)" }
    }

    /// For a collection of `KeyClients`, whose calls need no feature's rules.
    init(key: ObjectKey, _ mode: ConsistencyMode) {
        (feature, self.mode, createdNs, database) = (.sets, mode, 0, .zero)
        (keys, hasShortTimeouts) = ([String(decoding: key.bytes, as: UTF8.self)], true)
    }

    static func prefix(of mode: ConsistencyMode) -> String { "~" + mode.rawValue.prefix(1) }

    var objectKeys: [ObjectKey] { keys.map { ObjectKey(Array($0.utf8), in: database) } }

    var evictableKeys: [String] {
        feature == .caches && mode != .linearizable ? Array(keys[..<2]) : []
    }

    /// See `Call.ticks`.
    func tick() -> UInt64 {
        ticks += 1
        return ticks
    }

    /// Whether clients should move on to another group.
    var isFull: Bool {
        // Only the first claim of a key writes.
        calls.count(where: { !$0.isNotDone }) >= (feature == .claims ? 6 : Self.callsMax)
            || calls.count >= 10 * Self.callsMax
            || calls.count(where: \.isUnknown) >= Self.unknownMax
    }
}
