internal import MartletRESP

extension ClientError {
    /// Judges the error line `text`.
    ///
    /// - Parameter isRead: the command changes nothing, whatever becomes of it.
    init(node text: String, isRead: Bool) {
        let line = ErrorLine(text)
        let code = Code(rawValue: line.code)
        var outcome: Outcome = isRead || line.saysNothingWasDone ? .notDone : .unknown
        if !isRead, text.hasPrefix(Self.replyDropped) { outcome = .done }
        self.init(
            code, line.message, outcome,
            isRetryable: outcome == .notDone && Self.transientCodes.contains(code))
    }

    /// How a node answers a command of a transaction whose reply was too large to keep.
    static let replyDropped = "ERR done, but"

    /// What passes by itself, or is not so at another node.
    private static let transientCodes: [Code] = [
        .noQuorum, .overloaded, .clock, .diskFull, .tryAgain, .clusterDown,
    ]

    /// Whether the node asks to be left alone for a moment: that goes for others, too.
    var asksForPause: Bool { code == .overloaded || code == .tryAgain || code == .underWay }
}
