public import MartletCommands
public import MartletMembership
public import MartletRESP

/// Runs the queries of one loop's clients. It is all that sessions know of them.
public protocol QueryService: AnyObject {
    /// Checks the arguments of `FT.CREATE`, with the command's name.
    func definition(_ arguments: [[UInt8]], token: UInt64) throws(CommandFailure) -> IndexDefinition
    /// `FT.SEARCH`.
    func search(_ call: QueryCall, done: @escaping (Reply) -> Void)
    /// `FT.AGGREGATE`.
    func aggregate(_ call: QueryCall, done: @escaping (Reply) -> Void)
    /// `FT.CURSOR`, whose arguments begin with the subcommand.
    func useCursor(_ call: QueryCall, done: @escaping (Reply) -> Void)
    /// `FT.INFO`.
    func describe(_ call: QueryCall, done: @escaping (Reply) -> Void)
    /// Takes another node's request. Returns false if it is not about a query.
    func serve(_ words: [[UInt8]], done: @escaping (Reply) -> Void) -> Bool
}

/// A command on an index that its user may read.
public struct QueryCall {
    public let index: IndexDefinition
    /// With the command's name.
    public let arguments: [[UInt8]]
    public var version = RESPVersion.two
    public var consistency = ConsistencyOverride()
    public var replySizeMax = RequestLimits.replySizeMaxFloor
    /// Random, for the ID of a cursor.
    public var token: UInt64 = 0
    /// Adds so many bytes to the memory of all clients; false if that is then over its limit.
    public var hold: (Int) -> Bool = { _ in true }

    public init(_ index: IndexDefinition, _ arguments: [[UInt8]]) {
        (self.index, self.arguments) = (index, arguments)
    }
}
