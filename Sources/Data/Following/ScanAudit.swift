/// Decides whether a server's `SCAN` leaves out keys that its `DBSIZE` counts.
///
/// A scan may miss the keys that are created or deleted meanwhile, so one shortfall proves nothing.
/// It does if it recurs, and writes cannot explain it.
public struct ScanAudit: Sendable {
    public enum Verdict: Sendable, Equatable { case passed, scanAgain, failed }

    private static let scansMax = 4

    private let isQuiet: Bool
    private var shortfalls: [Int] = []
    /// Whether each scan has found less than half of the keys.
    private var isGross = true
    private var isSteady = true

    /// - Parameter isQuiet: whether the server's writers have stopped.
    public init(isQuiet: Bool) { self.isQuiet = isQuiet }

    /// Takes note of a whole scan, and of the database's size before and after it.
    public mutating func note(found: Int, before: Int, after: Int) -> Verdict {
        let shortfall = min(before, after) - found
        shortfalls.append(shortfall)
        isGross = isGross && shortfall > found
        isSteady = isSteady && before == after && shortfall == shortfalls[0]
        guard shortfall > 0, isQuiet || isGross || isSteady else { return .passed }
        return shortfalls.count < Self.scansMax ? .scanAgain : .failed
    }
}
