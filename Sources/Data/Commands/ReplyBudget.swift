public import MartletRESP

/// Bounds a reply before or while it is built. A request can repeat a key, a field or a pattern,
/// so neither its own size nor that of the stored value is a bound.
public struct ReplyBudget: Sendable {
    /// One value is allowed for so many bytes: about four million by default.
    private static let bytesPerValue = 16

    /// An element of this size is copied only once, however often a reply repeats it.
    static let sharedSizeMin = 1024

    private let sizeMax: Int
    private var bytes = 0
    private var values = 0

    init(sizeMax: Int) { self.sizeMax = sizeMax }

    var valuesMax: Int { sizeMax / Self.bytesPerValue }

    /// The error that stands in for a reply that is too large.
    public static func error(sizeMax: Int, _ outcome: ErrorOutcome) -> Reply {
        let failure = CommandFailure.replyTooLarge(sizeMax: sizeMax)
        guard outcome != .notDone else { return .error(failure.text) }
        return .error("ERR", outcome, ErrorLine(failure.text).message)
    }

    mutating func spend(bytes size: Int, values count: Int = 1) throws(CommandFailure) {
        bytes += size
        values += count
        guard bytes <= sizeMax else { throw .replyTooLarge(sizeMax: sizeMax) }
        guard values <= valuesMax else {
            throw CommandFailure("ERR reply exceeds maximum allowed size (\(valuesMax) values)")
        }
    }

    mutating func spend(on replies: [Reply]) throws(CommandFailure) {
        let extent = Reply.array(replies).extent
        try spend(bytes: extent.bytes, values: extent.values)
    }
}

extension CommandFailure {
    public static func replyTooLarge(sizeMax: Int) -> CommandFailure {
        CommandFailure("ERR reply exceeds maximum allowed size (\(sizeMax) bytes)")
    }
}

extension Reply {
    /// Whether it is an error in place of a reply that was too large.
    public var isTooLarge: Bool {
        guard case .error(let text) = self else { return false }
        return self == TransactionStep.repliesTooLarge || text.hasPrefix("ERR reply exceeds")
    }
}

extension Operation {
    /// What a plan gets instead of `reply` if there is no memory to keep that; nil if the plan
    /// needs it to finish a write.
    public func substitute(for reply: Reply, sizeMax: Int) -> Reply? {
        guard let step = transactionStep else {
            return kind == .read ? ReplyBudget.error(sizeMax: sizeMax, .notDone) : nil
        }
        guard case .run(let inner, let command) = step.kind,
            case .success(var run) = StepResult.Run.decode(reply), run.space == nil,
            let output =
                command == "exec"
                ? TransactionStep.repliesTooLarge
                : inner.substitute(for: run.output, sizeMax: sizeMax)
        else { return nil }
        run.output = output
        return run.reply
    }
}
