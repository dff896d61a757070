/// Why a node does not start: one line for the operator, that says what is in the way and where.
public struct StartFailure: Error, CustomStringConvertible {
    public let description: String
    /// Nothing is wrong: the node was asked to stop.
    private(set) var isInterruption = false
    /// Another start with the same settings would fail too.
    let isInSettings: Bool

    init(_ description: String, isInSettings: Bool = false) {
        (self.description, self.isInSettings) = (description, isInSettings)
    }

    static var interruption: StartFailure {
        var failure = StartFailure("the node was asked to stop")
        failure.isInterruption = true
        return failure
    }
}
