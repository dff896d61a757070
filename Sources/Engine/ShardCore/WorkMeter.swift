internal import MartletCommands

/// In bytes.
package struct HeavyWorkBounds: Sendable {
    /// Smaller values are not counted: a thousand of them are less than one pass may do.
    package var sizeMin = 4 << 10
    /// What is less never waits for its own sake.
    package var workMin = 64 << 10
    /// What a pass goes through before the rest waits; some 5 ms.
    package var passMax = 16 << 20
    /// What takes so long that it comes after whatever else there is to do, once there is much of
    /// it; some 1 ms.
    package var lastMin = 4 << 20
    /// What any command counts for that has waited: so many of them go on in a pass.
    package var leastOfOne = 32 << 10

    package init() {}
}

/// What commands on large values have cost in this pass, and what the disk can take.
struct WorkMeter: Sendable {
    private static let waryNs: UInt64 = 100_000_000

    let bounds: HeavyWorkBounds
    /// Bytes gone through in this pass.
    private(set) var spent = 0
    /// Whether a pass has done its part a short while ago.
    private(set) var isWary = false
    private var warySinceNs: UInt64 = 0
    /// Work from which writes wait, because the disk has yet to take what was stored before: large
    /// values would pile up on the way to it, and every small one behind them.
    private(set) var writeMax = Int.max

    init(_ bounds: HeavyWorkBounds) { self.bounds = bounds }

    /// Whether this pass has done its part.
    var isSpent: Bool { spent >= bounds.passMax }
    var isDiskBehind: Bool { writeMax < .max }
    /// Whether anybody may have to wait: asked before all else, for each command.
    var isPressed: Bool { isSpent || isWary || isDiskBehind }

    mutating func beginPass() { spent = 0 }

    /// A record of this size was encoded and added to the batch.
    mutating func noteStored(bytes: Int) {
        if bytes >= bounds.sizeMin { spend(Operation.storingCost * bytes) }
    }

    mutating func spend(_ bytes: Int) {
        spent += bytes
        guard isSpent, !isWary else { return }
        isWary = true
        warySinceNs = 0
    }

    /// Something waits for its turn: this is not over.
    mutating func noteWaiting(nowNs: UInt64) { warySinceNs = nowNs }

    mutating func tick(nowNs: UInt64) {
        guard isWary else { return }
        if warySinceNs == 0 { warySinceNs = nowNs }
        isWary = nowNs < warySinceNs + Self.waryNs
    }

    /// - Parameter bytes: the size of a value that is not to be stored now; .max: any is.
    /// - Returns: whether more may be stored than before.
    mutating func noteDisk(storingMax bytes: Int) -> Bool {
        let before = writeMax
        let (work, isAny) = bytes.multipliedReportingOverflow(by: Operation.storingCost)
        writeMax = isAny ? .max : max(work, bounds.workMin)
        return writeMax > before
    }
}
