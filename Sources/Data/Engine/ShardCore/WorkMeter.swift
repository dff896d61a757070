internal import MartletCommands

/// In bytes.
package struct HeavyWorkBounds: Sendable {
    /// Smaller values are not metered: a thousand of them fit in one pass.
    package var sizeMin = 4 << 10
    /// Less work is never postponed for its own size.
    package var workMin = 64 << 10
    /// The budget of a pass; about 5 ms.
    package var passMax = 16 << 20
    /// Under pressure, work of this size (about 1 ms) runs last.
    package var lastMin = 4 << 20
    /// The minimum charge of a postponed command, which bounds how many resume in a pass.
    package var leastOfOne = 32 << 10

    package init() {}
}

/// What commands on large values have cost in this pass, and what the disk can take.
struct WorkMeter: Sendable {
    private static let waryNs: UInt64 = 100_000_000

    let bounds: HeavyWorkBounds
    /// Bytes processed in this pass.
    private(set) var spent = 0
    /// Whether a pass has recently used up its budget.
    private(set) var isWary = false
    private var warySinceNs: UInt64 = 0
    /// Writes of this much work wait while the disk has a backlog. Otherwise large values would
    /// pile up and delay every small one.
    private(set) var writeMax = Int.max

    init(_ bounds: HeavyWorkBounds) { self.bounds = bounds }

    var isSpent: Bool { spent >= bounds.passMax }
    var isDiskBehind: Bool { writeMax < .max }
    /// Whether a command may have to wait. Checked first for each command.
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

    /// Stays wary while commands are postponed.
    mutating func noteWaiting(nowNs: UInt64) { warySinceNs = nowNs }

    mutating func tick(nowNs: UInt64) {
        guard isWary else { return }
        if warySinceNs == 0 { warySinceNs = nowNs }
        isWary = nowNs < warySinceNs + Self.waryNs
    }

    /// - Parameter bytes: values of this size must wait; .max if none must.
    /// - Returns: whether more may be stored than before.
    mutating func noteDisk(storingMax bytes: Int) -> Bool {
        let before = writeMax
        let (work, isAny) = bytes.multipliedReportingOverflow(by: Operation.storingCost)
        writeMax = isAny ? .max : max(work, bounds.workMin)
        return writeMax > before
    }
}
