/// How much of what was acknowledged some checker has held against its rule, and how often each
/// checker has looked away, and why.
struct CheckerCoverage {
    /// The numbers of the requests that were judged. Looked up and never iterated.
    private var judged: Set<UInt64> = []
    /// Those that a model of all commands on their key has held to all that their mode promises.
    private var fullyChecked: Set<UInt64> = []
    /// By what they were judged; a request may count under several.
    private(set) var judgements = Tally()
    private(set) var excuses = Tally()

    mutating func noteJudged(_ number: UInt64, by rule: String) {
        judged.insert(number)
        judgements.add(rule)
    }

    mutating func noteExcuse(_ excuse: Excuse, _ rule: Rule, count: Int) {
        if count > 0 { excuses.add("\(rule.rawValue): \(excuse.rawValue)", count) }
    }

    mutating func noteFullCheck(_ number: UInt64) { fullyChecked.insert(number) }

    func hasFullCheck(_ number: UInt64) -> Bool { fullyChecked.contains(number) }
    func isJudged(_ number: UInt64) -> Bool { judged.contains(number) }
}
