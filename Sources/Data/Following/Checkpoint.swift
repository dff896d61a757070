/// How much of a source has been applied. The cluster stores it together with the data.
///
/// On disk, as text:
///
///     generation phase offset part database sealed(0 or 1) nonce
public struct Checkpoint: Sendable, Equatable {
    /// On disk: never reuse a number.
    public enum Phase: Int, Sendable {
        /// The keys of the source's slots are being deleted.
        case clearing = 1
        case snapshot = 2
        case stream = 3
    }

    /// Where applying continues.
    public struct Position: Sendable, Equatable {
        public var phase: Phase
        /// The replication offset of the next command.
        public var offset: Int
        /// The items of the snapshot that are done, or the parts of the next command.
        public var part: Int
        /// The stream's selected database.
        public var database: UInt64

        public init(_ phase: Phase, offset: Int = 0, part: Int = 0, database: UInt64 = 0) {
            (self.phase, self.offset, self.part, self.database) = (phase, offset, part, database)
        }
    }

    /// Counts the source's full syncs. Offsets of different generations are not comparable.
    public var generation = 0
    public var position = Position(.clearing)
    /// Whether nothing more may be applied, because of a cut-over or a new slot map.
    public var isSealed = false
    /// Differs for each batch, since several batches can end at one position. Without it a delayed
    /// batch could run twice.
    public var nonce: UInt64 = 0

    /// That of a source of which nothing has been applied.
    public init() {}

    public init?(bytes: [UInt8]) {
        guard !bytes.isEmpty else { return }
        let words = String(decoding: bytes, as: UTF8.self).split(separator: " ")
        let numbers = words.dropLast().compactMap { Int($0) }.filter { $0 >= 0 }
        guard words.count == 7, numbers.count == 6, let phase = Phase(rawValue: numbers[1]),
            let nonce = UInt64(words[6])
        else { return nil }
        (generation, isSealed, self.nonce) = (numbers[0], numbers[5] != 0, nonce)
        position = Position(
            phase, offset: numbers[2], part: numbers[3], database: UInt64(numbers[4]))
    }

    public var bytes: [UInt8] {
        guard self != Checkpoint() else { return [] }
        let place = "\(position.phase.rawValue) \(position.offset) \(position.part)"
        return Array(
            "\(generation) \(place) \(position.database) \(isSealed ? 1 : 0) \(nonce)".utf8)
    }

    /// Whether all that the source wrote up to this offset has been applied.
    public func covers(_ offset: Int, of generation: Int) -> Bool {
        self.generation == generation && position.phase == .stream && position.offset >= offset
    }
}
