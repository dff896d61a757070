/// The cursor of `HSCAN`, `SSCAN` and `ZSCAN`: the upper 32 bits of the next element's hash.
///
/// It is exact in a double, and in the 14 digits that Lua's `tostring` prints. Elements that share
/// a cursor are returned in one page.
///
/// Release 0.2.0 uses the whole hash. It takes a short cursor for a hash near 0 and starts again,
/// which repeats elements but skips none. A scan that has received a whole hash continues with
/// whole hashes, so it starts again at most once. The forms differ by magnitude: a page would have
/// to end among the hashes below 2^32 to confuse them.
struct ElementCursor {
    private static let droppedBits: UInt64 = 32

    /// The lowest hash of the page.
    let firstHash: UInt64
    private let isWholeHash: Bool

    init(_ number: UInt64) {
        isWholeHash = number > .max >> Self.droppedBits
        firstHash = isWholeHash ? number : number << Self.droppedBits
    }

    /// The highest hash that has the same cursor as `hash`.
    static func lastHash(sharingCursorWith hash: UInt64) -> UInt64 { hash | (1 << droppedBits - 1) }

    /// The number that continues this scan at `hash`.
    func next(at hash: UInt64) -> UInt64 {
        let upper = hash >> Self.droppedBits
        return isWholeHash ? upper << Self.droppedBits : upper
    }
}
