/// Which background job has sent a request to a peer.
///
/// The lower half of the request's ID is the kind, a value that no client request uses. The upper
/// half belongs to the job. These values are on the wire.
enum BackgroundRequestKind: UInt32, Sendable {
    /// Explaining a key to an admin.
    case inquiry = 0xFFFF_FFFF
    /// Fetching a corrupt record.
    case rescue = 0xFFFF_FFFE
    /// Comparing Merkle trees.
    case exchange = 0xFFFF_FFFD
    /// Tombstone GC.
    case purge = 0xFFFF_FFFC
    /// Asking for a purge watermark.
    case watermark = 0xFFFF_FFFB
    /// Sending keys that the other replica lacks.
    case push = 0xFFFF_FFFA
    /// Fetching a key from a replica that has purged more.
    case past = 0xFFFF_FFF9
    /// Streaming a partition.
    case stream = 0xFFFF_FFF8
    /// Fetching the cells of a large collection.
    case cells = 0xFFFF_FFF7
    /// Confirming an expiry, by a check that has the expiry time for its digest. An earlier release
    /// serves it as a client's read, and returns its copy.
    case expiry = 0xFFFF_FFF6
    /// Fetching a value that this replica has expired too early.
    case droppedValue = 0xFFFF_FFF5
    /// Loading a key that the expiry index names. It never leaves the node.
    case sweep = 0xFFFF_FFF4
    /// Comparing a hash with other regions. An earlier release serves it as a client's read.
    case sweepCheck = 0xFFFF_FFF3

    /// Nil if `id` is not a background request's.
    init?(of id: UInt64) { self.init(rawValue: UInt32(truncatingIfNeeded: id)) }

    func id(_ serial: UInt32) -> UInt64 { UInt64(serial) << 32 | UInt64(rawValue) }
}
