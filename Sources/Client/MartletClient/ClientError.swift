/// Why a command has no answer, and what is known of it: the one error of this library.
///
/// What to do about it follows from `outcome`. Where that is `.notDone`, sending the command again
/// can do no harm; where it is `.unknown`, an `INCR` that is sent again may count twice.
public struct ClientError: Error, Hashable {
    /// What became of the command.
    public enum Outcome: Sendable, Hashable {
        /// It has changed nothing, and will not.
        case notDone
        /// It was carried out; only its answer is not what was asked for.
        case done
        /// It may have been carried out, or may be yet; or it was in part: see
        /// ``ClientError/isPartlyDone``.
        case unknown
    }

    /// The first word of what a node says, such as `NOQUORUM`; in lower case what this library
    /// says.
    public struct Code: RawRepresentable, Sendable, Hashable {
        public let rawValue: String

        public init(rawValue: String) { self.rawValue = rawValue }
    }

    public let code: Code
    /// For people: what happened, and where.
    public let message: String
    public let outcome: Outcome
    /// Whether the command is known to have taken effect on some of its keys and not on the others.
    /// `outcome` is `.unknown` then, since nobody says on which.
    public private(set) var isPartlyDone = false
    /// Whether it is worth while, and safe, to send the command again after a pause.
    ///
    /// The client has done so already, as far as the time allowed.
    public let isRetryable: Bool

    public init(_ code: Code, _ message: String, _ outcome: Outcome, isRetryable: Bool = false) {
        self.code = code
        self.message = message
        self.outcome = outcome
        self.isRetryable = isRetryable
    }

    /// An error of a command that took effect in part.
    public static func partlyDone(_ code: Code, _ message: String) -> ClientError {
        var error = ClientError(code, message, .unknown)
        error.isPartlyDone = true
        return error
    }
}

extension ClientError: CustomStringConvertible {
    public var description: String { "\(code.rawValue) \(message)" }

    /// The description and the outcome. For a value of type `any Error`, Foundation returns this
    /// text only in programs that link `MartletClientFoundation`.
    public var localizedDescription: String {
        switch outcome {
        case .notDone: "\(description) (nothing was changed)"
        case .done: "\(description) (the command was executed)"
        case .unknown where isPartlyDone: "\(description) (the command was executed in part)"
        case .unknown: "\(description) (the command may have been executed)"
        }
    }
}

extension ClientError.Code {
    // MARK: Said by nodes

    /// Too few replicas could be reached, or have answered.
    public static let noQuorum = Self(rawValue: "NOQUORUM")
    /// The node has too much to do.
    public static let overloaded = Self(rawValue: "OVERLOADED")
    /// The node's clock is wrong, so it coordinates nothing.
    public static let clock = Self(rawValue: "CLOCK")
    /// The node's disk is nearly full: reads and deletes go on.
    public static let diskFull = Self(rawValue: "DISKFULL")
    /// Members are changing, or keys were flushed meanwhile.
    public static let tryAgain = Self(rawValue: "TRYAGAIN")
    /// The node is shutting down, or must not serve.
    public static let clusterDown = Self(rawValue: "CLUSTERDOWN")
    /// Another attempt with the same idempotency token has not ended, or was cut short.
    public static let underWay = Self(rawValue: "UNDERWAY")
    /// The time of an idempotency token is over.
    public static let tokenExpired = Self(rawValue: "EXPIRED")
    public static let passwordRequired = Self(rawValue: "NOAUTH")
    public static let wrongPassword = Self(rawValue: "WRONGPASS")
    /// The ACL user may not run the command, or not on these keys.
    public static let noPermission = Self(rawValue: "NOPERM")
    /// The key holds another data type than the command works on.
    public static let wrongType = Self(rawValue: "WRONGTYPE")
    /// No node has the script with that SHA-1.
    public static let noScript = Self(rawValue: "NOSCRIPT")
    /// The change stream may have missed a change since the cursor: take a new one, and scan.
    public static let resync = Self(rawValue: "RESYNC")
    /// The command, or one of its arguments, is wrong.
    public static let invalid = Self(rawValue: "ERR")

    // MARK: Said by this library

    /// Nobody answered in time.
    public static let timedOut = Self(rawValue: "timeout")
    /// The connection ended before the answer.
    public static let disconnected = Self(rawValue: "disconnected")
    /// The task that awaited the answer was cancelled.
    public static let cancelled = Self(rawValue: "cancelled")
    /// The client is closed.
    public static let closed = Self(rawValue: "closed")
    /// So many calls wait already that this one was not begun.
    public static let busy = Self(rawValue: "busy")
    /// What came is not what the command answers, or not of the type that was asked for.
    public static let unexpectedReply = Self(rawValue: "unexpected")
    /// A watched key was changed, so the transaction was not executed.
    public static let conflict = Self(rawValue: "conflict")
    /// The call makes no sense, and nothing was sent.
    public static let misuse = Self(rawValue: "misuse")
}
