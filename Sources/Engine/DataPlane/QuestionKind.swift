/// Who has asked a peer something that is no client's request.
///
/// Answers find their way by the question's number: its lower half tells the kind, as an index that
/// no flight of a client's request has, and its upper half is the asker's.
enum QuestionKind: UInt32, Sendable {
    /// An admin, what is held of a key: `KeyInquiries`.
    case inquiry = 0xFFFF_FFFF
    /// `Rescues`, for what the disk has damaged.
    case rescue = 0xFFFF_FFFE
    /// `Exchanges`, how trees differ.
    case exchange = 0xFFFF_FFFD
    /// `Purges`, who is ready for one.
    case purge = 0xFFFF_FFFC
    /// `Freshness`, what was purged.
    case freshness = 0xFFFF_FFFB
    /// `Offers`, to take what the other has missed.
    case offer = 0xFFFF_FFFA
    /// `PastKeys`, what is held of a key by who has purged more.
    case past = 0xFFFF_FFF9
    /// `Seeds`, for the next records of a partition.
    case seed = 0xFFFF_FFF8

    /// The kind of the question that `id` names; nil where it names something else.
    init?(of id: UInt64) { self.init(rawValue: UInt32(truncatingIfNeeded: id)) }

    func id(_ serial: UInt32) -> UInt64 { UInt64(serial) << 32 | UInt64(rawValue) }
}
