public import MartletRESP

/// Why a `TransactionStep` or a `TransactionDecision` has failed.
///
/// A step is a request, so besides the protocol's own errors it can get any that a command can.
public struct StepFailure: Error, Sendable, Equatable {
    /// What a driver tells apart.
    public enum Cause: Sendable {
        // The protocol's own: see the `TransactionStep` errors of the same names.
        case busy, lost, unavailable, needsLog, needsGlobalDecision, tooLarge
        case noQuorum, overloaded, diskFull
        /// Another attempt would fail in the same way, for example at a limit.
        case permanent
        case other
    }

    public static let lost = StepFailure(TransactionStep.lost)
    public static let needsGlobalDecision = StepFailure(TransactionStep.needsGlobalDecision)

    public let cause: Cause
    /// Always an error.
    public let reply: Reply

    /// - Parameter reply: an error, or a reply that is malformed.
    public init(_ reply: Reply) {
        self.reply = reply.isError ? reply : .error("ERR", .unknown, "malformed response")
        cause =
            switch reply {
            case TransactionStep.busy: .busy
            case TransactionStep.lost: .lost
            case TransactionStep.unavailable: .unavailable
            case TransactionStep.needsLog: .needsLog
            case TransactionStep.needsGlobalDecision: .needsGlobalDecision
            case TransactionStep.tooLarge: .tooLarge
            default: reply.errorLine.map { Self.cause(ofCode: $0.code) } ?? .permanent
            }
    }

    private static func cause(ofCode code: String) -> Cause {
        switch code {
        case "NOQUORUM": .noQuorum
        case "OVERLOADED": .overloaded
        case "DISKFULL": .diskFull
        case "ERR", "OOM": .permanent
        default: .other
        }
    }

    /// Whether the step is known to have had no effect.
    public var isNotDone: Bool { reply.errorLine?.outcome == .notDone }

    /// The error for a client whose transaction ends with this failure.
    ///
    /// - Parameter outcome: of the whole transaction.
    public func clientError(_ outcome: ErrorOutcome, prefix: String = "") -> Reply {
        guard let line = reply.errorLine else { fatalError("a failure is no error") }
        let code = cause == .lost ? "TRYAGAIN" : cause == .unavailable ? "NOQUORUM" : line.code
        return .error(code, outcome, prefix + line.message)
    }
}

extension Result where Failure == StepFailure {
    @inlinable
    public var failure: StepFailure? {
        if case .failure(let failure) = self { failure } else { nil }
    }
}
