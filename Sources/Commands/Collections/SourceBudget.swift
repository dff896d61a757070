/// Bounds the work and memory of a command that combines collections, however many it names.
///
/// Sizes are counted as in `Value.storedSize`. A source that is named twice counts twice.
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

    /// Fails before anything is read if `count` elements are too many even when they are empty.
    static func check(elements count: Int) throws(CommandFailure) {
        guard count <= bytesMax / elementOverhead else { throw exceeded }
    }

    mutating func spend(bytes size: Int) throws(CommandFailure) {
        bytes += size
        guard bytes <= Self.bytesMax else { throw Self.exceeded }
    }
}
