/// Bounds the work and memory of a command that combines collections, however many it names.
///
/// Sizes are counted as in `Value.storedSize`. A sorted set that is named twice counts twice,
/// since it is added twice.
struct SourceBudget: Sendable {
    private static let bytesMax = 512 << 20
    private static let elementOverhead = 128
    private static let exceeded = CommandFailure(
        "ERR the source keys exceed maximum allowed size (\(bytesMax) bytes together, and each "
            + "element counts its length plus \(elementOverhead)): combine fewer keys at once")

    /// Limits of one step, which takes at least one key.
    static let keysAtOnceMax = 64
    static let elementsAtOnceMax = 8192

    private var bytes = 0
    /// How often each key is named. Looked up and never iterated.
    private let counts: [[UInt8]: Int]

    /// - Parameter keys: the sources, if repeating one cannot end the command early.
    init(keys: [[UInt8]]) { counts = Dictionary(keys.map { ($0, 1) }, uniquingKeysWith: +) }

    /// Fails before anything is read if `count` elements are too many even when they are empty.
    static func check(elements count: Int) throws(CommandFailure) {
        guard count <= bytesMax / elementOverhead else { throw exceeded }
    }

    /// Fails at a source's first read if its repetitions would exceed the budget.
    mutating func spend(bytes size: Int, on key: [UInt8]) throws(CommandFailure) {
        guard size * counts[key, default: 1] <= Self.bytesMax else { throw Self.exceeded }
        try spend(bytes: size)
    }

    mutating func spend(bytes size: Int) throws(CommandFailure) {
        bytes += size
        guard bytes <= Self.bytesMax else { throw Self.exceeded }
    }
}
