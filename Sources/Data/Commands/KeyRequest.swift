internal import MartletEssentials
public import MartletPlacement
internal import MartletRESP

/// One operation on one key: what is sent to the key's coordinator.
public struct KeyRequest: Sendable, Equatable {
    /// Bytes of the longest key: what peers accept, too.
    public static let keySizeMax = 64 << 10
    /// Bytes of a request's other arguments, so that it fits a peer frame when it is forwarded.
    static let payloadSizeMax = 500 << 20

    public var key: [UInt8]
    public var operation: Operation
    /// What this request alone asks for; the connection's wishes go behind it.
    public var consistency: ConsistencyOverride?
    /// Nil for the connection's.
    public var database: Database?
    /// For an `OptimisticRead`: when its command began, by the monotonic clock. Otherwise 0.
    public var stableSinceNs: UInt64 = 0

    public init(
        key: [UInt8], operation: Operation, consistency: ConsistencyOverride? = nil,
        database: Database? = nil
    ) {
        self.database = database
        self.key = key
        self.operation = operation
        self.consistency = consistency
    }

    private static let databaseName = Array("martlet.db".utf8)
    private static let getName = Array("GET".utf8)
    private static let setName = Array("SET".utf8)

    /// The command as it is logged. `Invocation.interpret(arguments:)` parses it to the same key
    /// and operation.
    public var arguments: [[UInt8]] {
        switch operation {
        case .get: [Self.getName, key]
        case .set(let value): [Self.setName, key, value]
        case .command(let command): command.arguments(key: key)
        case .step(let step): step.arguments(key: key)
        }
    }

    /// The command as it is forwarded; the consistency travels separately. Outside database 0 it
    /// follows the words `martlet.db` and the database's number.
    public var forwardedArguments: [[UInt8]] {
        guard let database, database != .zero else { return arguments }
        return [Self.databaseName, [UInt8](decimal: Int64(database.number))] + arguments
    }

    /// Separates a forwarded command from its database.
    public static func split(forwarded arguments: [[UInt8]]) -> (Database, [[UInt8]]) {
        guard arguments.count > 2, arguments[0] == databaseName,
            let database = Int64(decimal: arguments[1]).flatMap({
                $0 == Database.system.number ? Database.system : Database($0)
            })
        else { return (.zero, arguments) }
        return (database, Array(arguments[2...]))
    }

    /// The key of a forwarded command, found without parsing it; nil if arguments are missing.
    public static func key(ofForwarded forwarded: [[UInt8]]) -> [UInt8]? {
        let (_, arguments) = split(forwarded: forwarded)
        guard arguments.count > 2 else { return arguments.count == 2 ? arguments[1] : nil }
        let index = CommandTable.peerIndex.find(ArgumentList(arguments), at: 0)?.keyIndex ?? 1
        return index < arguments.count ? arguments[index] : nil
    }
}
