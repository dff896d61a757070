/// The positive increments of one counter, and the values that they allow it to have.
struct CounterLedger: CustomStringConvertible {
    /// With more unknown increments than this, any sum within their range passes.
    private static let unknownMax = 16

    private var sure = 0
    private var unknown: [Int] = []

    var isEmpty: Bool { sure == 0 && unknown.isEmpty }
    var isExact: Bool { unknown.count <= Self.unknownMax }
    var description: String { "\(sure) acknowledged, \(unknown) unknown" }

    /// - Parameter index: of the amount among the command's arguments.
    mutating func note(
        _ operation: History.Operation, amountAt index: Int, for checker: any Checker,
        _ scene: Scene
    ) {
        guard !operation.isRefused else { return }
        let amount = Int(String(decoding: operation.words[index], as: UTF8.self)) ?? 0
        switch scene.flushes.fate(of: operation) {
        case .kept where operation.isAcknowledged:
            guard !scene.excuses(checker, .copiesLost, if: scene.hasLostQuorum(of: operation))
            else { return unknown.append(amount) }
            sure += amount
            scene.shares.noteJudged(operation.number, by: checker.name)
        case .flushed where operation.isAcknowledged: break
        default: unknown.append(amount)
        }
    }

    /// Whether the sure increments and some of the unknown ones add up to `sum`.
    func mayAddUp(to sum: Int) -> Bool {
        let rest = sum - sure
        if rest == 0 { return true }
        guard rest > 0, rest <= unknown.reduce(0, +) else { return false }
        guard isExact else { return true }
        var sums: Set = [0]
        for amount in unknown { sums.formUnion(sums.map { $0 + amount }) }
        return sums.contains(rest)
    }
}
