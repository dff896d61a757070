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

    public init(
        key: [UInt8], operation: Operation, consistency: ConsistencyOverride? = nil
    ) {
        self.key = key
        self.operation = operation
        self.consistency = consistency
    }

    private static let getName = Array("GET".utf8)
    private static let setName = Array("SET".utf8)

    /// The command as it is forwarded and logged. `Invocation.interpret(arguments:)` parses it to
    /// the same key and operation; the consistency travels separately.
    public var arguments: [[UInt8]] {
        switch operation {
        case .get: [Self.getName, key]
        case .set(let value): [Self.setName, key, value]
        case .command(let command): command.arguments(key: key)
        }
    }

    /// The key of a forwarded command, found without parsing it; nil if arguments are missing.
    public static func key(ofForwarded arguments: [[UInt8]]) -> [UInt8]? {
        guard arguments.count > 2 else { return arguments.count == 2 ? arguments[1] : nil }
        let index = CommandTable.peerIndex.find(ArgumentList(arguments), at: 0)?.keyIndex ?? 1
        return index < arguments.count ? arguments[index] : nil
    }
}
