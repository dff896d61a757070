internal import MartletEngine
internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP
internal import MartletRecords

/// A key of `CollectionClients`: `T`, the number of its type, and its use.
struct CollectionKey {
    enum Use: UInt8, CaseIterable {
        /// Elements come and go, and one is a counter.
        case lasting = 0x6C
        /// It is also deleted now and then, so it is often empty, and gets purged.
        case deleted = 0x64
        /// It also changes its type and expires.
        case mixed = 0x6D
    }

    private static let letter = UInt8(ascii: "T")

    let type: CollectionType
    let use: Use

    var name: String {
        String(decoding: [Self.letter, 0x30 + type.rawValue, use.rawValue], as: UTF8.self)
    }
}

extension CollectionKey {
    init?(_ key: ObjectKey) {
        guard key.bytes.count == 3, key.bytes[0] == Self.letter,
            let type = CollectionType(rawValue: key.bytes[1] &- 0x30),
            let use = Use(rawValue: key.bytes[2])
        else { return nil }
        self.init(type: type, use: use)
    }
}

/// Clients of hashes, sets, sorted sets, lists and HyperLogLogs. Each waits for one reply at a
/// time. Elements are unique, except that a recent one is sometimes added again.
final class CollectionClients: Workload {
    /// The field or member that is only incremented.
    static let counter = "sum"
    static let types: [CollectionType] = [.hash, .set, .sortedSet, .list, .hyperLogLog]
    private static let clientCount = 4
    /// Removals and repeated adds pick among so many of a key's latest elements.
    private static let recentMax = 4

    private let cluster: Cluster
    private var random: SeededRandom
    private let keys: [CollectionKey]
    private var open = [UInt64?](repeating: nil, count: clientCount)
    /// By the index of the key.
    private var recent: [[String]]
    private var serial = 0

    init(_ cluster: Cluster) {
        self.cluster = cluster
        var random = SeededRandom(seed: cluster.options.seed &* 17)
        // Few keys, so that writes meet.
        let types = Self.types.shuffled(using: &random).prefix(2)
        keys =
            types.flatMap { type in [.lasting, .deleted].map { CollectionKey(type: type, use: $0) }
            }
            + [CollectionKey(type: .hash, use: .mixed)]
        recent = keys.map { _ in [] }
        self.random = random
    }

    func step(makesFaults: Bool) {
        for index in open.indices {
            if let number = open[index], cluster.clients.isAwaited(number, nowNs: cluster.timeNs) {
                continue
            }
            let node = cluster.node(
                for: .singleKeys, drawn: Int.random(in: 1...cluster.nodes.count, using: &random))
            guard random.oneIn(3), cluster.isServing(node) else { continue }
            let command = drawCommand(on: Int.random(in: keys.indices, using: &random))
            open[index] = cluster.submit(command, at: node)
        }
    }

    private func drawCommand(on index: Int) -> String {
        let (key, use) = (keys[index].name, keys[index].use)
        var type = keys[index].type
        if use != .lasting, random.oneIn(8) { return "DEL \(key)" }
        if use == .mixed {
            let ms = Int.random(in: 1...StringClients.lifeMsMax, using: &random)
            if random.oneIn(6) {
                return random.oneIn(4) ? "PERSIST \(key)" : "PEXPIRE \(key) \(ms)"
            }
            if random.oneIn(3) { type = random.oneIn(2) ? .set : .list }
        }
        serial += 1
        let old = recent[index].randomElement(using: &random)
        switch (Int.random(in: 0..<10, using: &random), old) {
        case (0, _): return Self.read(key, type)
        case (1...3, let old?) where type != .hyperLogLog: return remove(old, from: key, type)
        case (4, let old?) where type != .list: return add(old, to: key, type)
        case (5...6, _) where use == .lasting && (type == .hash || type == .sortedSet):
            // Sums of different increments are different, and exact as floating-point numbers.
            let amount = Int.random(in: 1...1 << 40, using: &random)
            return type == .hash
                ? "HINCRBY \(key) \(Self.counter) \(amount)"
                : "ZINCRBY \(key) \(amount) \(Self.counter)"
        default:
            recent[index] = recent[index].suffix(Self.recentMax - 1) + ["e\(serial)"]
            return add("e\(serial)", to: key, type)
        }
    }

    private static func read(_ key: String, _ type: CollectionType) -> String {
        switch type {
        case .hash: "HKEYS \(key)"
        case .set: "SMEMBERS \(key)"
        case .sortedSet: "ZRANGE \(key) 0 -1"
        case .list: "LRANGE \(key) 0 -1"
        case .hyperLogLog: "STRLEN \(key)"
        case .stream: fatalError("streams are not drawn")
        }
    }

    private func add(_ element: String, to key: String, _ type: CollectionType) -> String {
        switch type {
        case .hash: "HSET \(key) \(element) \(serial)"
        case .set: "SADD \(key) \(element)"
        case .sortedSet: "ZADD \(key) \(serial) \(element)"
        case .list: "\(random.oneIn(3) ? "LPUSH" : "RPUSH") \(key) \(element)"
        case .hyperLogLog: "PFADD \(key) \(element)"
        case .stream: fatalError("streams are not drawn")
        }
    }

    private func remove(_ element: String, from key: String, _ type: CollectionType)
        -> String
    {
        switch type {
        case .hash: "HDEL \(key) \(element)"
        case .set: "SREM \(key) \(element)"
        case .sortedSet: "ZREM \(key) \(element)"
        case .list, .hyperLogLog: random.oneIn(2) ? "LPOP \(key)" : "LREM \(key) 0 \(element)"
        case .stream: fatalError("streams are not drawn")
        }
    }
}
