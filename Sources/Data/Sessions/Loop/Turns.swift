/// How much of a client's commands is begun before others have their turn.
///
/// A pass of the loop reads whatever has come, from everybody. What thousands of pipelines bring
/// together may take seconds, and whoever comes in them waits until it is over. So once a pass has
/// taken enough, a client that has sent much is let in with very few commands more, and the rest
/// waits for later passes, in which one goes on after the other; who wants little has it at once.
/// The same holds while another shard's loop has as many commands before it as it carries out in
/// that time.
///
/// What commands on one key do is counted where the key is: see `HeavyWork`. Confined to its loop.
final class Turns {
    /// Commands that all clients together begin in a pass before it is enough: some 5 ms.
    private static let commandsOfPass = 2048
    private static let nsOfPass: UInt64 = 5_000_000
    /// After so many the clock is looked at.
    private static let commandsOfLook = 128
    /// What others take is counted in commands.
    private static let nsOfOne: UInt64 = 2500
    private static let inputBytesOfOne = 4 << 10

    /// What takes so long is no small command, however few bytes it has.
    static let longNs: UInt64 = 100_000

    /// Words of a command that is more than one small one.
    static let longWordCount = 16

    private static let commandsAtOnce = 64
    private static let commandsWhenFull = 2
    /// Input that is little, and is not left over: a hundred small commands.
    private static let littleBytes = 8 << 10
    /// What is read at once from each client while a pass is full.
    static let readBytesWhenFull = 2 << 10
    /// Reads that are large enough for a look at the clock.
    private static let readBytesOfLook = 16 << 10

    private var begun = 0
    /// How many there will be at the next look at the clock.
    private var looksAt = Turns.commandsOfLook
    /// When those that had waited began to go on, after the pass itself.
    private var resumedNs: UInt64 = 0
    private(set) var isFull = false
    /// The shard whose loop has so much before it.
    private(set) var shardBehind: Int?
    private let readNs: () -> UInt64

    /// - Parameter readNs: reads the monotonic clock.
    init(readNs: @escaping () -> UInt64) { self.readNs = readNs }

    /// How many commands a client may begin before it asks again.
    ///
    /// - Parameter left: bytes that it has sent and that were not looked at.
    func commandsAtOnce(left: Int) -> Int {
        isFull && left > Self.littleBytes ? Self.commandsWhenFull : Self.commandsAtOnce
    }

    /// Whether a client is to leave the rest for another pass.
    func isOver(left: Int) -> Bool { isFull && left > Self.littleBytes }

    /// Takes note of a client's commands.
    ///
    /// - Parameter passNs: when the pass has begun; without it they only count.
    func note(_ count: Int, passNs: UInt64 = .max) {
        begun += count
        isFull = isFull || begun > Self.commandsOfPass
        guard begun >= looksAt, !isFull, passNs < .max else { return }
        looksAt = begun + Self.commandsOfLook
        isFull = readNs() > max(passNs, resumedNs) + Self.nsOfPass
    }

    /// Those that have waited for another pass are about to go on.
    func resume() { resumedNs = readNs() }

    /// The same of a command that has taken so long by itself.
    func note(ns: UInt64) { note(Int(ns / Self.nsOfOne)) }

    /// The same of input, which has to be taken in before anybody knows what it is.
    func note(inputBytes: Int, passNs: UInt64 = .max) {
        if inputBytes >= Self.readBytesOfLook { looksAt = min(looksAt, begun) }
        note(inputBytes / Self.inputBytesOfOne, passNs: passNs)
    }

    /// A command was sent to another shard, and so many wait there.
    func note(waiting count: Int, at shard: Int) {
        guard count > Self.commandsOfPass else { return }
        shardBehind = shard
        isFull = true
    }

    /// - Parameter waiting: how many commands wait at a shard.
    func endPass(_ waiting: (_ shard: Int) -> Int) {
        if let shard = shardBehind, waiting(shard) <= Self.commandsOfPass { shardBehind = nil }
        isFull = shardBehind != nil
        begun = 0
        looksAt = Self.commandsOfLook
    }
}
