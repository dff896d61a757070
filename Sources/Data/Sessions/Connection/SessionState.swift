internal import MartletCommands
internal import MartletRESP

/// Where a connection is in its life, and what its next command waits for.
///
///     ready ⇄ deferred | awaitingReplies | paused
///       any of these → closing → aborted → closed       (closing and aborted may be skipped)
///
/// A session holds at most one command that has not started, as the payload of a waiting state, and
/// drops it when it begins to close. A blocking pop has started: see `ClientSession.blocked`.
/// Payloads are boxed so that the state, which every command tests, is a word.
enum SessionState {
    /// The next command comes from the parser.
    case ready
    /// A command stays in the parser: until a later pass of the loop if it has many arguments, or
    /// until the transactions before it have ended.
    case deferred
    /// A command that runs alone waits until all earlier ones are answered.
    indirect case awaitingReplies(CommandID, arguments: [[UInt8]])
    /// A command waits for the end of `CLIENT PAUSE`.
    indirect case paused(PausedCommand)
    /// No more commands start. Those in flight are answered for as long as the stream is open.
    case closing(CloseReason)
    /// The session has closed the stream and dropped its buffers and pending replies.
    case aborted
    /// The stream has reported its end, and the session has left its table.
    case closed

    struct PausedCommand {
        let invocation: Invocation
        let id: CommandID
        /// Permissions are checked again when the pause ends.
        let arguments: ArgumentList
    }

    enum CloseReason {
        case normal
        /// The client may still be sending. Its input is discarded until it has read the error.
        case protocolError
        /// The same until it has read the last reply, however much it sends.
        case draining
    }

    enum Event {
        case commandDeferred
        case commandHeld(CommandID, arguments: [[UInt8]])
        case commandPaused(PausedCommand)
        /// The waiting command starts.
        case resumed
        case closeRequested(CloseReason)
        case aborted
        case streamClosed
    }

    /// The state that follows `event`; nil if the event cannot happen in this state.
    func next(after event: Event) -> SessionState? {
        switch event {
        case .commandDeferred: isReady ? .deferred : nil
        case .commandHeld(let id, let arguments):
            isReady ? .awaitingReplies(id, arguments: arguments) : nil
        case .commandPaused(let command): isReady ? .paused(command) : nil
        case .resumed: isOpen && !isReady ? .ready : nil
        // Several causes may close one connection. The first decides how.
        case .closeRequested(let reason): isOpen ? .closing(reason) : self
        case .aborted: isClosed ? nil : .aborted
        case .streamClosed: isClosed ? nil : .closed
        }
    }

    /// Whether the session still starts commands, now or after a wait.
    var isOpen: Bool {
        switch self {
        case .ready, .deferred, .awaitingReplies, .paused: true
        case .closing, .aborted, .closed: false
        }
    }

    /// Whether replies are no longer collected.
    var isGone: Bool {
        switch self {
        case .ready, .deferred, .awaitingReplies, .paused, .closing: false
        case .aborted, .closed: true
        }
    }

    var isReady: Bool { if case .ready = self { true } else { false } }
    var isDeferred: Bool { if case .deferred = self { true } else { false } }
    var isAwaitingReplies: Bool { if case .awaitingReplies = self { true } else { false } }
    var isPaused: Bool { if case .paused = self { true } else { false } }
    var isClosed: Bool { if case .closed = self { true } else { false } }
}

/// Which commands a connection accepts, and what is pushed to it unasked.
///
/// A mode lasts across commands, whatever `SessionState` they pass through. Every mode but `normal`
/// sends commands through `ClientSession.screen` and is exempt from the idle timeout, as a session
/// with subscriptions is.
enum SessionMode {
    case normal
    /// `MONITOR` waits until every loop publishes its commands.
    case startingMonitor
    case monitor
}
