internal import MartletEssentials

/// The clients of a `Feature` whose calls follow a sequence.
protocol Routine: AnyObject {
    var isBusy: Bool { get }

    func step(
        nowNs: UInt64, _ random: inout SeededRandom, addGroup: (inout SeededRandom) -> KeyGroup)
    /// Called after the faults have ended, until it is no longer busy.
    func finish(_ random: inout SeededRandom)
    /// Called once the replicas are equal, until it returns true.
    func isServed(_ random: inout SeededRandom) -> Bool
    /// Called last, for rules that need more than the calls of one group.
    func check(with checker: inout GroupChecker)
}

extension Routine {
    func finish(_ random: inout SeededRandom) {}
    func isServed(_ random: inout SeededRandom) -> Bool { true }
    func check(with checker: inout GroupChecker) {}
}
