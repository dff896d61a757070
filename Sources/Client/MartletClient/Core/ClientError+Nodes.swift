internal import MartletRESP

extension ClientError {
    /// Judges the error line `text`.
    ///
    /// - Parameter isRead: the command changes nothing, whatever becomes of it.
    init(node text: String, isRead: Bool) {
        let line = ErrorLine(text)
        let code = Code(rawValue: line.code)
        switch isRead ? .notDone : line.outcome {
        case .notDone:
            self.init(code, line.message, .notDone, isRetryable: Self.transientCodes.contains(code))
        case .done: self.init(code, line.message, .done)
        case .partlyDone: self = .partlyDone(code, line.message)
        case .unknown: self.init(code, line.message, .unknown)
        }
    }

    /// What passes by itself, or is not so at another node.
    private static let transientCodes: [Code] = [
        .noQuorum, .overloaded, .clock, .diskFull, .tryAgain, .clusterDown,
    ]

    /// Whether the node asks to be left alone for a moment: that goes for others, too.
    var asksForPause: Bool { code == .overloaded || code == .tryAgain || code == .underWay }
}
