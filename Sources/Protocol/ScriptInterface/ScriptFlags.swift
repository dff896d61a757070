/// What a script's shebang or a function's registration declares. The caller enforces it.
public struct ScriptFlags: OptionSet, Sendable {
    public let rawValue: UInt8

    public init(rawValue: UInt8) { self.rawValue = rawValue }

    // Sources/C/CLua/library.c uses the same bits.
    public static let noWrites = ScriptFlags(rawValue: 1 << 0)
    public static let allowOOM = ScriptFlags(rawValue: 1 << 1)
    public static let allowStale = ScriptFlags(rawValue: 1 << 2)
    public static let noCluster = ScriptFlags(rawValue: 1 << 3)
    public static let allowCrossSlotKeys = ScriptFlags(rawValue: 1 << 4)

    private static let namesByBit = [
        "no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys",
    ]

    public init?(name: Substring) {
        guard let bit = Self.namesByBit.firstIndex(of: String(name)) else { return nil }
        self.init(rawValue: 1 << bit)
    }

    /// As `FUNCTION LIST` shows them.
    public var names: [String] {
        Self.namesByBit.enumerated().filter { rawValue & (1 << $0.offset) != 0 }.map(\.element)
    }
}
