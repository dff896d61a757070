internal import RESP

extension ClientError {
    /// Judges the error line `text`.
    ///
    /// - Parameter isRead: the command changes nothing, whatever becomes of it.
    init(node text: String, isRead: Bool) {
        let line = ErrorLine(text)
        let code = Code(rawValue: line.code)
        let outcome: Outcome = isRead || line.saysNothingWasDone ? .notDone : .unknown
        self.init(
            code, line.message, outcome,
            isRetryable: outcome == .notDone && Self.transientCodes.contains(code))
    }

    /// What passes by itself, or is not so at another node.
    private static let transientCodes: [Code] = [
        .noQuorum, .overloaded, .clock, .diskFull, .tryAgain, .clusterDown,
    ]

    /// Whether the node asks to be left alone for a moment: that goes for others, too.
    var asksForPause: Bool { code == .overloaded || code == .tryAgain || code == .underWay }
}
