internal import MartletCommands
internal import MartletEssentials
public import MartletRDB
internal import MartletRESP

/// What the follower does for one command of the replication stream.
public enum Translation: Sendable, Equatable {
    public typealias Words = [[UInt8]]

    /// The command changes no data, or its keys belong to another source.
    case nothing
    /// A pub/sub message, which only the source's subscribers get.
    case message
    case excluded
    /// More than one if the command is too large for a transaction. A part is empty if all its keys
    /// are excluded. Checkpoints count these parts.
    case write([Words])
    /// Nil for all databases.
    case flush(database: UInt64?)
    /// The source has dropped all keys of these slots.
    case trim(KeySelection.Slots)
    /// The arguments of an idempotent `FUNCTION` command.
    case function(Words)
    /// The command cannot be replayed, so its effect has to be copied: see `StaleKeys`.
    case refused(reason: String, key: [UInt8]?)

    /// - Parameter arrivalMs: when the follower received it. Redis 6.2 sends relative TTLs.
    public init(_ command: AOFCommand, arrivalMs: UInt64, _ selection: KeySelection) {
        switch command.name {
        case "ping", "select", "multi", "exec", "replconf", "script": self = .nothing
        case _ where command.changesNoValue: self = .nothing
        // An index changes no keys, and the source sends the deletions of `DD` by themselves.
        // Its definition is polled. Redis 8 puts an underscore before these names.
        case _ where command.name.hasPrefix("_ft."),
            _ where command.name.hasPrefix("ft.") && !command.name.hasPrefix("ft.sug"):
            self = .nothing
        case "publish", "spublish": self = .message
        case "flushall": self = .flush(database: nil)
        case "flushdb": self = .flush(database: command.database)
        // The progress of an atomic slot migration. The slot map shows its result.
        case "cluster" where command.keyword(at: 1) == "syncslots": self = .nothing
        case "trimslots" where command.droppedSlots != nil,
            "cluster" where command.droppedSlots != nil:
            let slots = command.droppedSlots ?? []
            self = slots.contains(where: selection.ownsAny) ? .trim(slots) : .nothing
        case "function" where !command.isTooLarge: self = .function(command.idempotentFunction)
        default: self.init(onKeys: command, arrivalMs: arrivalMs, selection)
        }
    }

    private init(onKeys original: AOFCommand, arrivalMs: UInt64, _ selection: KeySelection) {
        var command = original
        let list = ArgumentList(command.arguments)
        let use = CommandUse(in: list)
        // Redis propagates a PFCOUNT that has updated its cache.
        if use?.spec.flags.contains(.readonly) == true {
            self = .nothing
            return
        }
        let named = use?.keys(in: list).map { command.arguments[$0.index] } ?? []
        // Only writes to keys are sent: a source must not be able to administer the cluster.
        let isSupported = use?.spec.flags.contains(.write) == true && !named.isEmpty
        let keys = named.isEmpty ? command.presumedKeys : named
        let name = command.name.uppercased().printable
        let included = keys.first { !selection.excludes($0) }
        let databases = [command.database, command.destinationDatabase ?? 0]
        // The keys that were cut off may be others.
        let areKeysKnown = !command.isTooLarge || command.splitting?.start != 1
        if !named.isEmpty, !named.contains(where: selection.owns) {
            self = .nothing
        } else if !keys.isEmpty, included == nil, areKeysKnown {
            self = .excluded
        } else if !isSupported {
            self = .refused(reason: "unsupported command \(name)", key: included)
        } else if command.isTooLarge {
            self = .refused(reason: "\(name) is too large", key: included)
        } else if let database = databases.first(where: { $0 >= KeySelection.databaseCount }) {
            self = .refused(reason: "\(name) in database \(database)", key: included)
        } else if command.splitting?.start != 1, keys.contains(where: selection.excludes) {
            self = .refused(reason: "\(name) also uses an excluded key", key: included)
        } else if command.lookupPrefixes.contains(where: selection.mayExcludeKey) {
            self = .refused(reason: "\(name) may read an excluded key", key: keys.last)
        } else if command.roundsNumbers {
            self = .refused(reason: "\(name) rounds its numbers", key: included)
        } else {
            command.makeExpiryAbsolute(nowMs: Int64(clamping: arrivalMs))
            command.normalizeOptions()
            self = .write(command.parts(omitting: selection.excludes))
        }
    }
}
