internal import MartletCRocksDBEvents

/// Lets other threads run during a long loop on a worker: see yield.h.
public struct CPUYield {
    /// So many bytes can be copied or hashed between two yields.
    public static let pieceSize = 64 << 10
    /// Steps between two readings of the clock.
    private static let stride = 16

    private var stepsLeft = stride

    public init() {}

    /// Call once per record, without holding a lock.
    public mutating func step() {
        stepsLeft -= 1
        guard stepsLeft == 0 else { return }
        stepsLeft = Self.stride
        martlet_yield()
    }

    /// Call after each piece of a large buffer. Only a background thread yields.
    public static func afterPiece() { martlet_yield_in_background() }
}
