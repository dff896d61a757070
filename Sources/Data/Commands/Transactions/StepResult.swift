public import MartletRESP

/// The successful result of one kind of step, and its form as a reply.
public protocol StepSuccess: Sendable, Equatable {
    /// Nil if the reply is malformed. Call `decode`, which also handles errors.
    init?(success reply: Reply)

    var reply: Reply { get }
}

extension StepSuccess {
    @inlinable
    public static func decode(_ reply: Reply) -> Result<Self, StepFailure> {
        if !reply.isError, let success = Self(success: reply) { return .success(success) }
        return .failure(StepFailure(reply))
    }
}

/// The results of a `TransactionStep` of each kind, and of a `TransactionDecision`.
///
/// Steps are forwarded like commands, so their results travel as replies. Only this file and
/// `StepFailure` know those forms.
///
///     begin             OK, or null if it is direct
///     run               [reply, flags], followed by growth and 0 or 1 if the step uses the reserve
///     prepare           null, the record, or 0; inside an array once the replicas have
///                       confirmed, and there followed by 1 if they are its quorum
///     commit            1, 0 or -1
///     release           1 or 0
///     commitTogether    OK or null
///     decision          null, OK, or the commit record
///
/// On the wire. Never change a form.
public enum StepResult {
    public enum Begin: StepSuccess {
        case locked
        /// It has only its coordinator's lock, and may have an outdated copy.
        case direct

        public init(success reply: Reply) { self = reply == .null ? .direct : .locked }
        public var reply: Reply { self == .locked ? .ok : .null }
    }

    public struct Run: StepSuccess {
        /// What a branch needs of the disk.
        public struct Space: Sendable, Equatable {
            /// The bytes that its writes have added so far; negative if they consume data.
            public let growth: Int
            /// Whether this step would have failed without the disk reserve.
            public let needsReserve: Bool

            public init(growth: Int, needsReserve: Bool) {
                (self.growth, self.needsReserve) = (growth, needsReserve)
            }
        }

        private static let (writesFlag, laterClockFlag): (Int64, Int64) = (1, 2)

        /// The operation's own reply, which may be an error.
        public var output: Reply
        /// Whether the branch has writes, of this step or an earlier one.
        public let hasWrites: Bool
        /// Whether the branch has kept a later time than the step's, which would revive what has
        /// expired.
        public let hasLaterClock: Bool
        /// Nil unless the step uses the reserve.
        public let space: Space?

        public init(output: Reply, hasWrites: Bool, hasLaterClock: Bool, space: Space? = nil) {
            (self.output, self.space) = (output, space)
            (self.hasWrites, self.hasLaterClock) = (hasWrites, hasLaterClock)
        }

        public init?(success reply: Reply) {
            guard case .array(let parts) = reply, parts.count >= 2,
                case .integer(let flags) = parts[1]
            else { return nil }
            var space: Space?
            if parts.count >= 4, case .integer(let growth) = parts[2] {
                space = Space(growth: Int(growth), needsReserve: parts[3] == .integer(1))
            }
            self.init(
                output: parts[0], hasWrites: flags & Self.writesFlag != 0,
                hasLaterClock: flags & Self.laterClockFlag != 0, space: space)
        }

        public var reply: Reply {
            let flags = Reply.integer(
                (hasWrites ? Self.writesFlag : 0) | (hasLaterClock ? Self.laterClockFlag : 0))
            guard let space else { return .array([output, flags]) }
            return .array([
                output, flags, .integer(Int64(space.growth)), .integer(space.needsReserve ? 1 : 0),
            ])
        }
    }

    public struct Prepare: StepSuccess {
        public enum Writes: Sendable, Equatable {
            case none
            case record([UInt8])
            /// The record exceeds `TransactionStep.recordsSizeMax`, and stays with the branch.
            case tooLarge
        }

        public let writes: Writes
        /// Whether the replicas have confirmed the lock, and stored any writes as an intent.
        /// Otherwise the commit record must hold the writes.
        public let isReplicated: Bool
        /// Whether those intents and the decision are all that the write's quorum asks for.
        public var isQuorum = false
        /// In a direct attempt: when something that the branch has seen expires, in ms since 1970.
        public var expiryMs: UInt64?

        public init(_ writes: Writes, isReplicated: Bool = false) {
            (self.writes, self.isReplicated) = (writes, isReplicated)
        }

        public init(success reply: Reply) {
            var (inner, isReplicated) = (reply, false)
            if case .array(let parts) = reply {
                (inner, isReplicated) = (parts.first ?? .null, true)
            }
            if case .bulk(let record) = inner {
                self.init(.record(record), isReplicated: isReplicated)
            } else if case .integer = inner {
                self.init(.tooLarge, isReplicated: isReplicated)
            } else {
                self.init(.none, isReplicated: isReplicated)
            }
            guard case .array(let parts) = reply, parts.count > 1 else { return }
            isQuorum = parts[1] == .integer(1)
            if parts.count > 2, case .integer(let ms) = parts[2] { expiryMs = UInt64(clamping: ms) }
        }

        public var reply: Reply {
            let inner: Reply =
                switch writes {
                case .none: .null
                case .record(let record): .bulk(record)
                case .tooLarge: .integer(0)
                }
            if let expiryMs {
                return .array([
                    inner, .integer(isQuorum ? 1 : 0), .integer(Int64(clamping: expiryMs)),
                ])
            }
            return isReplicated ? .array(isQuorum ? [inner, .integer(1)] : [inner]) : inner
        }
    }

    public enum Commit: Int64, StepSuccess {
        /// The branch is stored, and has ended.
        case branchStored = 1
        /// The record is stored, by a node that has no branch.
        case recordStored = 0
        /// The record is older than the purge watermark. It was either stored and deleted since, or
        /// never stored.
        case outdated = -1

        public init?(success reply: Reply) {
            guard case .integer(let number) = reply else { return nil }
            self.init(rawValue: number)
        }

        public var reply: Reply { .integer(rawValue) }
    }

    public enum Release: Int64, StepSuccess {
        /// The branch had its locks until now.
        case released = 1
        case noBranch = 0

        public init?(success reply: Reply) {
            guard case .integer(let number) = reply else { return nil }
            self.init(rawValue: number)
        }

        public var reply: Reply { .integer(rawValue) }
    }

    public enum CommitTogether: StepSuccess {
        case stored
        /// Nothing has changed, since the shard cannot store all branches on its own.
        case declined

        public init(success reply: Reply) { self = reply == .null ? .declined : .stored }

        public var reply: Reply { self == .stored ? .ok : .null }
    }

    public enum Decision: StepSuccess {
        case aborted
        /// A commit was proposed, and is the decision.
        case accepted
        /// An abort was proposed, but this commit record is the decision.
        case committed(record: [UInt8])

        public init(success reply: Reply) {
            if case .bulk(let record) = reply {
                self = .committed(record: record)
            } else {
                self = reply == .null ? .aborted : .accepted
            }
        }

        public var reply: Reply {
            switch self {
            case .aborted: .null
            case .accepted: .ok
            case .committed(let record): .bulk(record)
            }
        }
    }
}
