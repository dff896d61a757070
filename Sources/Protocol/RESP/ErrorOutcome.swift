/// What became of a command that was answered with an error.
///
/// The raw values are on the wire: see `ErrorLine`. Never rename them.
public enum ErrorOutcome: String, Sendable, CaseIterable {
    /// The command changed nothing, and never will.
    case notDone = "not-done"
    /// The command took effect in full; only its reply is missing.
    case done
    /// The command took effect on some of its keys and not on the others.
    case partlyDone = "partly-done"
    /// The command may have taken effect, or may still do so.
    case unknown
}
