internal import MartletCommands
public import MartletRESP

/// `ACL LOG`: the latest denied commands and failed logins, with repetitions counted together.
public struct DenialLog: Sendable {
    /// Where a command came from, as `ACL LOG` names it.
    public enum Context: String, Sendable {
        case topLevel = "toplevel"
        case transaction = "multi"
        case script = "lua"
    }

    /// What was denied to whom.
    public struct Event: Sendable, Equatable {
        /// Keys, and the user names of failed logins, can be long.
        private static let sizeMax = 1024

        let reason: String
        let object: [UInt8]
        let userName: [UInt8]
        let context: Context

        public init(_ denial: Denial, of user: User, isInTransaction: Bool) {
            self.init(denial, of: user, in: isInTransaction ? .transaction : .topLevel)
        }

        public init(_ denial: Denial, of user: User, in context: Context) {
            reason = denial.reason
            object = Array(denial.object.prefix(Self.sizeMax))
            userName = user.name
            self.context = context
        }

        public init(failedLoginOf name: [UInt8], isInTransaction: Bool) {
            reason = "auth"
            object = [UInt8]("AUTH")
            userName = Array(name.prefix(Self.sizeMax))
            context = isInTransaction ? .transaction : .topLevel
        }
    }

    private struct Entry: Sendable {
        let event: Event
        let count: Int64
        let lastMs: UInt64
        let client: String
    }

    /// As in Redis: an event repeats one of the last ten entries if that is at most a minute old.
    private static let groupedEntriesMax = 10
    private static let groupedMsMax: UInt64 = 60_000

    /// Oldest first.
    private var entries: [Entry] = []

    public init() {}

    /// - Parameter client: the connection's line of `CLIENT LIST`.
    /// - Parameter nowMs: of a monotonic clock.
    public mutating func add(_ event: Event, client: String, nowMs: UInt64, countMax: Int) {
        let repeated = entries.indices.suffix(Self.groupedEntriesMax).last {
            entries[$0].event == event && nowMs <= entries[$0].lastMs + Self.groupedMsMax
        }
        let count = repeated.map { entries.remove(at: $0).count } ?? 0
        entries.append(Entry(event: event, count: count + 1, lastMs: nowMs, client: client))
        entries.removeFirst(max(0, entries.count - countMax))
    }

    /// The newest entries first. A reader who may not read all keys is not shown the keys that
    /// were denied to others.
    public func reply(count: Int, for reader: User, nowMs: UInt64) -> Reply {
        let seesAllKeys = reader.keyFilter(for: .aclLog) == nil
        let shown = entries.reversed().filter {
            seesAllKeys || $0.event.reason != "key" || $0.event.userName == reader.name
        }
        return .array(shown.prefix(count).map { Self.describe($0, nowMs: nowMs) })
    }

    private static func describe(_ entry: Entry, nowMs: UInt64) -> Reply {
        let ageSeconds = Double(max(nowMs, entry.lastMs) - entry.lastMs) / 1000
        return .map([
            .bulk("count"), .integer(entry.count),
            .bulk("reason"), .bulk(entry.event.reason),
            .bulk("context"), .bulk(entry.event.context.rawValue),
            .bulk("object"), .bulk(entry.event.object),
            .bulk("username"), .bulk(entry.event.userName),
            .bulk("age-seconds"), .double(ageSeconds),
            .bulk("client-info"), .bulk(entry.client),
        ])
    }
}
