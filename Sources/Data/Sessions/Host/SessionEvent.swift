public import MartletAccessControl
public import MartletCommands
public import MartletScriptInterface

/// What a session reports for the node's log and audit log.
public enum SessionEvent {
    case protocolError
    case spokeHTTP
    case spokePeerProtocol

    case closedIdle
    case closedPlaintext
    case closedDuringCut
    case closedUnread(bytes: Int)
    case closedSlowMonitor
    case closedSlowSubscriber
    /// A subscriber, whose node has missed messages.
    case closedAfterGap
    /// The rest of a streamed reply cannot be read.
    case closedInsideReply
    case evicted(bytes: Int)

    case notAtomic(reason: String)
    /// A write has failed after its client had disconnected.
    case orphanFailed(error: String)
    case scriptLogged(ScriptStep.LogLevel, String)

    /// `FLUSHDB` has ended, and has deleted all keys or some.
    case flushed(database: Int, isComplete: Bool)

    /// The arguments may contain secrets.
    case administered(CommandID, arguments: [[UInt8]])
    case administrationFailed(CommandID, code: String)
    case denied(Denial)
    case loginFailed(user: [UInt8], isThrottled: Bool)
}
