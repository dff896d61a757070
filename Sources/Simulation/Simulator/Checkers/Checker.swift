/// One rule that must hold in every run, whatever goes wrong.
///
/// A checker only looks. It counts how often it saw what its rule is about: a rule that was never
/// put to the test has not been kept.
protocol Checker: AnyObject {
    var rule: Rule { get }
    /// How often the rule could have been broken.
    var cases: Int { get }

    func observe(_ observation: Observation, in scene: Scene)
}

extension Checker {
    /// In the summary, and beside what it finds.
    var name: String { rule.rawValue }
}

/// A broken rule.
public struct Finding: Sendable, Equatable {
    /// The checker's name.
    public var checker: String
    public var text: String
    /// When it was found, in virtual time since the beginning.
    public var timeMs: UInt64
}
