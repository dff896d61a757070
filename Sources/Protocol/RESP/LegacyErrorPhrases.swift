/// The outcomes of errors from release fe9185f, which have no token, judged by their wording.
///
/// Such errors come from nodes that are not upgraded yet and from the idempotency receipts that
/// they stored. No other code may infer an outcome from a message.
enum LegacyErrorPhrases {
    /// Clients of that release take an `OVERLOADED` or `DISKFULL` for "not done", and repeat the
    /// command, unless the line ends with this.
    static let lateSuffix = ": the answer could not be stored in time"

    private static let refusals = [
        " can be reached", "no primary of the key answered",
        "members are changing; writes are held", "the cluster's topology is changing",
    ]

    /// A node of that release puts these words before the error of a part of the command, whose
    /// token then does not speak for the whole. Nil for other messages.
    static func outcome(ofWrapper message: Substring) -> ErrorOutcome? {
        if message.hasPrefix("the command was carried out in part") { return .partlyDone }
        return message.hasPrefix("the token could not be claimed") ? .notDone : nil
    }

    /// Nil where the wording adds nothing to the code.
    static func outcome(code: String, message: Substring) -> ErrorOutcome? {
        if let outcome = outcome(ofWrapper: message) { return outcome }
        switch code {
        case "OVERLOADED", "DISKFULL", "CLOCK":
            return message.hasSuffix(lateSuffix) ? .unknown : .notDone
        case "NOQUORUM", "TRYAGAIN", "CLUSTERDOWN":
            return refusals.contains { message.contains($0) } ? .notDone : nil
        case "ERR":
            if message.hasPrefix("done, but the replies") { return .done }
            let mayHaveFlushed =
                message.hasPrefix("flushed, but") || message.hasSuffix("it may flush later")
                || message.hasSuffix("change may still be made")
            return mayHaveFlushed ? .unknown : nil
        default: return nil
        }
    }
}
