/// The keys that a source's keyspace notifications have named since they were last copied.
public struct ChangedKeys: Sendable {
    /// A server may send either kind, or both.
    public static let patterns = ["__keyevent@*__:*", "__keyspace@*__:*"]

    private static let keyOverhead = 64
    private static let prefixSize = "__keyevent@".utf8.count

    private let sizeMax: Int
    private var keys: Set<SourceKey> = []
    private var size = 0
    /// Whether changes may be missing, so that all keys have to be compared.
    private var hasGap = false

    /// - Parameter sizeMax: of the names. More of them are dropped, which leaves a gap.
    public init(sizeMax: Int = 32 << 20) { self.sizeMax = sizeMax }

    public var count: Int { keys.count }

    /// The key that a message is about; nil if it is not a notification.
    public static func key(channel: [UInt8], message: [UInt8]) -> SourceKey? {
        let isEvent = channel.starts(with: "__keyevent@".utf8)
        guard isEvent || channel.starts(with: "__keyspace@".utf8) else { return nil }
        let digits = channel.dropFirst(prefixSize).prefix { $0 != UInt8(ascii: "_") }
        let rest = channel[digits.endIndex...]
        guard rest.starts(with: "__:".utf8),
            let database = UInt64(String(decoding: digits, as: UTF8.self))
        else { return nil }
        return SourceKey(isEvent ? message : Array(rest.dropFirst(3)), in: database)
    }

    public mutating func insert(_ key: SourceKey) {
        guard !keys.contains(key) else { return }
        let cost = key.name.count + Self.keyOverhead
        guard size + cost <= sizeMax else { return noteGap() }
        keys.insert(key)
        size += cost
    }

    public mutating func noteGap() { hasGap = true }

    /// Call before the keys are read, so that a later change names them again.
    public mutating func takeKeys() -> [SourceKey] {
        defer { (keys, size) = ([], 0) }
        return keys.sorted()
    }

    /// Call before the comparison begins.
    public mutating func takeGap() -> Bool {
        defer { hasGap = false }
        return hasGap
    }
}
