/// The settings of one run.
///
/// The client's protocol version is not among them: a script's result is a `Reply`, which
/// `ReplyEncoder` spells in either version as Redis does.
public struct ScriptOptions: Sendable {
    /// Runs with the same seed get the same numbers from `math.random`.
    public var seed: UInt64
    /// How much the run may add to its heap. That includes garbage, which can be as large as the
    /// live data, and one copy of the result or of a command's arguments.
    public var memoryBytesMax: Int
    /// The limit on the result: the bytes of its strings, and nine bytes for each value. The
    /// number of values is limited too, since a table can hold one string or table many times.
    public var replyBytesMax: Int

    public init(seed: UInt64 = 0, memoryBytesMax: Int = 128 << 20, replyBytesMax: Int = 32 << 20) {
        self.seed = seed
        self.memoryBytesMax = memoryBytesMax
        self.replyBytesMax = replyBytesMax
    }
}
